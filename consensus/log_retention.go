package consensus

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// behind keeps the entries that followers need after the snapshot they are being sent. Raft
// compacts by its own next snapshot: a follower whose link takes longer than TrailingLogs last
// finds them gone, gets another snapshot, and so on for ever (hashicorp/raft, pull request 452).
type behind struct {
	written atomic.Uint64 // bytes of entries since the start

	mu   sync.Mutex
	sent map[raft.ServerID]sentSnapshot
}

type sentSnapshot struct {
	index   uint64
	size    uint64
	written uint64 // behind.written then
}

// The log grows by less than the snapshot's size while it is sent, if the follower's link is
// faster than the log grows at all; by three times that until it has caught up, if the link is
// a third faster. What is slower never catches up, and may not fill this disk.
const (
	behindFactor = 4
	behindSlack  = 64 << 20 // small snapshots: what a log may take without question
)

func (b *behind) sends(to raft.ServerID, index uint64, size int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sent == nil {
		b.sent = map[raft.ServerID]sentSnapshot{}
	}
	b.sent[to] = sentSnapshot{index, uint64(max(size, 0)), b.written.Load()}
}

func (b *behind) wrote(ls []*raft.Log) {
	n := 0
	for _, l := range ls {
		n += len(l.Data)
	}
	b.written.Add(uint64(n))
}

// upTo is how far the log may be compacted, at most to index to.
func (b *behind) upTo(to uint64) uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, s := range b.sent {
		if b.written.Load()-s.written > behindFactor*s.size+behindSlack {
			delete(b.sent, id)
			continue
		}
		to = min(to, s.index-1) // raft names the snapshot's entry before those that follow
	}
	return to
}
