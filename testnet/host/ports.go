package host

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"syscall"
)

// LoopbackIP is the only interface the testnet uses.
const LoopbackIP = "127.0.0.1"

// PortWish asks for one TCP port on loopback.
type PortWish struct {
	Purpose string // for the error: "Bitcoin RPC"
	Flag    string // the flag that chooses it: "--bitcoin-rpc-port"
	Number  int    // 0 for any free port
}

// Ports are chosen below the ephemeral range, which starts at 32768 on Linux, so that a stopped network or
// node finds its ports free when it restarts.
const firstPort, endPort = 20_000, 32_768

// PickPort returns the preferred port if it is free, or a free one that no other caller gets for about a
// minute, which is time enough for a child to bind it.
func PickPort(wish PortWish) (int, error) {
	var l net.Listener
	var err error
	if wish.Number != 0 {
		l, err = net.Listen("tcp4", Loopback(wish.Number))
	} else {
		l, err = listenAnywhere()
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return 0, fmt.Errorf("port %d (%s) is in use: stop the program that holds it, or choose another with %s", wish.Number, wish.Purpose, wish.Flag)
	}
	if err != nil {
		return 0, fmt.Errorf("take port %d for %s: %w", wish.Number, wish.Purpose, err)
	}
	port := l.Addr().(*net.TCPAddr).Port
	if wish.Number != 0 {
		return port, l.Close()
	}
	if err := reserve(l); err != nil {
		return 0, fmt.Errorf("reserve port %d for %s: %w", port, wish.Purpose, err)
	}
	return port, nil
}

// listenAnywhere takes no port that is in TIME_WAIT: that is how reserve keeps one.
func listenAnywhere() (net.Listener, error) {
	alone := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error { return reuse(c, 0) }}
	for try := 1; ; try++ {
		l, err := alone.Listen(context.Background(), "tcp4", Loopback(firstPort+rand.IntN(endPort-firstPort)))
		if errors.Is(err, syscall.EADDRINUSE) && try < 100 {
			continue
		}
		if err != nil {
			return nil, err
		}
		c, err := l.(*net.TCPListener).SyscallConn()
		if err == nil {
			err = reuse(c, 1) // for who binds it next, the port must have been shared all along
		}
		return l, err
	}
}

func reuse(c syscall.RawConn, on int) error {
	var failed error
	err := c.Control(func(fd uintptr) {
		failed = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, on)
	})
	return errors.Join(err, failed)
}

// reserve closes the listener so that its port stays in TIME_WAIT: listenAnywhere then passes it over,
// while a server that names it may bind it (SO_REUSEADDR, which Go and btcd set).
//
// The listener cannot stay open until the child starts, because the child could not bind the port.
func reserve(l net.Listener) error {
	defer l.Close()
	client, err := net.Dial("tcp4", l.Addr().String())
	if err != nil {
		return err
	}
	defer client.Close()
	server, err := l.Accept()
	if err != nil {
		return err
	}
	return server.Close() // the side that closes first keeps the TIME_WAIT
}

// Loopback is the address of a port on loopback.
func Loopback(port int) string { return net.JoinHostPort(LoopbackIP, strconv.Itoa(port)) }
