package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func main() { os.Exit(run()) }

func run() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	root := newRootCmd()
	root.SetArgs(commandFirst(os.Args[1:]))
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	code := cli.ExitCode(ctx, err)
	var shown *cli.ShownError
	if asJSON, _ := cmd.Flags().GetBool("json"); asJSON && code != cli.ExitUsage && !errors.As(err, &shown) {
		printJSONError(cmd, err)
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "coffer:", typed.Printable(plain(cmd, err)))
	if code == cli.ExitUsage {
		fmt.Fprintf(cmd.ErrOrStderr(), "Try '%s --help'.\n", cmd.CommandPath())
	}
	return code
}

// commandFirst puts flags that every command has behind its name, where they are looked for.
func commandFirst(a []string) []string {
	for range a {
		if a[0] != "--json" && a[0] != "--yes" || slices.Contains(a, "--") {
			break
		}
		a = append(slices.Clone(a[1:]), a[0])
	}
	return a
}

// plain says what ended a command in words for its user. It recommends only flags that the command has.
func plain(cmd *cobra.Command, err error) string {
	advice := func(flag, text string) string {
		if cmd.Flags().Lookup(flag) == nil {
			return ""
		}
		return text
	}
	return strings.NewReplacer(
		"context canceled", "interrupted",
		"context deadline exceeded", "timed out"+advice("timeout", " (use --timeout to wait longer)"),
		"connect: connection refused", "connect: connection refused. Check that the node is running"+advice("api", " and that --api or $COFFER_API is correct"),
		"http: server gave HTTP response to HTTPS client", "the server uses plain HTTP, so its URL must start with http://",
	).Replace(err.Error())
}

// printJSONError is the last line of standard output of a failed command.
func printJSONError(cmd *cobra.Command, err error) {
	var p *client.Problem
	if !errors.As(err, &p) {
		p = &client.Problem{Title: err.Error()}
	}
	json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{"ok": false, "error": p}) // stdout gone: nothing to do
}

func newRootCmd() *cobra.Command {
	root := &cobra.Command{
		Use:   "coffer",
		Short: "Lend and borrow native coins across chains",
		Long:  "Coffer lends and borrows native coins on Bitcoin, Ethereum, Solana and other chains.",
		Example: `  export COFFER_API=https://node.example.org    # or start a local network: coffer testnet
  coffer wallet new                             # or use your own: export COFFER_SIGNER=ADDRESS
  coffer loan 1000 usdt.eth --to YOUR_ETHEREUM_ADDRESS --return-to YOUR_BITCOIN_ADDRESS
  coffer repay
  coffer supply 5000 usdt.eth
  coffer withdraw max usdt.eth --to YOUR_ETHEREUM_ADDRESS`,
		SilenceErrors: true, SilenceUsage: true,
		Version: version(),
		Args:    cli.Args(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },

		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return expandPaths(cmd) },
	}
	root.SetVersionTemplate("coffer {{.Version}}\n")
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if _, flag, ok := strings.Cut(err.Error(), " in -"); ok && strings.Trim(flag[:1], "0123456789.,") == "" {
			return cli.Usagef("-%s: an amount cannot be negative", flag)
		} else if ok && cmd.Flags().Lookup(flag) != nil {
			return cli.Usagef("-%s: this flag needs two dashes: --%s", flag, flag)
		}
		return cli.UsageError(err)
	})
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages ", fmt.Sprintf(".FlagUsagesWrapped %d ", cli.TerminalWidth)))
	addCommands(root)
	secondsToo(root)
	addPayeeFlags(root, root)
	return root
}

// secondsToo has every flag for a duration take a bare number as seconds.
func secondsToo(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "duration" {
			f.Value = seconds{f.Value}
		}
	})
	for _, c := range cmd.Commands() {
		secondsToo(c)
	}
}

type seconds struct{ pflag.Value }

func (s seconds) Set(text string) error {
	if text = typed.Clean(text); text != "" && strings.Trim(text, "0123456789") == "" {
		text += "s"
	}
	return s.Value.Set(text)
}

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

func newCompletionCmd() *cobra.Command {
	var bare bool
	cmd := &cobra.Command{
		Use:   "completion bash|zsh|fish|powershell",
		Short: "Print a script that completes commands and flags in your shell",
		Long: `Load the script in your shell's startup file. The Debian package installs it for bash, zsh and
fish. In bash, the script needs the package bash-completion. In zsh, run compinit first.`,
		Example: `  source <(coffer completion zsh)
  coffer completion fish > ~/.config/fish/completions/coffer.fish`,
		ValidArgs: []string{"bash", "zsh", "fish", "powershell"},
		Args:      cli.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if len(a) == 0 {
				return cmd.Help()
			}
			root, out := cmd.Root(), cmd.OutOrStdout()
			switch shell := a[0]; {
			case shell == "bash":
				return root.GenBashCompletionV2(out, !bare)
			case shell == "fish":
				return root.GenFishCompletion(out, !bare)
			case shell == "zsh" && bare:
				return root.GenZshCompletionNoDesc(out)
			case shell == "zsh":
				return root.GenZshCompletion(out)
			case shell == "powershell" && bare:
				return root.GenPowerShellCompletion(out)
			case shell == "powershell":
				return root.GenPowerShellCompletionWithDesc(out)
			}
			return cli.Usagef("there is no completion for %q: choose bash, zsh, fish or powershell", a[0])
		},
	}
	cmd.Flags().BoolVar(&bare, "no-descriptions", false, "do not show a description beside each completion")
	return cmd
}
