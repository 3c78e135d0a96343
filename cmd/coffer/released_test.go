package main

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/released"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Everything that scripts rely on stays: commands, flags, numbers of arguments, exit codes and the fields
// of JSON output.
func TestReleased(t *testing.T) {
	f := released.Facts{}
	for meaning, code := range map[string]int{
		"done": 0, "refused or failed": cli.ExitFailed, "used wrongly": cli.ExitUsage, "wrong passphrase": cli.ExitPassphrase,
		"posted, outcome not known": cli.ExitUnknown, "interrupted": cli.ExitSignal,
	} {
		f.Add("exit codes", meaning, fmt.Sprint(code))
	}
	source := released.Load(t, "cmd/coffer/...").Commands()
	if err := source.PrintedBy(f, "JSON of a failed command", "printJSONError"); err != nil {
		t.Error(err)
	}
	for _, name := range source.Environment() {
		f.Add("environment", name)
	}
	events, err := source.Words("cmd/coffer/internal/liquidation", "botEvent.Event")
	if err != nil {
		t.Error(err)
	}
	for _, e := range events {
		f.Add("events of coffer liquidator --json", e)
	}
	var walk func(cmd *cobra.Command, of string)
	walk = func(cmd *cobra.Command, of string) {
		if cmd.Hidden {
			return // Only the program itself runs hidden commands, such as coffer testnet ethnode.
		}
		f.Add(of, "command")
		for _, alias := range cmd.Aliases {
			f.Add(of, "alias "+alias)
		}
		for n := range 6 {
			if cmd.ValidateArgs(make([]string, n)) == nil {
				f.Add(of, "arguments", fmt.Sprint(n))
			}
		}
		cmd.InitDefaultHelpFlag()
		cmd.InheritedFlags() // This merges them into Flags.
		cmd.Flags().VisitAll(func(x *pflag.Flag) {
			if x.Hidden {
				return
			}
			words := []string{x.Value.Type(), fmt.Sprintf("default %q", x.DefValue)}
			if x.Shorthand != "" {
				words = append(words, "-"+x.Shorthand)
			}
			if x.Annotations[cobra.BashCompOneRequiredFlag] != nil {
				words = append(words, released.Required)
			}
			f.Add(of, "--"+x.Name, words...)
		})
		if cmd.Flags().Lookup("json") != nil {
			if err := source.Printed(f, of+" --json", cmd.Example); err != nil {
				t.Errorf("%s: %v", of, err)
			}
		}
		for _, sub := range cmd.Commands() {
			// A renamed command keeps its old name as an alias, under which it must still offer everything.
			for _, name := range append([]string{sub.Name()}, sub.Aliases...) {
				walk(sub, of+" "+name)
			}
		}
	}
	walk(newRootCmd(), "coffer")
	released.Check(t, "cli", f)
}
