package consensus

import (
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

// stuck is a listener whose streams stall in the middle of a long transfer.
type stuck struct {
	net.Listener
	full chan bool // signalled when a stream stalls
}

type stuckConn struct {
	net.Conn
	l      stuck
	left   int
	closed chan struct{}
	once   sync.Once
}

func (l stuck) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &stuckConn{Conn: c, l: l, left: 1 << 20, closed: make(chan struct{})}, nil
}

func (c *stuckConn) Read(b []byte) (int, error) {
	if c.left <= 0 {
		c.l.full <- true
		<-c.closed
		return 0, net.ErrClosed
	}
	n, err := c.Conn.Read(b[:min(len(b), c.left)])
	c.left -= n
	return n, err
}

func (c *stuckConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// Neither the sender nor the receiver of a snapshot waits for the transfer when it stops.
func TestCloseDuringASnapshot(t *testing.T) {
	d := newDisks(t, 3)
	defer d.stopAll()
	f := d.follower()
	d.stop(f)
	l := d.leader(d.others(f)...)
	for range 150 {
		d.submit(l, strings.Repeat("x", 60<<10))
	}
	d.snapshotAt(l, 100)
	s := stuck{listen(t, d.addr[f.id]), make(chan bool, 1000)}
	d.start(f, s)
	<-s.full
	for _, m := range []*member{l, f} {
		done := make(chan bool)
		go func() { d.stop(m); close(done) }()
		select {
		case <-done:
		case <-time.After(10 * time.Second):
			t.Fatalf("member %d waits for the snapshot", m.n)
		}
	}
}
