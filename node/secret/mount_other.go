//go:build !linux || nonlinux

package secret

func readOnly(string) bool { return false }
