//go:build !linux || nonlinux

package unit

import "errors"

// Supported reports whether this build contains the code for Linux, which can confine a process.
const Supported = false

// Confine is supported only on Linux.
func Confine(string) error { return errors.ErrUnsupported }
