package consensus

import (
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// layer refuses the raft streams of shunned members, whose peer the transport
// below has proved. That requests bear that peer's name is for bound to see.
type layer struct {
	raft.StreamLayer
	c *Consensus

	mu    sync.Mutex
	open  map[*stream]bool
	ended bool
}

type stream struct {
	net.Conn
	l    *layer
	from string // who opened it; "": this node

	limit frameLimit
}

func newLayer(s raft.StreamLayer, c *Consensus) *layer {
	return &layer{StreamLayer: s, c: c, open: map[*stream]bool{}}
}

// keep notes a stream until it is closed, unless all have ended.
func (l *layer) keep(conn net.Conn, from string) (*stream, error) {
	s := &stream{Conn: conn, l: l, from: from, limit: frameLimit{requests: from != "", maxBytes: maxMessage}}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		return nil, errors.Join(errLayerClosed, conn.Close())
	}
	l.open[s] = true
	return s, nil
}

func (l *layer) Dial(a raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := l.StreamLayer.Dial(a, timeout)
	if err != nil {
		return nil, err
	}
	return l.keep(conn, "")
}

// end closes all streams and lets no new ones be. Raft waits for requests that are on their
// way, and a snapshot may take hours.
func (l *layer) end() {
	if l == nil {
		return
	}
	l.mu.Lock()
	l.ended = true
	l.mu.Unlock()
	l.close(func(*stream) bool { return true })
}

func (l *layer) close(which func(*stream) bool) {
	l.mu.Lock()
	var of []*stream
	for s := range l.open {
		if which(s) {
			of = append(of, s)
		}
	}
	l.mu.Unlock()
	for _, s := range of {
		s.Close()
	}
}

func (l *layer) Accept() (net.Conn, error) {
	for {
		conn, err := l.StreamLayer.Accept()
		if err != nil {
			return nil, err
		}
		a, err := l.keep(conn, conn.RemoteAddr().String())
		if err != nil {
			return nil, err
		}
		if !l.refuses(a.from) { // asked after it is known to cut
			return a, nil
		}
		a.Close()
	}
}

func (l *layer) refuses(from string) bool {
	for _, m := range l.c.now().Epoch.Members {
		if l.c.cfg.Address(m.ID) == from {
			return l.c.shuns(m.ID)
		}
	}
	return false
}

// cut closes what m has opened here. What this node opened to m stays: m goes on
// as a follower.
func (l *layer) cut(m ledger.MemberID) {
	if l == nil { // a transport without streams
		return
	}
	l.close(func(s *stream) bool { return s.from == l.c.cfg.Address(m) })
}

func (s *stream) Close() error {
	s.l.mu.Lock()
	delete(s.l.open, s)
	s.l.mu.Unlock()
	return s.Conn.Close()
}
