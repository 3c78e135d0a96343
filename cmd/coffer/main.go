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

	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The exit codes of coffer. Scripts rely on them.
const (
	exitFailed     = 1   // The request was rejected, or the command failed.
	exitUsage      = 2   // The command was used incorrectly.
	exitPassphrase = 3   // The passphrase is wrong, so a restart would not help.
	exitUnknown    = 4   // The outcome of a submitted request is not known yet.
	exitSignal     = 130 // The command was interrupted.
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
	code := exitCode(ctx, err)
	var shown *shownError
	if asJSON, _ := cmd.Flags().GetBool("json"); asJSON && code != exitUsage && !errors.As(err, &shown) {
		printJSONError(cmd, err)
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "coffer:", typed.Printable(plain.Replace(err.Error())))
	if code == exitUsage {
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

// plain says what ended a command in words for its user.
var plain = strings.NewReplacer("context canceled", "interrupted", "context deadline exceeded", "timed out (use --timeout to wait longer)",
	"connect: connection refused", "connect: connection refused. Check that the node is running and that --api or $COFFER_API is correct",
	"http: server gave HTTP response to HTTPS client", "the server uses plain HTTP, so its URL must start with http://")

// exitError is an error that determines the exit code.
type exitError struct {
	code int // the exit code
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

// shownError is an error whose JSON document is already on standard output.
type shownError struct{ err error }

func (e *shownError) Error() string { return e.err.Error() }
func (e *shownError) Unwrap() error { return e.err }

// withExitCode makes err end the program with the given exit code.
func withExitCode(code int, err error) error { return &exitError{code, err} }

// alreadyShown marks err as the error of a command that has printed its JSON document.
func alreadyShown(err error) error { return &shownError{err} }

// usageError marks err as an error in how a command was called.
func usageError(err error) error { return withExitCode(exitUsage, err) }

// usagef formats an error in how a command was called.
func usagef(format string, args ...any) error { return usageError(fmt.Errorf(format, args...)) }

// exitCode returns the exit code of a command that ran with ctx and failed with err.
func exitCode(ctx context.Context, err error) int {
	var e *exitError
	switch {
	case errors.As(err, &e):
		return e.code
	case ctx.Err() != nil:
		return exitSignal
	}
	return exitFailed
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
		Long: `Coffer is a lending protocol for native coins on several chains. A committee of nodes holds the
coins with threshold keys. A payout is signed only if enough members have each verified it against
their own copy of the ledger.

Exit codes:
  0    Success.
  1    The request was rejected, or the command failed.
  2    The command was used incorrectly.
  3    The passphrase of the node's keystore is wrong.
  4    The outcome is not known yet. Run the command again only if the error tells you to. It then
       resends the same signed request, which is executed at most once.
  130  The command was interrupted.

Environment:
  COFFER_API     The default for --api.
  COFFER_WALLET  The default for --file.`,
		Example: `  coffer testnet --demo
  coffer wallet new --api http://127.0.0.1:7001
  coffer account open
  coffer deposit-address btc
  coffer borrow 15000 usdt.eth --to 0x71C7656EC7ab88b098defB751B7401B5f6d8976F`,
		SilenceErrors: true, SilenceUsage: true,
		Version: version(),
		Args:    args(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },

		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return expandPaths(cmd) },
	}
	root.SetVersionTemplate("coffer {{.Version}}\n")
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if _, flag, ok := strings.Cut(err.Error(), " in -"); ok && strings.Trim(flag[:1], "0123456789.,") == "" {
			return usagef("-%s: an amount cannot be negative", flag)
		} else if ok && cmd.Flags().Lookup(flag) != nil {
			return usagef("-%s: this flag needs two dashes: --%s", flag, flag)
		}
		return usageError(err)
	})
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages ", fmt.Sprintf(".FlagUsagesWrapped %d ", terminalWidth)))
	group := func(title string, cmds []*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, c := range cmds {
			c.GroupID = title
		}
		root.AddCommand(cmds...)
	}
	group("Lending and borrowing", lendingCommands())
	group("Liquidation", liquidationCommands())
	group("Queries and monitoring", queriesCommands())
	group("Node operation", operationCommands())
	group("Theft insurance", insuranceCommands())
	group("Testing and benchmarks", testtoolsCommands())
	root.AddCommand(newVersionCmd(), newCompletionCmd())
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

// args makes a wrong number of arguments a usage error. It also rejects an argument that looks like a
// wallet's secret, before it can be sent anywhere or repeated in an error.
func args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, a []string) error {
		for _, text := range append([]string{strings.Join(a, " ")}, a...) {
			if what := typed.Secret(text); what != "" {
				return usagef("an argument looks like %s, which no command accepts. Nothing was sent, but your shell may have saved it in its history, so move your coins to a new wallet", what)
			}
		}
		if err := check(cmd, a); err != nil {
			if !cmd.HasSubCommands() {
				return usagef("%w\nUsage: %s", err, strings.TrimSuffix(cmd.UseLine(), " [flags]"))
			}
			cmd.SuggestionsMinimumDistance = 2 // letters
			for i, name := range cmd.SuggestionsFor(strings.ToLower(a[0])) {
				err = fmt.Errorf("%w%s%s %s", err, map[bool]string{true: ": did you mean ", false: " or "}[i == 0], cmd.CommandPath(), name)
			}
			return usageError(err)
		}
		return nil
	}
}
