package cli

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/term"
)

// AtPrompt calls read, which waits for input on the terminal. It gives up at Ctrl-C or SIGTERM, which a
// blocked read would not notice.
func AtPrompt[T any](read func() (T, error)) (T, error) {
	fd := int(os.Stdin.Fd())
	state, _ := term.GetState(fd) // An interrupted read would leave the echo off.
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(ended)
	type answer struct {
		value T
		err   error
	}
	typed := make(chan answer, 1)
	go func() {
		v, err := read()
		typed <- answer{v, err}
	}()
	select {
	case a := <-typed:
		return a.value, a.err
	case <-ended:
		if state != nil {
			_ = term.Restore(fd, state)
		}
		fmt.Fprintln(os.Stderr)
		var none T
		return none, WithExitCode(ExitSignal, errors.New("interrupted before anything was changed"))
	}
}

// ReadPassword reads a line from the terminal without echoing it.
func ReadPassword() ([]byte, error) {
	return AtPrompt(func() ([]byte, error) { return term.ReadPassword(int(os.Stdin.Fd())) })
}
