package consensus

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
)

// A member can claim to lead, send a follower an entry and declare it committed. The follower applies it, and Raft can
// then no longer reconcile it with the others. What a node has applied is therefore final only as far as other members
// hold it too. If its history conflicts with theirs above that point and it makes no progress, it rewinds: it drops the
// rest of its log, restarts from its own snapshot and follows the leader again (spec: consensus §6.8).
//
// A rewind never changes a persisted approval, so certificates remain safe. It takes a restart because Raft, the ledger
// and the workers all assume that heights only grow while they run.

// ErrRewind means that the node must be opened again, which drops the end of its log that other
// members do not hold.
var ErrRewind = errors.New("this node's history conflicts with that of other members and is being rewound")

// The node looks once a second. Raft retries a follower after at most ten seconds, so an honest
// leader has resolved an ordinary conflict well before rewindLooks.
const (
	rewindEvery   = time.Second
	rewindLooks   = 20
	withdrawLooks = 5               // During these last checks, the node announces only what it will keep.
	freshFor      = 4 * resendEvery // members repeat their position and approval every second
	maxRewindWait = 10              // doublings of rewindLooks, for rewinds to the same index
)

// Keys in raft's stable store.
var (
	keyRewindDue   = []byte("RewindDue")   // 1 until the rewind is done
	keyRewindTo    = []byte("RewindTo")    // the last index to keep; 0 drops the unproven snapshots
	keyRewindCount = []byte("RewindCount") // consecutive rewinds to that index
)

// doubts is the state that the fence and the approver share with the loop that watches the history.
type doubts struct {
	mu        sync.Mutex
	refusal   [2]uint64     // raft's term and the applied index when the leader was last refused
	withdrawn *appliedEntry // announced instead of the newest entry

	rewindPending atomic.Bool // the node is waiting to rewind, and f+1 members hold another history
}

// disagrees notes that this node's own history keeps it from taking what the leader sends.
func (c *Consensus) disagrees() {
	if c.raft == nil { // A history is being replayed for disaster recovery.
		return
	}
	now := [2]uint64{c.raft.CurrentTerm(), c.now().index}
	c.doubts.mu.Lock()
	defer c.doubts.mu.Unlock()
	c.doubts.refusal = now
}

// sentFrom notes where a request of the leader begins. If that is within a snapshot that this node received, the
// snapshot may not belong to the leader's log.
func (c *Consensus) sentFrom(index uint64) {
	if snapshot, _ := c.snaps.newest(); c.unproven.Load() != 0 && index <= snapshot {
		c.disagrees()
	}
}

func (d *doubts) withdraw(to *appliedEntry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.withdrawn = to
}

// toTell returns the entry whose position the node announces.
func (d *doubts) toTell(at applied) appliedEntry {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.withdrawn != nil {
		return *d.withdrawn
	}
	return appliedEntry{at.index, at.Height}
}

// obstructed reports whether this node's history keeps it from replicating: it has applied
// nothing since it disagreed with the leader, or nobody follows it from an unproven snapshot.
func (c *Consensus) obstructed(at applied) bool {
	now := [2]uint64{c.raft.CurrentTerm(), at.index}
	c.doubts.mu.Lock()
	refused := c.doubts.refusal == now
	c.doubts.mu.Unlock()
	leader, _ := c.Leader()
	return refused || c.unproven.Load() != 0 && leader == c.cfg.Self && !c.Leading()
}

// historyStanding compares this node's history with the others' current positions.
type historyStanding struct {
	keep      appliedEntry // the last entry that is never dropped
	conflicts int          // members whose history differs above it
}

// compareHistories finds what must be kept: whatever this node or another member has confirmed or approved, and
// whatever Q−f members hold. That many honest members hold every confirmed height. If as many hold other histories,
// this side yields when the other has the leader, or has approved what this side lacks.
func (c *Consensus) compareHistories(at applied) (s historyStanding) {
	leader, _ := c.Leader()
	convicted, obstructed := c.witness.convicted(at.Epoch), c.obstructed(at)
	height := c.Promise().Height
	var (
		held     []uint64
		apart    []position
		yielding bool
		approved = map[ledger.MemberID]uint64{} // heights of this node's chain
	)
	c.pool.mu.Lock()
	for _, m := range at.Epoch.Members {
		h := c.pool.holds[m.ID]
		if m.ID == c.cfg.Self {
			held = append(held, at.Height)
		}
		if h == nil || slices.Contains(convicted, m.ID) {
			continue
		}
		approves := time.Since(h.approvedAt) < freshFor
		approvesOurs := approves && c.locate(h.approved) == onHistory
		if approvesOurs {
			approved[m.ID] = h.approved.Height
		}
		if time.Since(h.toldAt) >= freshFor {
			continue
		}
		held = append(held, h.ours)
		switch where := c.locate(h.told); {
		case where == offHistory, where == unknownHistory && obstructed: // it follows the leader that this node refuses
			apart = append(apart, h.told)
		case h.theirs > h.ours: // it is ahead, and differed where this node could compare
			apart = append(apart, position{Height: h.theirs})
		default:
			continue
		}
		yielding = yielding || m.ID == leader || approves && !approvesOurs
	}
	height = max(height, c.pool.confirmed)
	c.pool.mu.Unlock()
	for m, h := range approved {
		if h > height && (len(apart) == 0 || !c.holdsElsewhere(m, h)) {
			height = h
		}
	}
	if need := at.Epoch.Q() - at.Epoch.F; len(held) >= need && (len(apart) < need || !yielding) {
		descending(held)
		height = max(height, held[need-1])
	}
	s.keep = c.entryOf(height)
	for _, p := range apart {
		if p.Index > s.keep.index || p.Height > s.keep.height || c.unproven.Load() != 0 {
			s.conflicts++
		}
	}
	return s
}

// holdsElsewhere asks a member whether its log contradicts the place at which this node reaches a
// height. An approval names no place, and keeping the same head at another one would keep this
// node from ever following that member's log.
func (c *Consensus) holdsElsewhere(m ledger.MemberID, height uint64) bool {
	p, err := c.positionOf(c.entryOf(height))
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(c.ctx, askTimeout)
	defer cancel()
	index, err := c.askPosition(ctx, m, ledger.Marshal(question{At: p}))
	return err == nil && index == 0
}

// watchHistory is the loop that reports progress to the fence and decides on a rewind.
func (c *Consensus) watchHistory() {
	tick := time.NewTicker(rewindEvery)
	defer tick.Stop()
	var (
		confirmed, applied uint64
		keep               appliedEntry
		looks, leaderless  int
	)
	for c.next(tick) {
		at := c.now()
		if height := c.confirmed(at); height > confirmed {
			confirmed = height
			c.fence.terms.progressed()
		}
		// A node that has applied nothing since its start can compare nothing, and may know an old epoch.
		if _, led := c.Leader(); led {
			leaderless = 0
		} else if leaderless++; leaderless >= rewindLooks && c.fence.replaying() && c.raft.CommitIndex() < c.Promise().Index {
			c.fence.commitOwn(c.Promise().Index)
		}
		s, to := c.compareHistories(at), uint64(0)
		if c.unproven.Load() == 0 {
			to = max(s.keep.index, c.Promise().Index, 1) // The first entry is the same everywhere.
		}
		// One of f+1 members is honest. A node that is catching up does not trust fewer, because it cannot yet compare
		// what the others hold.
		stalled := at.index == applied && c.applying.Load() == 0
		doubted := s.conflicts > at.Epoch.F ||
			c.quorumAlive(at.Epoch) && (s.conflicts > 0 && (stalled || c.unapplied() <= maxBehind) || stalled && c.obstructed(at))
		if looks++; !doubted || s.keep != keep || c.fence.lastIndex() <= to {
			looks = 0
		}
		applied, keep = at.index, s.keep
		c.doubts.rewindPending.Store(looks > 0 && s.conflicts > at.Epoch.F)
		if err := c.doubt(looks, s.keep, to); err != nil {
			c.fail(err)
		}
	}
}

// doubt acts on a conflict that has lasted for the given number of checks.
func (c *Consensus) doubt(looks int, keep appliedEntry, to uint64) error {
	if looks == 0 {
		c.doubts.withdraw(nil)
		return nil
	}
	// A node whose release computes different results runs into the same conflict repeatedly.
	last, err1 := c.guard.number(keyRewindTo)
	count, err2 := c.guard.number(keyRewindCount)
	if err := errors.Join(err1, err2); err != nil {
		return fmt.Errorf("read earlier rewinds: %w", err)
	}
	if last != to {
		count = 0
	}
	patience := rewindLooks << min(count, maxRewindWait)
	if leader, _ := c.Leader(); leader == c.cfg.Self {
		patience *= 2 // followers go first, so that what this leader acknowledged survives
	}
	// Nobody may approve a height because of an announcement by a node that is about to drop it.
	if looks > patience-withdrawLooks {
		c.doubts.withdraw(&keep)
	}
	if looks < patience {
		return nil
	}
	if err := errors.Join(c.guard.SetUint64(keyRewindTo, to), c.guard.SetUint64(keyRewindCount, count+1), c.guard.SetUint64(keyRewindDue, 1)); err != nil {
		return err
	}
	return fmt.Errorf("%w: it has applied height %d, but other members share its history only up to height %d", ErrRewind, c.Height(), keep.height)
}

// rewind carries out a rewind that was decided before this start. It may be interrupted and repeated.
func (g *guardedLog) rewind(p Promise) error {
	due, err := g.number(keyRewindDue)
	if err != nil || due == 0 {
		return err
	}
	to, err := g.number(keyRewindTo)
	if err != nil {
		return err
	}
	// Lower the mark first, so that a crash in between does not make the log look lost.
	if err := g.saveMark(raftMark{Term: g.mark.Term}); err != nil {
		return err
	}
	// Differing headers would not always tell the application: a snapshot may begin above them.
	if undone := g.c.cfg.Undone; undone != nil {
		undone(max(p.Height, g.c.snaps.provenHeight()) + 1)
	}
	from := uint64(1)
	if to != 0 {
		snapshot, _ := g.c.snaps.newest()
		from = max(to, p.Index, snapshot) + 1
	}
	if g.reasons.Load() >= from {
		g.reasons.Store(from - 1)
		if err := g.SetUint64(keyReasons, from-1); err != nil {
			return err
		}
	}
	first, err1 := g.FirstIndex()
	last, err2 := g.LastIndex()
	if err = errors.Join(err1, err2); err == nil && last >= from {
		err = g.Store.DeleteRange(max(from, first), last)
	}
	if err == nil && to == 0 {
		err = g.c.snaps.dropUnproven()
	}
	if err != nil {
		return err
	}
	g.kept = min(to, last)
	g.c.log.Warn("dropped log entries that other members do not hold", "from", from, "to", last)
	return g.SetUint64(keyRewindDue, 0)
}

// provenHeight is the height of the newest snapshot of a proven state, or 0. It is called before
// raft starts.
func (s *snapshots) provenHeight() uint64 {
	for _, f := range s.list {
		if f.meta.Unproven == 0 {
			return f.meta.Stream.Height
		}
	}
	return 0
}

// commitOwn has raft apply this node's log up to an entry that it has applied before. The request
// names no leader, so raft forgets its leader and becomes a follower. Index 0 does only that.
func (f *fence) commitOwn(index uint64) {
	var e raft.Log
	if index == 0 || f.logs.GetLog(index, &e) == nil {
		f.pass(raft.RPC{RespChan: make(chan raft.RPCResponse, 1), Command: &raft.AppendEntriesRequest{RPCHeader: bareHeader,
			Term: f.c.raft.CurrentTerm(), PrevLogEntry: e.Index, PrevLogTerm: e.Term, LeaderCommitIndex: e.Index}})
	}
}

// dropUnproven removes snapshots, newest first, until one of a proven state can be restored.
// It is called before raft starts.
func (s *snapshots) dropUnproven() error {
	for len(s.list) > 0 && (s.list[0].meta.Unproven != 0 || s.checkHeaders(s.list[0].id) != nil) {
		if err := s.remove(s.list[0].id); err != nil {
			return err
		}
		s.list = slices.Delete(s.list, 0, 1)
	}
	return atomicfile.SyncDir(s.dir)
}

func (s *snapshots) remove(id string) error {
	for _, path := range []string{s.path(id), s.headersPath(id)} {
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}
