package consensus

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// behind retains the entries that followers need after the snapshot that they are receiving. Raft compacts its log at
// its next snapshot, so a follower whose download outlasts TrailingLogs would find them gone and need one snapshot
// after another (hashicorp/raft, pull request 452).
type behind struct {
	written atomic.Uint64 // bytes of entries since the start

	mu   sync.Mutex
	sent map[raft.ServerID]sentSnapshot
}

type sentSnapshot struct {
	index   uint64
	size    uint64
	written uint64 // behind.written when the transfer began
}

// If a follower's link is faster than the log grows, the log grows by less than the snapshot's size during the
// transfer. If the link is a third faster, it grows by three times that until the follower has caught up. A slower
// follower may never catch up, and must not fill this disk.
const (
	behindFactor = 4
	behindSlack  = 64 << 20 // growth that is always allowed, for small snapshots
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

// upTo returns the index, at most to, up to which the log may be compacted.
func (b *behind) upTo(to uint64) uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, s := range b.sent {
		if b.written.Load()-s.written > behindFactor*s.size+behindSlack {
			delete(b.sent, id)
			continue
		}
		to = min(to, s.index-1) // Raft reads the snapshot's last entry to send those that follow.
	}
	return to
}
