package main

import (
	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/spf13/cobra"
)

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
