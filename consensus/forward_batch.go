package consensus

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// Limits of what clients' commands share on their way to the leader.
const (
	maxErrands = 2                // requests at once; while they are on their way, commands gather
	errandTime = 30 * time.Second // of one request: callers may leave earlier
	errandSlow = time.Second      // after that long another request goes in its place: a leader may keep one back
	maxCarried = 256              // commands that share a request
	tryAgain   = 10 * time.Minute // a leader that did not know such requests may have got a new program
)

// together takes clients' commands to the leaders, by member.
//
// Why not a request for each command: its stream cost a busy follower as much as reading
// the command.
type together struct {
	mu sync.Mutex
	to map[ledger.MemberID]*errands
}

// errands are one leader's: the first commands go at once, those that come while they are on
// their way share the next request.
type errands struct {
	running int
	waiting []*carried
	alone   time.Time // until then the leader, which has an older program, gets one command a request
}

// carried is one command on its way, and its answer.
type carried struct {
	tx    []byte
	done  chan struct{}
	reply []byte
	err   error
}

// carry brings a command to the leader, as Forwarder does.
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

// run sends what waits until nothing does.
func (c *Consensus) run(leader ledger.MemberID, e *errands) {
	for {
		xs := c.together.next(e)
		if xs == nil {
			return
		}
		slow := time.AfterFunc(errandSlow, func() { c.spawn(func() { c.run(leader, e) }) })
		c.send(leader, e, xs)
		for _, x := range xs {
			close(x.done)
		}
		if !slow.Stop() { // another runs in this one's place
			return
		}
	}
}

// next are the commands that share a request, nil: none waits, and the run is over.
func (t *together) next(e *errands) []*carried {
	const perCommand = 5 // CBOR length of a byte string
	t.mu.Lock()
	defer t.mu.Unlock()
	n, size := 0, 0
	for _, x := range e.waiting {
		if size += perCommand + len(x.tx); n > 0 && (time.Now().Before(e.alone) || n == maxCarried || size > MaxCommand) {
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

func (c *Consensus) send(leader ledger.MemberID, e *errands, xs []*carried) {
	ctx, cancel := context.WithTimeout(c.ctx, errandTime)
	defer cancel()
	if len(xs) > 1 {
		txs := make([][]byte, len(xs))
		for i, x := range xs {
			txs[i] = x.tx
		}
		b, err := c.cfg.Forwarder.Forward(ctx, leader, ledger.Marshal(request{Op: opSubmitAll, Txs: txs}))
		var replies [][]byte
		if err != nil || ledger.Unmarshal(b, &replies) == nil && len(replies) == len(xs) {
			for i, x := range xs {
				if x.err = err; err == nil {
					x.reply = replies[i]
				}
			}
			return
		}
		// Refused as a whole by an older program, which has ordered none of them.
		c.together.mu.Lock()
		e.alone = time.Now().Add(tryAgain)
		c.together.mu.Unlock()
	}
	var wg sync.WaitGroup
	for _, x := range xs {
		wg.Go(func() {
			x.reply, x.err = c.cfg.Forwarder.Forward(ctx, leader, ledger.Marshal(request{Op: opSubmit, Tx: x.tx}))
		})
	}
	wg.Wait()
}
