package session

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// OutsideSigner obtains signatures from a wallet whose keys Coffer never sees.
type OutsideSigner struct {
	s       *Session
	command string       // "" if the user pastes the signature
	last    typed.Signed // before the first signature, only the signer and its chain's usual scheme

	// Timeout, if it is not 0, ends a sign command that nobody attends. Such a command cannot use the terminal.
	Timeout time.Duration
}

// NewOutsideSigner returns a signer that runs a shell command, or asks the user if command is "".
func (s *Session) NewOutsideSigner(id address.CAIP10, command string) *OutsideSigner {
	return &OutsideSigner{s: s, command: command, last: typed.Signed{Signer: id, Scheme: usualSchemes[id.Namespace]}}
}

// ID returns the wallet's address.
func (o *OutsideSigner) ID() address.CAIP10 { return o.last.Signer }

// Scheme returns the scheme that was detected in the last signature.
func (o *OutsideSigner) Scheme() string { return o.last.Scheme }

// Extras returns the further values with which the last signature verifies.
func (o *OutsideSigner) Extras() address.Extras { return o.last.Extras }

// Sign returns a verified signature. Without a timeout, it waits for as long as the wallet takes.
func (o *OutsideSigner) Sign(message string) (string, error) {
	obtain := o.run
	if o.command == "" {
		obtain = o.ask
	}
	signed, err := obtain(message)
	if err != nil {
		return "", fmt.Errorf("%w\nNothing was sent", err)
	}
	o.last = signed
	return signed.Signature, nil
}

func isOutside(signer client.Signer) bool {
	_, ok := signer.(*OutsideSigner)
	return ok
}

// AllowTime gives a request the longest life that the ledger allows if an outside wallet signs it. Send does so
// too, so only a caller that needs the final text beforehand calls it.
func AllowTime(ctx context.Context, c *client.Client, a client.Action, signers ...client.Signer) (client.Action, error) {
	if !slices.ContainsFunc(signers, isOutside) {
		return a, nil
	}
	return c.WithLongestExpiry(ctx, a)
}

// run runs the sign command. Errors repeat neither the command nor its output, which may hold secrets. Without a
// timeout, the command stays in this process group, so that it can ask for a password on the terminal.
func (o *OutsideSigner) run(message string) (typed.Signed, error) {
	ctx, cancel := context.WithCancel(o.s.Cmd.Context())
	defer cancel()
	var out answer
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", o.command)
	if o.Timeout > 0 { // The whole process group is ended, so that commands which hang do not pile up.
		defer time.AfterFunc(o.Timeout, cancel).Stop()
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(message), &out, o.s.Cmd.ErrOrStderr()
	cmd.Env = append(os.Environ(), "COFFER_SIGNER="+o.ID().Address)
	cmd.WaitDelay = time.Second // A daemon that the command has started may keep the pipes open.
	switch err := cmd.Run(); {
	case o.s.Cmd.Context().Err() != nil:
		return typed.Signed{}, cli.WithExitCode(cli.ExitSignal, errors.New("the sign command was interrupted"))
	case ctx.Err() != nil:
		return typed.Signed{}, fmt.Errorf("the sign command did not finish within %s", o.Timeout)
	case out.tooLong:
		return typed.Signed{}, fmt.Errorf("the sign command's output is unusable: %w", errLongAnswer)
	case err != nil && !errors.Is(err, exec.ErrWaitDelay):
		return typed.Signed{}, fmt.Errorf("the sign command failed (%w): it must read the message on standard input, print the signature and exit with status 0", err)
	case out.empty():
		return typed.Signed{}, errors.New("the sign command printed no signature on standard output")
	}
	signed, err := out.signature(o.ID(), message)
	if err != nil {
		return signed, fmt.Errorf("the sign command printed no valid signature: %w", err)
	}
	return signed, nil
}

// ask prints the message on standard error, even with --json, and reads the signature. At a terminal, it asks
// again after an invalid one.
func (o *OutsideSigner) ask(message string) (typed.Signed, error) {
	out := o.s.Cmd.ErrOrStderr()
	fmt.Fprintf(out, "\nSign this message with %s before it expires.\nCopy the %d bytes between the two markers, without a final line break.\n\n"+
		"-----BEGIN MESSAGE-----\n%s\n-----END MESSAGE-----\n", o.ID().Address, len(message), typed.Printable(message))
	for {
		fmt.Fprint(out, "\nPaste the signature and press Enter:\n")
		signed, retry, err := o.readPaste(message)
		if !retry || !o.s.atTerminal() {
			return signed, err
		}
		o.s.hint("%v\nTry again, or press Ctrl-C to cancel.", err)
	}
}

// readPaste reads lines until they hold a valid signature, or until an empty line or the end of the input.
func (o *OutsideSigner) readPaste(message string) (_ typed.Signed, retry bool, _ error) {
	if o.s.input == nil {
		o.s.input = bufio.NewScanner(o.s.Cmd.InOrStdin())
	}
	in := o.s.input
	var pasted answer
	for told := false; ; {
		more, err := cli.AtPrompt(func() (bool, error) { return in.Scan(), in.Err() })
		if err == nil {
			_, err = fmt.Fprintln(&pasted, in.Text())
		}
		switch {
		case err != nil:
			return typed.Signed{}, false, err
		case more && (pasted.empty() || pasted.unfinished()):
			continue
		case pasted.empty():
			return typed.Signed{}, false, errors.New("standard input ended without a signature: paste one at a terminal, or pass --sign-command")
		}
		signed, err := pasted.signature(o.ID(), message)
		if err == nil || strings.TrimSpace(in.Text()) == "" {
			return signed, err != nil && more, err
		}
		if !told && o.s.atTerminal() {
			told = true
			o.s.hint("this is not a valid signature so far. Paste the rest, or press Enter to see why.")
		}
	}
}
