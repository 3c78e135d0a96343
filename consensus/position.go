package consensus

import (
	"sort"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// position is a point in a history: the head at a height, and the Raft index and term that reach it. No head covers the
// index and the term, so a Byzantine leader can give members the same commands at different indexes. They could then
// approve the same head and never agree on a log again.
type position struct {
	Height uint64      `cbor:"1,keyasint"`
	Head   ledger.Hash `cbor:"2,keyasint"`
	Index  uint64      `cbor:"3,keyasint,omitempty"` // 0 if only the head is compared
	Term   uint64      `cbor:"4,keyasint,omitempty"`
}

// appliedEntry is a raft entry that was applied, or a restored snapshot.
type appliedEntry struct{ index, height uint64 }

// keptEntries are enough for minutes of the highest load.
const keptEntries = 1 << 15

// noteEntry remembers the height that an entry led to. The caller holds c.mu.
func (c *Consensus) noteEntry(index, height uint64) {
	if len(c.entries) == 2*keptEntries {
		c.entries = append(c.entries[:0], c.entries[keptEntries:]...)
	}
	c.entries = append(c.entries, appliedEntry{index, height})
}

// entryOf returns the first remembered entry that reaches the height, or else the last applied.
func (c *Consensus) entryOf(height uint64) appliedEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := sort.Search(len(c.entries)-1, func(i int) bool { return c.entries[i].height >= height })
	return c.entries[i]
}

// termAt returns the term of this node's entry at the index, if it still has that entry.
func (c *Consensus) termAt(index uint64) (term uint64, ok bool) {
	if snapshot, term := c.snaps.newest(); index == snapshot {
		return term, true
	}
	var e raft.Log
	err := c.fence.logs.GetLog(index, &e)
	return e.Term, err == nil
}

// positionOf returns what this node announces about an applied entry.
func (c *Consensus) positionOf(e appliedEntry) (position, error) {
	head, err := c.chain.headAt(e.height)
	p := position{Height: e.height, Head: head}
	if term, ok := c.termAt(e.index); ok {
		p.Index, p.Term = e.index, term
	}
	return p, err
}

// location describes how another member's position relates to this node's history.
type location uint8

const (
	unknownHistory location = iota // ahead of what is applied, or below the kept headers
	onHistory
	offHistory
)

// locate compares a position with what this node has applied, and with the rest of its log.
func (c *Consensus) locate(p position) location {
	if p.Index != 0 && c.misplaced(p) {
		return offHistory
	}
	switch own, err := c.chain.headAt(p.Height); {
	case err != nil:
		return unknownHistory
	case own == p.Head && p.Index != 0 && c.entryOf(p.Height).index < p.Index:
		return unknownHistory // the other's last command may lie later, unless it names a snapshot
	case own == p.Head:
		return onHistory
	}
	return offHistory
}

// misplaced reports whether this node's log cannot reach p's height at p's index and term.
func (c *Consensus) misplaced(p position) bool {
	// Terms never fall along a log, so a shorter log must not end in a later term.
	index := min(p.Index, c.fence.lastIndex())
	if term, ok := c.termAt(index); ok && (term > p.Term || index == p.Index && term != p.Term) {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch next := sort.Search(len(c.entries), func(i int) bool { return c.entries[i].index > p.Index }); next {
	case 0:
		return p.Height > c.entries[0].height
	case len(c.entries):
		last := c.entries[next-1]
		return p.Height < last.height || p.Height > last.height && p.Index == last.index
	default:
		return p.Height != c.entries[next-1].height
	}
}
