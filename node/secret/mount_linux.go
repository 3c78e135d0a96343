//go:build !nonlinux

package secret

import "golang.org/x/sys/unix"

// readOnly reports whether the file is on a read-only mount, where neither its content nor its mode can be changed.
func readOnly(path string) bool {
	var at unix.Statfs_t
	return unix.Statfs(path, &at) == nil && at.Flags&unix.ST_RDONLY != 0
}
