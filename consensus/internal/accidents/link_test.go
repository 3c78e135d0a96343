package accidents

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
)

const (
	linkRate = 1_250_000 // bytes per second: 10 Mbit/s
	bulk     = 64 << 10  // Writes of this size share the receiver's link. Smaller ones pass them.

	goodDelay, badDelay = 10 * time.Millisecond, 150 * time.Millisecond // each way
	badLoss             = 0.03
)

// links decides when messages arrive. Like TCP, a link loses nothing and keeps the order, so a lost
// packet delays itself and all later ones by a retransmission.
type links struct {
	mu   sync.Mutex
	rng  *rand.Rand
	last map[[2]*node]time.Time // arrival of the last message
	busy map[*node]time.Time    // until when a node's link carries bulk data
}

func (l *links) arrival(from, to *node) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := time.Now().Add(goodDelay)
	if from.badLink.Load() || to.badLink.Load() {
		at = time.Now().Add(badDelay)
		for timeout := 2*badDelay + 50*time.Millisecond; l.rng.Float64() < badLoss; timeout *= 2 {
			at = at.Add(timeout)
		}
	}
	if link := [2]*node{from, to}; at.After(l.last[link]) {
		l.last[link] = at
	}
	return l.last[[2]*node{from, to}]
}

// carried returns when a node's link has carried so many more bytes.
func (l *links) carried(to *node, bytes int) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); l.busy[to].Before(now) {
		l.busy[to] = now
	}
	l.busy[to] = l.busy[to].Add(time.Duration(bytes) * time.Second / linkRate)
	return l.busy[to]
}

type addr string

func (addr) Network() string  { return "simulated" }
func (a addr) String() string { return string(a) }

func addressOf(m ledger.MemberID) string { return m.String()[:16] }

type packet struct {
	at    time.Time
	bytes []byte
}

// conn is one end of a stream between two processes.
type conn struct {
	own, peer       *process
	in, out         chan packet
	closed, gone    chan struct{} // gone is the other end's closed
	once            sync.Once
	next            packet
	readBy, writeBy atomic.Pointer[time.Time]
}

func expiry(deadline *time.Time) <-chan time.Time {
	if deadline == nil || deadline.IsZero() {
		return nil
	}
	return time.After(time.Until(*deadline))
}

func (c *conn) Read(b []byte) (int, error) {
	late := expiry(c.readBy.Load())
	if len(c.next.bytes) == 0 {
		select {
		case c.next = <-c.in:
		case <-c.closed:
			return 0, net.ErrClosed
		case <-c.peer.ctx.Done():
			return 0, io.EOF
		case <-late:
			return 0, os.ErrDeadlineExceeded
		case <-c.gone:
			if len(c.in) == 0 {
				return 0, io.EOF
			}
			c.next = <-c.in
		}
	}
	time.Sleep(time.Until(c.next.at))
	c.own.await(&c.own.paused)
	n := copy(b, c.next.bytes)
	c.next.bytes = c.next.bytes[n:]
	return n, nil
}

func (c *conn) Write(b []byte) (int, error) {
	c.own.await(&c.own.paused)
	if len(b) >= bulk {
		c.own.w.sent.Add(int64(len(b)))
		time.Sleep(time.Until(c.own.w.links.carried(c.peer.node, len(b))))
	}
	if by := c.writeBy.Load(); by != nil && !by.IsZero() && time.Now().After(*by) {
		return 0, os.ErrDeadlineExceeded
	}
	if c.own.ctx.Err() != nil || c.peer.ctx.Err() != nil || isClosed(c.closed) || isClosed(c.gone) {
		return 0, net.ErrClosed
	}
	select {
	case c.out <- packet{c.own.w.links.arrival(c.own.node, c.peer.node), slices.Clone(b)}:
		return len(b), nil
	case <-expiry(c.writeBy.Load()):
		return 0, os.ErrDeadlineExceeded
	case <-c.closed:
	case <-c.gone:
	case <-c.peer.ctx.Done():
	}
	return 0, net.ErrClosed
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (c *conn) Close() error                       { c.once.Do(func() { close(c.closed) }); return nil }
func (c *conn) LocalAddr() net.Addr                { return addr(addressOf(c.own.id)) }
func (c *conn) RemoteAddr() net.Addr               { return addr(addressOf(c.peer.id)) }
func (c *conn) SetReadDeadline(t time.Time) error  { c.readBy.Store(&t); return nil }
func (c *conn) SetWriteDeadline(t time.Time) error { c.writeBy.Store(&t); return nil }
func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// port is a process's raft.StreamLayer, consensus.Forwarder and consensus.Gossip.
type port struct {
	p      *process
	in     chan net.Conn
	closed chan struct{}
}

var errUnreachable = errors.New("the peer is unreachable")

func (o *port) Addr() net.Addr { return addr(addressOf(o.p.id)) }
func (o *port) Close() error   { close(o.closed); return nil }

func (o *port) Accept() (net.Conn, error) {
	select {
	case c := <-o.in:
		return c, nil
	case <-o.closed:
		return nil, net.ErrClosed
	}
}

// reach returns the running process at an address.
func (o *port) reach(address string) *process {
	for _, n := range o.p.w.nodes {
		if addressOf(n.id) == address && o.p.ctx.Err() == nil {
			return n.running.Load()
		}
	}
	return nil
}

func (o *port) Dial(address raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	peer := o.reach(string(address))
	if peer == nil {
		return nil, errUnreachable
	}
	const window = 32 // writes
	c := &conn{own: o.p, peer: peer, in: make(chan packet, window), out: make(chan packet, window), closed: make(chan struct{}), gone: make(chan struct{})}
	select {
	case peer.port.in <- &conn{own: peer, peer: o.p, in: c.out, out: c.in, closed: c.gone, gone: c.closed}:
		return c, nil
	case <-peer.port.closed:
		return nil, errUnreachable
	}
}

// travel waits until a message has arrived at a process that is not paused.
func travel(ctx context.Context, from, to *process) error {
	for wait := time.Until(from.w.links.arrival(from.node, to.node)); ; wait = pollEvery {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-to.ctx.Done():
			return errUnreachable
		case <-time.After(wait):
		}
		if !from.paused.Load() && !to.paused.Load() {
			return nil
		}
	}
}

func (o *port) Forward(ctx context.Context, to ledger.MemberID, request []byte) ([]byte, error) {
	peer := o.reach(addressOf(to))
	if peer == nil {
		return nil, errUnreachable
	}
	if err := travel(ctx, o.p, peer); err != nil {
		return nil, err
	}
	reply := peer.HandleForward(ctx, o.p.id, request)
	if peer.ctx.Err() != nil {
		return nil, errUnreachable
	}
	return reply, travel(ctx, peer, o.p)
}

var gossipHandlers = map[uint8]func(*consensus.Consensus, ledger.MemberID, []byte) error{
	consensus.GossipApproval:  (*consensus.Consensus).HandleApproval,
	consensus.GossipHead:      (*consensus.Consensus).HandleHead,
	consensus.GossipComplaint: (*consensus.Consensus).HandleComplaint,
	consensus.GossipAccount:   (*consensus.Consensus).HandleAccount,
}

func (o *port) Broadcast(kind uint8, body []byte) {
	for _, to := range o.p.w.nodes {
		if to == o.p.node || !o.alive(to.id) {
			continue
		}
		time.AfterFunc(time.Until(o.p.w.links.arrival(o.p.node, to)), func() {
			if peer := to.running.Load(); peer != nil {
				_ = gossipHandlers[kind](peer.Consensus, o.p.id, body) // A node only logs the error.
			}
		})
	}
}

func (o *port) alive(m ledger.MemberID) bool {
	peer := o.reach(addressOf(m))
	return peer != nil && !peer.paused.Load() && !o.p.paused.Load()
}
