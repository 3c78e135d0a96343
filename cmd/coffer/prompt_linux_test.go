package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
)

// terminal opens both ends of a new pseudoterminal.
func terminal(t *testing.T) (user, program *os.File) {
	t.Helper()
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { user.Close() })
	fd := int(user.Fd())
	if err := unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	if program, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { program.Close() })
	return user, program
}

// lateAnswer is the output of a command. It answers the prompt only after the command's first
// timeout has ended.
type lateAnswer struct {
	paysWhenQueued
	user       *os.File
	endTimeout func()
}

func (a *lateAnswer) Write(text []byte) (int, error) {
	if strings.Contains(string(text), "Sign and send?") {
		a.endTimeout()
		if _, err := a.user.WriteString("y\n"); err != nil {
			return 0, err
		}
	}
	return a.paysWhenQueued.Write(text)
}

func TestReadingAPromptDoesNotUseUpTheTimeout(t *testing.T) {
	b := newBorrower(t)
	b.Deposit(b.openAccount(), "usdt.eth", ledger.PurposeSupply, 1_000_000_000)
	user, program := terminal(t)
	timeout, endTimeout := context.WithCancel(t.Context())
	defer endTimeout()
	cmd, o := new(cobra.Command), &session.Payout{Action: address.ActionWithdraw}
	o.Flags(cmd)
	o.To, o.Paid = ethPayee, true
	cmd.SetContext(t.Context())
	cmd.SetIn(program)
	cmd.SetOut(&lateAnswer{paysWhenQueued{b: b}, user, endTimeout})
	if err := o.Run(timeout, &session.Session{Cmd: cmd, Timeout: time.Minute}, "100", "usdt.eth"); err != nil || timeout.Err() == nil {
		t.Fatalf("the command ended with %v, and its first timeout with %v", err, timeout.Err())
	}
}

// awaitEchoOff waits until a program has disabled the terminal's echo to read a passphrase.
func awaitEchoOff(t *testing.T, tty *os.File) {
	t.Helper()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Millisecond) {
		state, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
		if err != nil {
			t.Fatal(err)
		}
		if state.Lflag&unix.ECHO == 0 {
			return
		}
	}
	t.Fatal("the terminal's echo is still on")
}

// A prompt ends at Ctrl-C and at SIGTERM.
func TestPromptsEnd(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for name, end := range map[string]func(p *os.Process, tty *os.File) error{
		"Ctrl-C":  func(_ *os.Process, tty *os.File) error { _, err := tty.Write([]byte{3}); return err },
		"SIGTERM": func(p *os.Process, _ *os.File) error { return p.Signal(syscall.SIGTERM) },
	} {
		t.Run(name, func(t *testing.T) {
			user, program := terminal(t)
			cmd := &exec.Cmd{
				Path: self, Args: []string{"coffer", "node", "init", "--dir", t.TempDir() + "/n"}, Env: os.Environ(),
				Stdin: program, Stdout: program, Stderr: program, SysProcAttr: &syscall.SysProcAttr{Setsid: true, Setctty: true},
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			stuck := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
			defer stuck.Stop()
			t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
			out := bufio.NewReader(user)
			if asked, err := out.ReadString(':'); err != nil || !strings.Contains(asked, "Passphrase") {
				t.Fatalf("asked %q: %v", asked, err)
			}
			awaitEchoOff(t, program) // The command installs its signal handler before it disables the echo.
			if err := end(cmd.Process, user); err != nil {
				t.Fatal(err)
			}
			_ = cmd.Wait()
			if code := cmd.ProcessState.ExitCode(); code != cli.ExitSignal {
				t.Errorf("exit code %d (%s)", code, cmd.ProcessState)
			}
		})
	}
}
