package consensus

import "github.com/hashicorp/raft"

// maxOwnEntries bounds the search for Raft's own entries, such as those of an election, which no replica applies. In a
// larger backlog they are negligible.
const maxOwnEntries = 16

// unapplied returns how many command entries have been ordered, as far as this node knows, but not applied here.
//
// Raft's own indexes are unsuitable. Raft counts entries as applied once it has queued them, up to 128 batches early.
// It forgets the commit index at a restart, and a follower's commit index never exceeds its own log.
func (c *Consensus) unapplied() uint64 {
	end := c.raft.CommitIndex()
	if c.raft.State() != raft.Leader {
		if ordered := c.ordered.Load(); ordered != 0 {
			end = max(end, ordered)
		} else {
			end = max(end, c.raft.LastIndex()) // No leader has been heard since the start.
		}
	}
	done := c.now().index
	if end <= done {
		return 0
	}
	n := end - done
	if n > maxOwnEntries {
		return n
	}
	for i := done + 1; i <= end; i++ {
		var e raft.Log
		if c.fence.logs.GetLog(i, &e) == nil && e.Type != raft.LogCommand {
			n--
		}
	}
	return n
}
