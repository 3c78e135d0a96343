package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// A node announces its newest head, which commits it to nothing. It approves a height, or writes a snapshot of it, only
// once the height is confirmed: Q members, itself included, have announced a head of this node's chain at or above it.
//
// If a bug in a release makes fewer than Q members compute a wrong result, they therefore never approve it. They can
// install a correct release, replay the log and remain members. Safety rests only on persisted approvals, so a member
// that announces a false head merely deprives others of this protection.

// GossipHead is the gossip kind of a head announcement, whose body HandleHead takes.
const GossipHead uint8 = 4

// toldHead is the body of GossipHead. It is unsigned, and counts only on this node for the peer that sent it. It names
// no state root, because a head covers every header and therefore every root.
type toldHead = position

// maxTold exceeds the encoded size of a toldHead.
const maxTold = 96

var errTold = errors.New("invalid head report")

// holding compares a member's announcements with this node's chain.
type holding struct {
	ours   uint64 // newest height at which its head matches this node's
	theirs uint64 // newest height at which it differs
	// ahead holds at most maxHeld heads that this node has not applied yet. The oldest are kept, because the node
	// reaches them first, and a newer head replaces the last one.
	ahead []toldHead

	told, approved     position // its last announcement and approval
	toldAt, approvedAt time.Time
}

// HandleHead processes a member's announcement of its head.
func (c *Consensus) HandleHead(from ledger.MemberID, body []byte) error {
	switch {
	case len(body) > maxTold:
		return fmt.Errorf("%w: %d bytes, at most %d", errTold, len(body), maxTold)
	case !c.isMember(from) || from == c.cfg.Self:
		return errNotMember
	case !c.pool.hears(from, time.Now()):
		return errRate
	}
	var t toldHead
	if err := ledger.Unmarshal(body, &t); err != nil {
		return fmt.Errorf("%w: %w", errTold, err)
	}
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	at := c.now() // Read under the lock, so that catchUp sees whatever is applied later.
	c.pool.enter(at.Epoch)
	h := c.pool.holding(from)
	if t.Index < h.told.Index { // It has restarted or is rewinding, and may have lost what it announced.
		h.ours, h.theirs, h.ahead = 0, 0, nil
	}
	h.told, h.toldAt = t, time.Now()
	c.pool.note(h, t, at, c)
	return nil
}

func (p *pool) hears(from ledger.MemberID, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.heads.take(from, now)
}

func (p *pool) holding(m ledger.MemberID) *holding {
	if p.holds[m] == nil {
		p.holds[m] = &holding{}
	}
	return p.holds[m]
}

// note records a member's head and evaluates the consequences.
func (p *pool) note(h *holding, t toldHead, at applied, c *Consensus) {
	if t.Height > at.Height {
		if !slices.Contains(h.ahead, t) {
			h.ahead = append(h.ahead[:min(len(h.ahead), maxHeld-1)], t)
		}
		return
	}
	h.compare(t, c)
	p.conclude(at, c)
	c.rouse()
}

func (h *holding) compare(t toldHead, c *Consensus) {
	switch c.locate(t) {
	case unknownHistory:
	case onHistory:
		h.ours = max(h.ours, t.Height)
	case offHistory:
		h.theirs = max(h.theirs, t.Height)
		if t.Index != 0 {
			h.ours = 0 // it may have dropped what it held before
		}
	}
}

// catchUp compares the announced heads whose heights have now been applied.
func (p *pool) catchUp(at applied, c *Consensus) {
	for _, h := range p.holds {
		h.ahead = slices.DeleteFunc(h.ahead, func(t toldHead) bool {
			if t.Height > at.Height {
				return false
			}
			h.compare(t, c)
			return true
		})
	}
	p.conclude(at, c)
}

// conclude checks whether a received state is now proven, and whether this node has diverged from others.
func (p *pool) conclude(at applied, c *Consensus) {
	var apart []uint64
	proved := 0
	u := c.unproven.Load()
	for _, m := range at.Epoch.Members {
		h := p.holds[m.ID]
		if h == nil || m.ID == c.cfg.Self {
			continue
		}
		if h.theirs > h.ours {
			apart = append(apart, h.theirs)
		}
		if u != 0 && h.ours > u {
			if root, _, err := c.chain.rootAt(h.ours); err == nil && root > u {
				proved++
			}
		}
	}
	// One of f+1 members is honest.
	if proved > at.Epoch.F {
		p.prove(u, c)
	}
	p.apart(apart, at, c)
}

// apart records whether an honest member holds a different history than this node. It only raises an alarm; rewind.go
// decides whether this node drops its history.
func (p *pool) apart(heights []uint64, at applied, c *Consensus) {
	if len(heights) <= at.Epoch.F {
		p.forked = 0
		return
	}
	descending(heights)
	newest := heights[at.Epoch.F]
	if p.forked == 0 {
		c.log.Error("other members have a different history or ledger state than this node", "members", len(heights), "height", newest)
	}
	p.forked = newest
}

func descending(heights []uint64) {
	slices.SortFunc(heights, func(a, b uint64) int { return cmp.Compare(b, a) })
}

// confirmedAt is the highest height at or above which Q members hold this node's chain.
func (p *pool) confirmedAt(at applied, c *Consensus) uint64 {
	var heights []uint64
	for _, m := range at.Epoch.Members {
		if m.ID == c.cfg.Self {
			heights = append(heights, at.Height)
		} else if h := p.holds[m.ID]; h != nil {
			heights = append(heights, h.ours)
		}
	}
	q := c.quorum(at.Epoch)
	if len(heights) < q {
		return 0
	}
	descending(heights)
	return heights[q-1]
}

// confirmed returns the height up to which this node may approve.
func (c *Consensus) confirmed(at applied) uint64 {
	if c.cfg.off.told {
		return at.Height
	}
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	height := c.pool.confirmedAt(at, c)
	c.pool.confirmed = max(c.pool.confirmed, height)
	return height
}

// confirmWithin bounds how long a snapshot waits for its height to be confirmed. Members announce their heads five
// times a second.
const confirmWithin = 10 * time.Second

// awaitConfirmed waits until the height of this node's snapshot is confirmed. A snapshot of a history that no quorum
// holds would keep the node from returning to the point where it diverged. After an error, which Raft logs, the log
// keeps growing until Raft tries again.
func (c *Consensus) awaitConfirmed(height uint64) error {
	tick := time.NewTicker(approveEvery)
	defer tick.Stop()
	for end := time.Now().Add(confirmWithin); ; {
		at := c.now()
		high := c.confirmed(at)
		switch {
		case high >= height:
			return nil
		case time.Now().After(end):
			return fmt.Errorf("a snapshot at height %d needs %d members to confirm this node's history, which they have done only up to height %d: the log grows until they do",
				height, c.quorum(at.Epoch), high)
		}
		select {
		case <-tick.C:
		case <-c.failed:
			return c.failure
		case <-c.ctx.Done():
			return ErrClosed
		}
	}
}

// telling records the last announcement.
type telling struct {
	height uint64
	at     time.Time
}

// tellHead announces the newest head: immediately if it plans a payout attempt, and otherwise when it is due and either
// new or old enough to repeat. If wait is not 0, the caller must call again after that time.
//
// An unproven state is not announced, because it may be false and would vouch for other copies of itself.
func (c *Consensus) tellHead(t *telling, due bool) (wait time.Duration) {
	at, since := c.now(), time.Since(t.at)
	switch {
	case c.cfg.off.told || at.Height == 0 || !c.isMember(c.cfg.Self) || c.unprovenState() != 0:
		return 0
	case at.PlannedAt <= t.height && (!due || at.Height == t.height && since < resendEvery):
		return 0
	case since < approveGap:
		return approveGap - since
	}
	*t = telling{at.Height, time.Now()}
	if p, err := c.positionOf(c.doubts.toTell(at)); err == nil {
		c.cfg.Gossip.Broadcast(GossipHead, ledger.Marshal(p))
	}
	return 0
}
