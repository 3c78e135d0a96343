package main

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/home"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// pathFlags are the flags that name files or directories. A shell expands ~ only at the start of an
// unquoted word, so --dir=~/n1 and '~/n1' arrive unexpanded.
var pathFlags = map[string]bool{
	"dir": true, "file": true, "new-file": true, "out": true, "verify": true, "from": true, "backup": true, "config": true, "pin": true, "state": true, "secret-file": true,
	"passphrase-file": true, "new-passphrase-file": true, "backup-passphrase-file": true, "identity-file": true,
	"genesis": true, "gas": true, "html": true, "kit": true, "receipt": true, "psbt": true, "signed": true, "key-file": true, "export-key": true, "cookie-file": true,
}

// pathVariables are the environment variables that name files.
var pathVariables = []string{"COFFER_WALLET", "BTCD"}

// expandPaths replaces ~ with the home directory wherever a command takes a path.
func expandPaths(cmd *cobra.Command) error {
	var errs []error
	hint := func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), "coffer:", text) }
	for _, name := range pathVariables {
		path, err := home.Expand(os.Getenv(name), hint)
		if err == nil && path != os.Getenv(name) {
			err = os.Setenv(name, path)
		}
		if err != nil {
			errs = append(errs, cli.Usagef("%s: %w", name, err))
		}
	}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !pathFlags[f.Name] || f.Value.Type() != "string" {
			return
		}
		path, err := home.Expand(f.Value.String(), hint)
		if err == nil && path != f.Value.String() {
			err = f.Value.Set(path)
		}
		if err != nil {
			errs = append(errs, cli.Usagef("--%s: %w", f.Name, err))
		}
	})
	return errors.Join(errs...)
}

// payingCommands are the commands in which a user names a payee.
var payingCommands = []string{"borrow", "withdraw", "claim", "return-token", "open-loan", "escrow open", "liquidate", "liquidator", "payout-list add"}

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
