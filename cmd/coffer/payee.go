package main

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/spf13/cobra"
)

// payingCommands are the commands in which a user names a payee.
var payingCommands = []string{"borrow", "withdraw", "claim", "open-loan", "liquidate", "liquidator", "payout-list add"}

// addPayeeFlags gives every paying command the consent flag, and has it explain that a payout
// cannot carry a memo.
func addPayeeFlags(root, cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		addPayeeFlags(root, sub)
	}
	if !slices.ContainsFunc(payingCommands, func(name string) bool { return cmd.CommandPath() == root.Name()+" "+name }) {
		return
	}
	f := cmd.Flags()
	f.Bool(session.ConsentFlag, false, "allow a payout to an address that only a program can control, such as a Solana multisig vault or a canister (not implied by --yes)")
	for _, name := range []string{"memo", "destination-tag"} {
		f.Func(name, "not supported", func(string) error { return fmt.Errorf("not supported. %s", typed.NoMemo) })
		f.Lookup(name).Hidden = true
	}
}
