package admission

import (
	"net"
	"net/http"
	"sync"
	"time"
)

// Connection limits. One address gets only a share, because idle connections could otherwise lock out all other callers
// at no cost. Local users, who have no other limits, must leave room for the rest.
const (
	maxConns        = 1024
	maxAddressConns = 128
	maxLocalConns   = maxConns * 3 / 4
	// maxProxyConns is for all proxies together. Beyond it they lose idle connections, but no others.
	maxProxyConns = maxConns * 3 / 4
)

// ShareConnections returns a server's ConnState function that limits each address to its share of the connections.
func ShareConnections(proxies Proxies) func(net.Conn, http.ConnState) {
	s := &shares{proxies: proxies, by: map[string]map[net.Conn]time.Time{}}
	return s.turn
}

// proxyShare names the share of all proxies. A Gate counts the calls of their users, but not the
// connections that a proxy cannot reuse because a user does not read a finished answer.
const proxyShare = "proxies"

// shares limits each address to its share of the connections. A new connection replaces the one that has been idle
// longest, which its client expects to lose at any time. If none is idle, the new one is closed.
type shares struct {
	proxies Proxies

	mu sync.Mutex
	by map[string]map[net.Conn]time.Time // idle since; zero during a call
}

// turn receives each change of a connection's state. It sees a new connection before that is served.
func (s *shares) turn(c net.Conn, state http.ConnState) {
	who, most := s.proxies.shareOf(c.RemoteAddr())
	if who == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.by[who]
	if own == nil {
		own = map[net.Conn]time.Time{}
		s.by[who] = own
	}
	_, open := own[c] // It may have been replaced already.
	switch {
	case state == http.StateNew:
		own[c] = time.Now()
		if who == proxyShare {
			own[c] = time.Time{} // A proxy connects only when it has a call to send.
		}
		if len(own) > most {
			drop(own, c)
		}
	case state == http.StateActive && open:
		own[c] = time.Time{}
	case state == http.StateIdle && open:
		own[c] = time.Now()
	case state == http.StateClosed:
		delete(own, c)
	}
	if len(own) == 0 {
		delete(s.by, who)
	}
}

// drop closes the connection that has been without a call for longest, if there is one. Of
// equally old ones it prefers newest.
func drop(own map[net.Conn]time.Time, newest net.Conn) {
	c := newest
	for other, since := range own {
		if !since.IsZero() && (own[c].IsZero() || since.Before(own[c])) {
			c = other
		}
	}
	if own[c].IsZero() {
		return
	}
	delete(own, c)
	c.Close()
}

// shareOf returns the name and size of a connection's share. The name is "" for a Unix socket.
func (p Proxies) shareOf(a net.Addr) (who string, most int) {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return "", 0
	}
	ip := tcp.AddrPort().Addr().Unmap()
	switch {
	case p.has(ip):
		return proxyShare, maxProxyConns
	case ip.IsLoopback():
		return ip.String(), maxLocalConns
	}
	return customer(ip), maxAddressConns
}

// Bound limits the open connections of a listener. Further ones wait in the kernel's queue and use no memory here.
func Bound(l net.Listener) net.Listener {
	return &bounded{Listener: l, room: make(chan struct{}, maxConns), closed: make(chan struct{})}
}

type bounded struct {
	net.Listener
	room   chan struct{}
	once   sync.Once
	closed chan struct{}
}

func (b *bounded) Accept() (net.Conn, error) {
	select {
	case b.room <- struct{}{}:
	case <-b.closed:
		return nil, net.ErrClosed
	}
	c, err := b.Listener.Accept()
	if err != nil {
		<-b.room
		return nil, err
	}
	return &boundedConn{Conn: c, leave: sync.OnceFunc(func() { <-b.room })}, nil
}

func (b *bounded) Close() error {
	b.once.Do(func() { close(b.closed) })
	return b.Listener.Close()
}

type boundedConn struct {
	net.Conn
	leave func()
}

func (c *boundedConn) Close() error {
	c.leave()
	return c.Conn.Close()
}
