package consensus

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
)

// Limits on the requests that carry clients' commands to the leader.
const (
	maxErrands = 2                // concurrent requests; further commands wait and share the next one
	errandTime = 30 * time.Second // timeout of one request; callers may leave earlier
	errandSlow = time.Second      // A slower request stops counting, because a leader may withhold its reply.
	maxCarried = 256              // commands that share a request
)

// together batches clients' commands for each leader. With one request per command, a busy follower spent as much on
// the stream as on reading the command.
type together struct {
	mu sync.Mutex
	to map[ledger.MemberID]*errands
}

// errands holds the requests to one leader. The first commands are sent immediately, and those that arrive in the
// meantime share the next request.
type errands struct {
	running int
	waiting []*carried
}

// carried is a command in transit, with its reply.
type carried struct {
	tx    []byte
	done  chan struct{}
	reply []byte
	err   error
}

// carry forwards a command to the leader and returns the reply, like Forwarder.
func (c *Consensus) carry(ctx context.Context, leader ledger.MemberID, tx []byte) ([]byte, error) {
	t, x := &c.together, &carried{tx: tx, done: make(chan struct{})}
	t.mu.Lock()
	e := t.to[leader]
	if e == nil {
		e = &errands{}
		t.to[leader] = e
	}
	e.waiting = append(e.waiting, x)
	more := e.running < maxErrands
	if more {
		e.running++
	}
	t.mu.Unlock()
	if more && !c.spawn(func() { c.run(leader, e) }) {
		return nil, ErrClosed
	}
	select {
	case <-x.done:
		return x.reply, x.err
	case <-ctx.Done():
		// The caller's place in the window becomes free, so its command must not stay behind:
		// under a leader that answers slowly the list would grow without bound.
		t.mu.Lock()
		defer t.mu.Unlock()
		e.waiting = slices.DeleteFunc(e.waiting, func(w *carried) bool { return w == x })
		return nil, ctx.Err()
	case <-c.ctx.Done():
		return nil, ErrClosed
	}
}

// run sends the waiting commands until none is left.
func (c *Consensus) run(leader ledger.MemberID, e *errands) {
	for {
		xs := c.together.next(e)
		if xs == nil {
			return
		}
		slow := time.AfterFunc(errandSlow, func() { c.spawn(func() { c.run(leader, e) }) })
		c.send(leader, xs)
		for _, x := range xs {
			close(x.done)
		}
		if !slow.Stop() { // Another goroutine has replaced this one.
			return
		}
	}
}

// next returns the commands for one request. If none is waiting, it returns nil and ends the run.
func (t *together) next(e *errands) []*carried {
	const perCommand = 5 // CBOR length of a byte string
	t.mu.Lock()
	defer t.mu.Unlock()
	n, size := 0, 0
	for _, x := range e.waiting {
		if size += perCommand + len(x.tx); n > 0 && (n == maxCarried || size > MaxCommand) {
			break
		}
		n++
	}
	if n == 0 {
		e.running--
		return nil
	}
	xs := e.waiting[:n:n]
	e.waiting = slices.Clone(e.waiting[n:])
	return xs
}

// send forwards commands in one request, and gives each its reply.
func (c *Consensus) send(leader ledger.MemberID, xs []*carried) {
	ctx, cancel := context.WithTimeout(c.ctx, errandTime)
	defer cancel()
	req := request{Op: opSubmit, Tx: xs[0].tx}
	if len(xs) > 1 {
		req = request{Op: opSubmitAll}
		for _, x := range xs {
			req.Txs = append(req.Txs, x.tx)
		}
	}
	b, err := c.cfg.Forwarder.Forward(ctx, leader, ledger.Marshal(req))
	var replies [][]byte
	if len(xs) == 1 || bounded.Decode(ledger.Unmarshal, b, &replies) != nil || len(replies) != len(xs) {
		replies = slices.Repeat([][]byte{b}, len(xs)) // A leader rejects a whole request with a single reply.
	}
	for i, x := range xs {
		x.reply, x.err = replies[i], err
	}
}
