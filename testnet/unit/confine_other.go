//go:build !linux || nonlinux

package unit

import "errors"

// Supported reports whether this build contains the code for Linux, which can confine a process.
const Supported = false

// Confine is Linux's alone.
func Confine(string) error { return errors.ErrUnsupported }
