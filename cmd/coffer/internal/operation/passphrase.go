package operation

import (
	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node"
	"github.com/spf13/cobra"
)

func newNodePassphraseCmd() *cobra.Command {
	var f nodeFlags
	var source passphraseSource
	cmd := &cobra.Command{
		Use: "passphrase", Short: "Change the passphrase of your node's keystore",
		Long: `Changes the keystore's passphrase atomically: after a crash, either the old or the new passphrase
is valid. The node can keep running, and needs the new passphrase at its next start. Backups have
their own passphrases, which do not change.

The current passphrase is read in the same way as by "coffer node start". The new one is read from
--new-passphrase-file, --new-passphrase-command, the systemd credential coffer-new-passphrase, or
the terminal.

Exits with code 3 if the current passphrase is wrong.`,
		Example: `  coffer node passphrase --dir ./n1
  coffer node passphrase --dir ./n1 --passphrase-file ./pass --new-passphrase-file ./pass.new \
    && mv ./pass.new ./pass`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			old, err := f.passphrase.read(false)
			if err != nil {
				return err
			}
			defer clear(old)
			next, err := longEnough(source.read(true))
			if err != nil {
				return err
			}
			defer clear(next)
			err = node.ChangePassphrase(f.dir, old, next)
			if err != nil {
				return keyError(err)
			}
			return f.print(cmd, map[string]any{"dir": f.dir}, "The passphrase was changed. The node needs the new one at its next start.")
		},
	}
	f.bind(cmd)
	source.bind(cmd, "new-passphrase", "New passphrase: ", "the new passphrase")
	return cmd
}
