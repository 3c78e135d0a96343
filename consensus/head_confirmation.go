package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// Told, then promised: a node tells the others its newest head, which binds nobody, and
// promises a height, or writes a snapshot of it, only once it is *confirmed*: Q members,
// itself included, told or approved a head of this node's own chain there or above.
//
// So members that an error of a release leads astray, while they are fewer than Q,
// promise nothing of it: they go back to a right program, replay, and are members as
// before. What was promised is kept as ever, and safety rests on that alone: whoever lies
// about what it holds only takes this protection from others.

// GossipHead is the kind of a told head; HandleHead takes its bodies. Programs that do not
// know it drop it. They approve at once, and an approval tells a head as well.
const GossipHead uint8 = 4

// toldHead is the body of GossipHead. It bears no signature: it counts for the peer that it came
// from, here alone. It names no root, since a head covers every header and so every root.
type toldHead = position

// maxTold is above what a toldHead takes.
const maxTold = 96

var errTold = errors.New("invalid head report")

// holding is what one member told or approved, compared with this node's chain.
type holding struct {
	ours   uint64 // newest height at which its head is this node's
	theirs uint64 // newest height at which it is another
	// ahead are heads above what this node has applied, at most maxHeld. The first that
	// came stay, for this node gets to them first; the last gives way to what is newer.
	ahead []toldHead

	told, approved     position // the last of each
	toldAt, approvedAt time.Time
}

// HandleHead takes what a member says of its own chain.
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
	at := c.now() // under the lock: what is applied from here on has reached look again
	c.pool.enter(at.Epoch)
	h := c.pool.holding(from)
	if t.Index < h.told.Index { // it restarted or rewinds, and may no longer hold what it told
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

// noteApproval counts an approval as a told head, but only as long as members tell no positions.
func (p *pool) noteApproval(m ledger.MemberID, t position, at applied, c *Consensus) {
	h := p.holding(m)
	h.approved, h.approvedAt = t, time.Now()
	if at.Rules < positionRules {
		p.note(h, t, at, c)
	}
}

// note keeps what a member holds, and draws the conclusions.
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

// catchUp compares what was told of heights that are now applied.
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

// conclude sees whether the state taken over is proved, and whether this node is apart from
// others.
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
	// Of f+1 one is honest.
	if proved > at.Epoch.F {
		p.prove(u, c)
	}
	p.apart(apart, at, c)
}

// apart notes that an honest member holds another history than this node, until it does
// no more. It raises an alarm; whether this node gives way is decided in rewind.go.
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

// confirmed is the height up to which this node may promise.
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

// confirmWithin bounds how long a snapshot waits for its height to be confirmed; the others
// tell theirs five times a second.
const confirmWithin = 10 * time.Second

// awaitConfirmed waits until the height of an own snapshot is confirmed. One of a history that
// no quorum holds would keep this node from going back to where it parted from the others.
// Raft tries again later; until then the log grows, and the error, which raft logs, says why.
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

// telling is what was last told, and when.
type telling struct {
	height uint64
	at     time.Time
}

// tellHead tells the newest head: at once if it plans an outflow's attempt, else when it is
// due and news, or old enough to be said again. wait: it is to be told then.
//
// A state that is unproven is not told: it may be false, and would vouch for others like it.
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
	if p, err := c.positionOf(c.doubts.toTell(at), at.Rules); err == nil {
		c.cfg.Gossip.Broadcast(GossipHead, ledger.Marshal(p))
	}
	return 0
}
