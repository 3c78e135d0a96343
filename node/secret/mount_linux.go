//go:build !nonlinux

package secret

import "golang.org/x/sys/unix"

// readOnly reports whether the file lies where nobody here can change it, nor its mode.
func readOnly(path string) bool {
	var at unix.Statfs_t
	return unix.Statfs(path, &at) == nil && at.Flags&unix.ST_RDONLY != 0
}
