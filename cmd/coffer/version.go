package main

import (
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
	"github.com/spf13/cobra"
)

// version identifies this build. Two builds that differ in any part of it may apply the log differently.
func version() string {
	r := node.ThisRelease()
	commit := "commit unknown"
	if r.Commit != "" {
		commit = "commit " + r.Commit
	}
	return fmt.Sprintf("%s (%s, protocol versions %d to %d)", r.Version, commit, ledger.FirstRules, r.Rules)
}

func newVersionCmd() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the release, the commit and the supported protocol versions",
		Example: "  coffer version", Args: cli.Args(cobra.NoArgs), Hidden: true, // --version prints the same.
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), "coffer", version())
			return err
		},
	}
}
