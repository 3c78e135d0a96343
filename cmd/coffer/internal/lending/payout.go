package lending

import (
	"context"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/spf13/cobra"
)

// payoutHelp ends the help of borrow, withdraw and claim.
const payoutHelp = ` The payout fee is deducted from the amount.

The command builds the request locally, shows it with a fee quote, signs it with your wallet, and
waits for the result. On a terminal, it asks for confirmation unless you pass --yes or --json.`

func newBorrowCmd() *cobra.Command {
	o := &session.Payout{Action: address.ActionBorrow}
	cmd := session.ClientCommand(&cobra.Command{
		Use: "borrow AMOUNT|max ASSET", Short: "Borrow an asset against your collateral",
		Long: "Borrows ASSET against the assets that your account has supplied, and pays it to the address in --to.\n" +
			"Any supply of ASSET in your account then repays the new debt.\n" +
			"The amount max borrows as much as is possible now." + payoutHelp,
		Example: "  coffer borrow 15000 usdt.eth --to 0x71C7656EC7ab88b098defB751B7401B5f6d8976F\n  coffer borrow 0.1 btc --to bcrt1q… --with eth --yes --json",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error { return o.Run(ctx, s, a[0], a[1]) })
	o.Flags(cmd)
	return cmd
}

func newWithdrawCmd() *cobra.Command {
	o := &session.Payout{Action: address.ActionWithdraw}
	cmd := session.ClientCommand(&cobra.Command{
		SuggestFor: []string{"send", "pay", "transfer"},
		Use:        "withdraw AMOUNT|max ASSET", Short: "Withdraw an asset that you have supplied",
		Long: "Withdraws ASSET from your account's supply and pays it to the address in --to. The amount max\n" +
			"withdraws as much as is possible now." + payoutHelp,
		Example: "  coffer withdraw max btc --to bcrt1q…\n  coffer withdraw 250.50 usdt.eth --to 0x71C7656EC7ab88b098defB751B7401B5f6d8976F --max-fee 3",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error { return o.Run(ctx, s, a[0], a[1]) })
	o.Flags(cmd)
	return cmd
}

func newClaimCmd() *cobra.Command {
	o := &session.Payout{Action: address.ActionClaim}
	cmd := session.ClientCommand(&cobra.Command{
		Use: "claim ASSET", Short: "Claim back suspended deposits, which could not be credited",
		Long: "Pays your suspended deposits of ASSET to the address in --to. A deposit is suspended if it cannot be\n" +
			"credited, for example because it is below the minimum." + payoutHelp,
		Example: "  coffer claim usdt.eth --to 0x71C7656EC7ab88b098defB751B7401B5f6d8976F",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error { return o.Run(ctx, s, "", a[0]) })
	o.Flags(cmd)
	return cmd
}
