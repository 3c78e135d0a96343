// Package escrowloan implements coffer escrow, with which a borrower opens, follows and leaves an escrow loan.
//
// An escrow's address is shown only if the wallet's store records that coffer escrow open has verified the terms,
// that the borrower's key has signed the probe, and that the kit is saved.
package escrowloan

import (
	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/spf13/cobra"
)

// Command returns coffer escrow with its subcommands.
func Command() *cobra.Command {
	return cli.Group(&cobra.Command{
		Use: "escrow", Short: "Borrow against bitcoin that stays at an address of its own",
		Long:    "An escrow loan lends a stablecoin against bitcoin that is not pooled or lent out.\n\n" + protection,
		Example: "  coffer escrow show\n  coffer escrow open --help\n  coffer escrow release --to bcrt1q…",
	}, newOpenCmd(), newShowCmd(), newReleaseCmd(), newExitCmd(), newKitCmd())
}

const protection = `What an escrow protects you from:
  Thieves with all of the cluster's key shares cannot take your bitcoin, because
  a liquidation also needs the guardians. If the cluster vanishes, you recover
  the coins yourself after the exit block, about 30 days after the loan is due.

What it does not protect you from:
  If enough guardians collude with the operators, you lose everything. If the
  price falls or the loan becomes due, it is liquidated whole, with a penalty.
  Dishonest operators can then collect the loan with interest and penalty even
  if you have repaid it or never received it. The payout and your repayments
  are in the cluster's custody. If you lose your key or your recovery kit, you
  may lose the coins.`
