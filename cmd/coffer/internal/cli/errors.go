// Package cli holds the input and output that all commands share: exit codes, checks of arguments,
// typed amounts and addresses, prompts, aligned tables and the formats of numbers.
package cli

import (
	"context"
	"errors"
	"fmt"
)

// The exit codes of coffer. Scripts rely on them.
const (
	ExitFailed     = 1   // The request was rejected, or the command failed.
	ExitUsage      = 2   // The command was used incorrectly.
	ExitPassphrase = 3   // The passphrase is wrong, so a restart would not help.
	ExitUnknown    = 4   // The outcome of a submitted request is not known yet.
	ExitSignal     = 130 // The command was interrupted.
)

// ExitError is an error that determines the exit code.
type ExitError struct {
	Code int // the exit code
	err  error
}

func (e *ExitError) Error() string { return e.err.Error() }
func (e *ExitError) Unwrap() error { return e.err }

// ShownError is an error whose JSON document is already on standard output.
type ShownError struct{ err error }

func (e *ShownError) Error() string { return e.err.Error() }
func (e *ShownError) Unwrap() error { return e.err }

// WithExitCode makes err end the program with the given exit code.
func WithExitCode(code int, err error) error { return &ExitError{code, err} }

// AlreadyShown marks err as the error of a command that has printed its JSON document.
func AlreadyShown(err error) error { return &ShownError{err} }

// UsageError marks err as an error in how a command was called.
func UsageError(err error) error { return WithExitCode(ExitUsage, err) }

// Usagef formats an error in how a command was called.
func Usagef(format string, args ...any) error { return UsageError(fmt.Errorf(format, args...)) }

// ExitCode returns the exit code of a command that ran with ctx and failed with err.
func ExitCode(ctx context.Context, err error) int {
	var e *ExitError
	switch {
	case errors.As(err, &e):
		return e.Code
	case ctx.Err() != nil:
		return ExitSignal
	}
	return ExitFailed
}

// Pending gives a timeout or an interruption the exit code for an unknown outcome. It returns other errors
// unchanged.
func Pending(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return WithExitCode(ExitUnknown, err)
	}
	return err
}
