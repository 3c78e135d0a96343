package operation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/passcommand"
	"github.com/coffer-network/coffer/node"
	"github.com/spf13/cobra"
	"golang.org/x/term"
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

// passphraseSource is where a passphrase comes from. In order of precedence, that is the flag
// --NAME-file or --NAME-command, the systemd credential coffer-NAME, or the terminal.
type passphraseSource struct {
	name, prompt  string
	file, command string
}

func (s *passphraseSource) bind(cmd *cobra.Command, name, prompt, what string) {
	s.name, s.prompt = name, prompt
	cmd.Flags().StringVar(&s.file, name+"-file", "", "file (mode 0600) with "+what+" (default: prompt)")
	cmd.Flags().StringVar(&s.command, name+"-command", "", "command that prints "+what)
}

// read returns the passphrase, which the caller clears. A new one is confirmed by asking twice.
func (s *passphraseSource) read(isNew bool) ([]byte, error) {
	if s.command != "" {
		command, err := s.parseCommand()
		if err != nil {
			return nil, err
		}
		run := func() ([]byte, error) { return s.run(command) }
		return confirmed(isNew, run, run, "--"+s.name+"-command printed a different passphrase when it ran again, so it could never unlock what it encrypts")
	}
	if s.file != "" {
		return readPassphraseFile(s.file, isNew)
	}
	if dir := os.Getenv("CREDENTIALS_DIRECTORY"); dir != "" {
		if credential := filepath.Join(dir, "coffer-"+s.name); fileExists(credential) {
			return readPassphraseFile(credential, isNew)
		}
	}
	if !term.IsTerminal(int(os.Stdin.Fd())) {
		return nil, cli.Usagef("cannot prompt for the passphrase without a terminal: pass --%s-file or --%[1]s-command", s.name)
	}
	ask := func(prompt string) func() ([]byte, error) {
		return func() ([]byte, error) {
			fmt.Fprint(os.Stderr, prompt)
			defer fmt.Fprintln(os.Stderr)
			return cli.ReadPassword()
		}
	}
	return confirmed(isNew, ask(s.prompt), ask("Repeat the passphrase: "), "the passphrases do not match")
}

func (s *passphraseSource) parseCommand() (passcommand.Command, error) {
	if s.file != "" {
		return passcommand.Command{}, cli.Usagef("pass either --%s-file or --%[1]s-command", s.name)
	}
	command, err := passcommand.Parse(s.command)
	if err != nil {
		return command, cli.Usagef("--%s-command: %w", s.name, err)
	}
	return command, nil
}

func (s *passphraseSource) run(command passcommand.Command) ([]byte, error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, passcommand.Timeout)
	defer cancel()
	passphrase, err := command.Run(ctx)
	if err != nil {
		return nil, fmt.Errorf("--%s-command: %w", s.name, err)
	}
	return passphrase, nil
}

// confirmed returns the result of first. If twice is set, again must return the same.
func confirmed(twice bool, first, again func() ([]byte, error), mismatch string) ([]byte, error) {
	passphrase, err := first()
	if err != nil || !twice {
		return passphrase, err
	}
	repeated, err := again()
	defer clear(repeated)
	if err == nil && !bytes.Equal(passphrase, repeated) {
		err = errors.New(mismatch)
	}
	if err != nil {
		clear(passphrase)
		return nil, err
	}
	return passphrase, nil
}
