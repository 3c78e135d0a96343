package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/insurance"
	"github.com/coffer-network/coffer/cmd/coffer/internal/lending"
	"github.com/coffer-network/coffer/cmd/coffer/internal/liquidation"
	"github.com/coffer-network/coffer/cmd/coffer/internal/operation"
	"github.com/coffer-network/coffer/cmd/coffer/internal/queries"
	"github.com/coffer-network/coffer/cmd/coffer/internal/testtools"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/spf13/cobra"
)

// everyday are the commands that coffer --help lists, in its order. It has one line for each group of the others.
// No command is hidden, so all of them stay in the reference and in completion.
var everyday = []string{"loan", "top-up", "repay", "supply", "withdraw", "borrow", "balance", "history", "show", "markets", "wallet"}

const everydayGroup = "everyday"

// groups are the topics of coffer help. No command may have the name of one.
var groups = []struct {
	name, title, summary string
	commands             func() []*cobra.Command
	notes                string
}{
	{"lending", "More commands for borrowers and lenders", "Accounts, escrow loans, custodians, receipts and offers", lending.Commands, ""},
	{"monitoring", "Queries and monitoring", "Warnings, the web app, events, proofs and a cluster's status", queries.Commands, ""},
	{"liquidation", "Liquidation", "Liquidating loans, by hand or with a bot", liquidation.Commands, ""},
	{"operation", "Node operation", "Running a node, voting and bonds", operation.Commands, ""},
	{"insurance", "Theft insurance", "Guardians, and claims after a theft", insurance.Commands, ""},
	{"testing", "Testing and benchmarks", "A local network with a faucet, stress tests and benchmarks", testtools.Commands, ""},
	{"scripting", "Scripting", "Exit codes, environment variables and shell completion", func() []*cobra.Command { return []*cobra.Command{newCompletionCmd()} }, scriptingHelp},
}

const scriptingHelp = `With --json, a command prints one JSON document as its last line. Only completion lacks the flag.

Exit codes:
  0    Success.
  1    The request was rejected, or the command failed.
  2    The command was used incorrectly.
  3    The passphrase of the node's keystore is wrong.
  4    The outcome is not known yet. Run the command again only if the error tells you to. The
       request is then executed at most once.
  130  The command was interrupted.

Environment:
  COFFER_API           The default for --api.
  COFFER_WALLET        The default for --file.
  COFFER_SIGNER        The default for --signer, unless --with is given.
  COFFER_SIGN_COMMAND  The default for --sign-command.`

// addCommands gives the root all commands in their groups, and the help that lists them.
func addCommands(root *cobra.Command) {
	root.AddGroup(&cobra.Group{ID: everydayGroup, Title: "Borrowing and lending"})
	for _, g := range groups {
		root.AddGroup(&cobra.Group{ID: g.name, Title: g.title})
		for _, c := range g.commands() {
			if c.GroupID = g.name; slices.Contains(everyday, c.Name()) {
				c.GroupID = everydayGroup
			}
			root.AddCommand(c)
		}
		topic := &cobra.Command{Use: g.name, Hidden: true}
		topic.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
			listGroup(cmd.OutOrStdout(), root, g.name, g.title)
			_, _ = fmt.Fprintf(cmd.OutOrStdout(), "\n%s\n", cmp.Or(g.notes, `"coffer COMMAND --help" explains a command.`)) // Help has no way to fail.
		})
		root.AddCommand(topic)
	}
	root.AddCommand(newVersionCmd())
	root.SetHelpCommand(newHelpCmd())
	commandHelp := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, a []string) {
		if cmd == root {
			printOverview(root)
		} else {
			commandHelp(cmd, a)
		}
	})
}

func printOverview(root *cobra.Command) {
	out := root.OutOrStdout()
	_, _ = fmt.Fprintf(out, "%s\n\nUsage: coffer COMMAND [flags]\n\n", root.Long) // Help has no way to fail.
	listGroup(out, root, everydayGroup, root.Groups()[0].Title)
	_, _ = fmt.Fprintf(out, "\nExamples:\n%s\n\nMore commands:\n", root.Example)
	p := cli.NewPrinter(out)
	for _, g := range groups {
		p.Row("  coffer help "+g.name, g.summary)
	}
	p.Gap()
	p.Row(`"coffer COMMAND --help" explains a command, and "coffer --version" prints the release.`)
	_ = p.Flush()
}

func listGroup(out io.Writer, root *cobra.Command, id, title string) {
	list := slices.DeleteFunc(slices.Clone(root.Commands()), func(c *cobra.Command) bool { return c.GroupID != id || c.Hidden })
	slices.SortStableFunc(list, func(a, b *cobra.Command) int {
		return slices.Index(everyday, a.Name()) - slices.Index(everyday, b.Name())
	})
	p := cli.NewPrinter(out)
	p.Row(title + ":")
	for _, c := range list {
		p.Row("  "+c.Name(), c.Short)
	}
	_ = p.Flush() // Help has no way to fail.
}

// newHelpCmd returns a help command that also completes the names of groups, and that names them for an unknown topic.
func newHelpCmd() *cobra.Command {
	var names []string
	for _, g := range groups {
		names = append(names, g.name)
	}
	return &cobra.Command{
		Use: "help [GROUP|COMMAND]", Short: "List a group's commands, or explain a command",
		ValidArgsFunction: func(cmd *cobra.Command, a []string, _ string) (list []string, _ cobra.ShellCompDirective) {
			parent, _, err := cmd.Root().Find(a)
			if err != nil {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			for _, c := range parent.Commands() {
				if !c.Hidden || slices.Contains(names, c.Name()) {
					list = append(list, c.Name())
				}
			}
			return list, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, a []string) error {
			topic, _, err := cmd.Root().Find(a)
			if err != nil || topic == cmd.Root() && len(a) > 0 {
				_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "coffer: %s is neither a group nor a command\n", typed.Shown(a[0]))
				return cmd.Root().Help()
			}
			topic.InitDefaultHelpFlag()
			return topic.Help()
		},
	}
}
