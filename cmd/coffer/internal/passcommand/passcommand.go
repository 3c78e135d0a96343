// Package passcommand runs a command that prints a passphrase, such as the client of a key
// management service.
//
// No error contains the command's arguments or anything that it printed, because either may be a
// secret. The command comes only from a flag: if node.toml could name one, anyone who can write
// that file or supply a backup could run code as the operator.
package passcommand

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/coffer-network/coffer/node/home"
)

const (
	// Timeout allows for several retries by the client of a remote service.
	Timeout = time.Minute

	maxOutput = 4096

	// pipeGrace ends the wait for an agent that the command started and that inherited its output.
	pipeGrace = time.Second
)

// Command is a program that may be run, with its arguments.
type Command struct {
	path string
	args []string
}

// Parse splits a command line into words, finds the program, and checks that no other user can
// replace it.
func Parse(line string) (Command, error) {
	words, err := split(line)
	if err != nil {
		return Command{}, err
	}
	path, err := home.Expand(words[0], nil)
	if err == nil {
		path, err = exec.LookPath(path)
	}
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil { // The word is not shown, because it may be the passphrase itself.
		return Command{}, errors.New("its first word must be an executable file, or the name of a program on the PATH")
	}
	return Command{path, words[1:]}, checkProgram(path)
}

func checkProgram(path string) error {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(target)
	if err != nil {
		return err
	}
	if info.Mode()&0o022 != 0 {
		return fmt.Errorf("other users can change %s: run chmod go-w %[1]s", target)
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Uid != 0 && int(stat.Uid) != os.Geteuid() {
		return fmt.Errorf("%s belongs to another user: it must belong to you or to root", target)
	}
	for _, dir := range []string{path, target} {
		for dir != filepath.Dir(dir) {
			dir = filepath.Dir(dir)
			if info, err = os.Stat(dir); err != nil {
				return err
			}
			if info.Mode()&0o002 != 0 && info.Mode()&fs.ModeSticky == 0 {
				return fmt.Errorf("every user can replace the files in %s: run chmod o-w %[1]s", dir)
			}
		}
	}
	return nil
}

// Run returns what the command prints, without the final line ending. The caller clears it. When
// ctx ends, Run kills the command and its children.
func (c Command) Run(ctx context.Context) ([]byte, error) {
	running, stop := context.WithCancel(ctx)
	defer stop()
	out := &output{data: make([]byte, 0, maxOutput), stop: stop}
	defer clear(out.data[:maxOutput])
	cmd := exec.CommandContext(running, c.path, c.args...)
	cmd.Stdout, cmd.WaitDelay = out, pipeGrace
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	err := cmd.Run()
	passphrase := bytes.TrimRight(out.data, "\r\n")
	switch {
	case out.overflow:
		return nil, fmt.Errorf("%s printed more than %d bytes, but must print only the passphrase", c.path, maxOutput)
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return nil, fmt.Errorf("%s did not finish in time; note that it cannot read from the terminal", c.path)
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil && !errors.Is(err, exec.ErrWaitDelay):
		return nil, fmt.Errorf("%s failed (%w): run it yourself to see its messages, which are hidden here because they may contain secrets", c.path, err)
	case len(passphrase) == 0:
		return nil, fmt.Errorf("%s printed no passphrase", c.path)
	}
	return bytes.Clone(passphrase), nil
}

// output collects the passphrase in a buffer that never grows, so that clearing it leaves no copy.
type output struct {
	data     []byte
	overflow bool
	stop     func()
}

func (o *output) Write(p []byte) (int, error) {
	defer clear(p) // The only caller is io.Copy, which has no further use for its buffer's contents.
	if len(p) > cap(o.data)-len(o.data) {
		o.overflow = true
		o.stop()
		return 0, errors.New("the output is too long")
	}
	o.data = append(o.data, p...)
	return len(p), nil
}
