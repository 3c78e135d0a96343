// Package localsocket listens on and connects to Unix sockets whose paths may have any length.
//
// A socket's address holds only 103 bytes on macOS and 107 on Linux, which a data directory under a
// temporary or home directory easily exceeds.
package localsocket

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
)

// maxAddress leaves room for the terminating zero.
const maxAddress = len(syscall.RawSockaddrUnix{}.Path) - 1

// Listen creates a socket at path. Closing the listener does not remove the socket.
func Listen(path string) (net.Listener, error) {
	address, release, err := shorten(path)
	if err != nil {
		return nil, err
	}
	defer release()
	l, err := net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: address})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	return l, nil
}

// Dial connects to the socket at path.
func Dial(ctx context.Context, path string) (net.Conn, error) {
	address, release, err := shorten(path)
	if err != nil {
		return nil, err
	}
	defer release()
	return new(net.Dialer).DialContext(ctx, "unix", address)
}

// shorten returns an address that leads to path until release is called. A long path is reached
// through a symbolic link to its directory, which no other user can replace.
func shorten(path string) (address string, release func(), err error) {
	if len(path) <= maxAddress {
		return path, func() {}, nil
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return "", nil, err
	}
	private, err := os.MkdirTemp("/tmp", "coffer-") // $TMPDIR may itself be too long.
	if err != nil {
		return "", nil, fmt.Errorf("the path %s is too long for a socket, and cannot be shortened: %w", path, err)
	}
	link := filepath.Join(private, "dir")
	release = func() {
		_ = os.Remove(link)
		_ = os.Remove(private)
	}
	if err := os.Symlink(dir, link); err != nil {
		release()
		return "", nil, err
	}
	return filepath.Join(link, filepath.Base(path)), release, nil
}
