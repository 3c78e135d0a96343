package consensus

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// A leader can delay and censor; it cannot keep the others from seeing that, nor
// from going on without it (spec: consensus §6.5). Each member complains of what
// it sees itself; who holds the complaints of more members than can be traitors
// refuses the leader's raft streams and votes for a while. Nothing of this enters
// the log or the ledger.

// Reason says what a leader is complained of.
type Reason string

const (
	// ReasonLag: ledger time falls behind the member's clock.
	ReasonLag Reason = "ledger-time-lags"
	// ReasonCensored: what the member forwarded is not ordered.
	ReasonCensored Reason = "command-not-ordered"
	// ReasonStalled: no new certificate although Q members are there.
	ReasonStalled Reason = "certificates-stall"
)

var reasons = []Reason{ReasonLag, ReasonCensored, ReasonStalled}

// Complaint is a member's word that a leader does not do its work.
type Complaint struct {
	Cluster ledger.Hash     `cbor:"1,keyasint"`
	Leader  ledger.MemberID `cbor:"2,keyasint"`
	Term    uint64          `cbor:"3,keyasint"` // raft's
	Reason  Reason          `cbor:"4,keyasint"`
	Millis  uint64          `cbor:"5,keyasint"` // the complaining member's clock, Unix
}

type signedComplaint struct {
	Complaint Complaint        `cbor:"1,keyasint"`
	Signature ledger.MemberSig `cbor:"2,keyasint"`
}

const complaintDomain = "coffer/complaint/1"

// SignComplaint signs x with a node's identity key.
func SignComplaint(key ed25519.PrivateKey, x Complaint) ledger.MemberSig {
	return ledger.MemberSig{Member: ledger.MemberID(key.Public().(ed25519.PublicKey)), Sig: ledger.Sign(key, complaintDomain, ledger.Marshal(x))}
}

func (s signedComplaint) verify() bool {
	return s.Signature.Member.Verify(complaintDomain, ledger.Marshal(s.Complaint), s.Signature.Sig)
}

// GossipComplaint is the kind of a complaint; HandleComplaint takes its bodies.
const GossipComplaint uint8 = 2

// Times and limits of complaints (spec: consensus §6.5). How long something has
// been wrong is counted in looks, one a second: a node that was frozen has seen
// nothing of its leader meanwhile.
const (
	lagLimit      = 10 * time.Second // ledger time behind the own clock …
	lagLooks      = 10               // … for so long, and not less at its end
	censorLooks   = 30               // CensorSeconds
	stallLooks    = 30
	pardonLooks   = 30 // without any leader
	complaintLife = 60 * time.Second
	shunFor       = 10 * time.Minute // doubled for each earlier time within shunMemory
	shunMemory    = 24 * time.Hour
	maxDoublings  = 6 // ten hours and forty minutes

	complainEvery = time.Second
	againEvery    = 10 * time.Second // what a leader did not order is sent to it again
	forgetAfter   = 5 * time.Minute  // what was forwarded and is not heard of
	maxForwarded  = 1024
	maxBehind     = 256               // raft entries; some of raft's own are never applied
	maxComplaint  = 512               // bytes
	complaintGap  = complainEvery / 2 // between two of one member
)

// forwarded is a command that this node gave to a leader and has not seen applied.
type forwarded struct {
	tx     []byte
	leader ledger.MemberID
	looks  int       // at which it still waited, under this leader
	first  time.Time // given to any
	again  time.Time // last sent
}

// shunning is what this node remembers of a member it shuns or shunned.
type shunning struct {
	until  time.Time
	reason Reason
	begun  []time.Time // within shunMemory
}

// grievances is all that complaints need. Its zero value complains of nobody.
type grievances struct {
	mu      sync.Mutex
	waiting map[ledger.Hash]*forwarded
	heard   map[ledger.MemberID]Complaint // the last of each member, by author
	came    map[ledger.MemberID]time.Time // when that was
	shunned map[ledger.MemberID]*shunning

	lag, stall watch
}

// watch measures how long something has been wrong under one leader, and whom it
// was blamed on: what goes on under others is not the leaders' doing.
type watch struct {
	leader ledger.MemberID // zero: not measuring
	looks  int
	value  int64
	blamed []ledger.MemberID
}

func (w *watch) clear() { *w = watch{} }

// rest ends the measurement and remembers who was blamed.
func (w *watch) rest() { w.leader = ledger.MemberID{} }

// look counts one more under the leader; the first of them fixes the value.
func (w *watch) look(leader ledger.MemberID, value int64) (looks int) {
	if w.leader != leader {
		w.leader, w.looks, w.value = leader, 0, value
	}
	w.looks++
	return w.looks
}

// blame reports whether the leader is to be complained of, one of at most many.
func (w *watch) blame(many int) bool {
	if slices.Contains(w.blamed, w.leader) {
		return true
	}
	if len(w.blamed) >= many {
		return false
	}
	w.blamed = append(w.blamed, w.leader)
	return true
}

func newGrievances() *grievances {
	return &grievances{
		waiting: map[ledger.Hash]*forwarded{}, heard: map[ledger.MemberID]Complaint{}, came: map[ledger.MemberID]time.Time{},
		shunned: map[ledger.MemberID]*shunning{},
	}
}

// enough complaints are more than the traitors can make. One alone is never
// enough: who follows nobody else's leader has only left the cluster.
func enough(e ledger.Epoch) int { return max(2, e.F+1) }

// maxShunned members at a time (spec: consensus §6.5).
func maxShunned(e ledger.Epoch) int { return max(1, e.F) }

// needsShunned reports whether a quorum has enough complaints only with those of its shunned members.
// Elsewhere these do not count, because a shunned member could help to displace its own shun.
func needsShunned(e ledger.Epoch) bool { return min(e.Q(), e.N()-1)-maxShunned(e) < enough(e) }

// sent notes a command that is about to be forwarded.
func (g *grievances) sent(tx []byte, leader ledger.MemberID, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	key := ledger.Hash(sha256.Sum256(tx))
	if f := g.waiting[key]; f != nil {
		f.give(leader)
		f.again = now
		return
	}
	if len(g.waiting) < maxForwarded {
		g.waiting[key] = &forwarded{tx: bytes.Clone(tx), leader: leader, first: now, again: now}
	}
}

func (f *forwarded) give(leader ledger.MemberID) {
	if f.leader != leader {
		f.leader, f.looks = leader, 0
	}
}

// done forgets commands: they are applied, or their client was told that they
// were not taken.
func (g *grievances) done(commands ...ledger.Hash) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, h := range commands {
		delete(g.waiting, h)
	}
}

// again returns what is to be sent to the leader once more, and whether
// something has waited under it for too long.
func (g *grievances) again(leader ledger.MemberID, now time.Time) (txs [][]byte, censored bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for key, f := range g.waiting {
		if now.Sub(f.first) > forgetAfter {
			delete(g.waiting, key)
			continue
		}
		f.give(leader)
		f.looks++
		censored = censored || f.looks > censorLooks
		if now.Sub(f.again) >= againEvery {
			f.again = now
			txs = append(txs, f.tx)
		}
	}
	return txs, censored
}

// complain is the loop that watches the leader, says what is wrong, and shuns.
func (c *Consensus) complain() {
	tick := time.NewTicker(complainEvery)
	defer tick.Stop()
	leaderless := 0
	for c.next(tick) {
		now := time.Now()
		leader, ok := c.Leader()
		if leaderless++; ok {
			leaderless = 0
		} else if leaderless >= pardonLooks {
			c.grieve.pardon(now)
		}
		if !ok || leader == c.cfg.Self || c.shuns(leader) {
			c.grieve.rest()
		} else if reason := c.grievance(leader, now); reason != "" {
			c.say(leader, reason, now)
		}
		c.judge(now)
	}
}

// pardon ends the shuns that rest on complaints. A faulty member can stall an honest leader until
// it is shunned, and that leader may have the only log that a majority can elect.
func (g *grievances) pardon(now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range g.shunned {
		if s.reason != ReasonEquivocated && s.until.After(now) {
			s.until = now
		}
	}
}

// rest: nobody leads who could be complained of.
func (g *grievances) rest() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lag.rest()
	g.stall.rest()
	for _, f := range g.waiting {
		f.leader = ledger.MemberID{}
	}
}

// grievance is what this node has against the leader now, if anything.
func (c *Consensus) grievance(leader ledger.MemberID, now time.Time) Reason {
	at := c.now()
	if !at.Epoch.Has(c.cfg.Self) || c.cfg.SignComplaint == nil {
		return ""
	}
	if c.behind() { // whatever is late here is late by this node's own doing
		c.grieve.rest()
		return ""
	}
	txs, censored := c.grieve.again(leader, now)
	for _, tx := range txs {
		if _, err := c.cfg.App.Check(tx); err != nil { // another member's word has made it void, and no leader orders it
			c.grieve.done(sha256.Sum256(tx))
			continue
		}
		c.spawn(func() {
			ctx, cancel := context.WithTimeout(c.ctx, againEvery)
			defer cancel()
			_, _ = c.ask(ctx, request{Op: opSubmit, Tx: tx}, true) // applied or not is what counts
		})
	}
	if censored {
		return ReasonCensored
	}
	g := c.grieve
	g.mu.Lock()
	defer g.mu.Unlock()
	if !c.quorumAlive(at.Epoch) { // then it is not the leader who holds things up
		g.lag.rest()
		g.stall.rest()
		return ""
	}
	switch many := maxShunned(at.Epoch); {
	case c.lags(at, leader) && g.lag.blame(many):
		return ReasonLag
	case c.stalls(at, leader) && g.stall.blame(many):
		return ReasonStalled
	}
	return ""
}

// behind: this replica has yet to apply what is committed.
func (c *Consensus) behind() bool {
	begun := c.applying.Load()
	return begun != 0 && time.Since(time.Unix(0, begun)) > complainEvery || c.raft.CommitIndex() > c.now().index+maxBehind
}

// lags: ledger time lags the own clock, has for a while, and does not catch up.
func (c *Consensus) lags(at applied, leader ledger.MemberID) bool {
	w := &c.grieve.lag
	lag := c.cfg.Clock().UnixMilli() - int64(at.Millis)
	if at.Millis == 0 || lag <= lagLimit.Milliseconds() {
		w.clear()
		return false
	}
	if w.look(leader, lag) <= lagLooks {
		return false
	}
	if lag < w.value { // it shrinks: look again
		w.rest()
		return false
	}
	return true
}

// stalls: heights above the newest certificate, and none comes. A node that
// approves nothing though others hold what it holds, or is apart from them, knows another
// reason.
func (c *Consensus) stalls(at applied, leader ledger.MemberID) bool {
	w := &c.grieve.stall
	best, _, forked := c.pool.status()
	certified := best.Height
	p := c.Promise()
	withholds := p.Height <= certified && c.confirmed(at) > certified || !c.keeps(p)
	if certified >= at.Height || withholds || forked > certified || c.unprovenState() != 0 {
		w.clear()
		return false
	}
	looks := w.look(leader, int64(certified))
	if int64(certified) != w.value {
		w.clear()
		return false
	}
	return looks > stallLooks
}

func (c *Consensus) quorumAlive(e ledger.Epoch) bool {
	if c.cfg.Alive == nil {
		return false
	}
	n := 0
	for _, m := range e.Members {
		if m.ID == c.cfg.Self || c.cfg.Alive(m.ID) {
			n++
		}
	}
	return n >= e.Q()
}

func (c *Consensus) say(leader ledger.MemberID, reason Reason, now time.Time) {
	x := Complaint{Cluster: c.cfg.Cluster, Leader: leader, Term: c.raft.CurrentTerm(), Reason: reason, Millis: uint64(c.cfg.Clock().UnixMilli())}
	s := signedComplaint{x, c.cfg.SignComplaint(x)}
	c.grieve.add(s, now)
	c.cfg.Gossip.Broadcast(GossipComplaint, ledger.Marshal(s))
}

var (
	errComplaint = errors.New("bad complaint")
	errShunned   = errors.New("this member rejects you as leader")
)

// HandleComplaint takes a complaint that a member sent.
func (c *Consensus) HandleComplaint(from ledger.MemberID, body []byte) error {
	at, now := c.now(), time.Now()
	switch {
	case len(body) > maxComplaint:
		return fmt.Errorf("%w: %d bytes, at most %d", errComplaint, len(body), maxComplaint)
	case !at.Epoch.Has(from):
		return errNotMember
	case !c.grieve.due(from, now):
		return fmt.Errorf("%w: another within %s", errComplaint, complaintGap)
	}
	var s signedComplaint
	if err := ledger.Unmarshal(body, &s); err != nil {
		return fmt.Errorf("%w: %w", errComplaint, err)
	}
	x := s.Complaint
	switch {
	case s.Signature.Member != from || !s.verify():
		return errSignature
	case x.Cluster != c.cfg.Cluster:
		return errOtherEpoch
	case !at.Epoch.Has(x.Leader) || x.Leader == from || !slices.Contains(reasons, x.Reason):
		return fmt.Errorf("%w: of %s for %q", errComplaint, x.Leader, x.Reason)
	case age(x, c.cfg.Clock()).Abs() > complaintLife:
		return fmt.Errorf("%w: %s old by this clock", errComplaint, age(x, c.cfg.Clock()))
	}
	c.grieve.add(s, now)
	return nil
}

func age(x Complaint, now time.Time) time.Duration { return now.Sub(time.UnixMilli(int64(x.Millis))) }

func (g *grievances) due(from ledger.MemberID, now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return now.Sub(g.came[from]) >= complaintGap
}

// add takes the place of the author's earlier complaint. A complaint ages from its arrival, because
// a clock that was wrong when it was signed would keep it standing.
func (g *grievances) add(s signedComplaint, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.heard[s.Signature.Member], g.came[s.Signature.Member] = s.Complaint, now
}

// judge shuns whom enough members complain of, and at once, beside these, whom a proof
// is about. On the one concerned it hands leadership over: what the others see may be
// its own disk.
func (c *Consensus) judge(now time.Time) {
	e := c.now().Epoch
	convicted := c.witness.convicted(e)
	leader, _ := c.Leader()
	news := c.grieve.judge(e, c.cfg.Self, leader, convicted, now)
	for m, reason := range news {
		if m == c.cfg.Self {
			c.log.Error("members have complained about this node as leader, so it is giving up leadership", "reason", string(reason))
			c.spawn(func() { _ = c.Transfer(c.ctx) }) // who does not is shunned
			continue
		}
		c.log.Error("rejecting the current leader", "leader", m.String(), "reason", string(reason))
		if reason == ReasonEquivocated || !c.fence.downloads.comesFrom(m) { // The fence refuses its requests anyway.
			c.layer.cut(m)
		}
	}
	if slices.Contains(convicted, c.cfg.Self) && c.raft.State() == raft.Leader {
		c.log.Error("this node's key signed two entries for one log position, so it is giving up leadership: check whether another machine runs with the same key")
		c.spawn(func() { _ = c.Transfer(c.ctx) })
	}
}

// judge returns the members that are shunned from now on, and this node if the others will shun it.
func (g *grievances) judge(e ledger.Epoch, self, leader ledger.MemberID, convicted []ledger.MemberID, now time.Time) map[ledger.MemberID]Reason {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.heard, func(from ledger.MemberID, _ Complaint) bool { return !e.Has(from) || g.expired(from, now) })
	maps.DeleteFunc(g.shunned, func(_ ledger.MemberID, s *shunning) bool {
		return !now.Before(s.until) && now.Sub(s.last()) > shunMemory
	})
	news := map[ledger.MemberID]Reason{}
	for _, m := range convicted { // for as long as it holds a seat: again each time that it ends
		if s := g.shunned[m]; m != self && (s == nil || !now.Before(s.until) || s.reason != ReasonEquivocated) {
			g.shun(m, ReasonEquivocated, now)
			news[m] = ReasonEquivocated
		}
	}
	var candidates []ledger.MemberID
	for _, m := range e.Members {
		if m.ID != leader {
			candidates = append(candidates, m.ID)
		}
	}
	for _, m := range append(candidates, leader) { // The leader comes last, so that no other displaces it.
		var about []Complaint
		for from, x := range g.heard {
			if x.Leader == m && (needsShunned(e) || !g.isShunned(from, now)) {
				about = append(about, x)
			}
		}
		if len(about) < enough(e) || !e.Has(m) || g.isShunned(m, now) {
			continue
		}
		g.makeRoom(maxShunned(e), now)
		if news[m] = about[0].Reason; m == self {
			g.settle(m)
		} else {
			g.shun(m, news[m], now)
		}
	}
	return news
}

func (g *grievances) isShunned(m ledger.MemberID, now time.Time) bool {
	s := g.shunned[m]
	return s != nil && now.Before(s.until)
}

func (g *grievances) expired(from ledger.MemberID, now time.Time) bool {
	return now.Sub(g.came[from]) > complaintLife
}

// makeRoom ends the oldest shuns that rest on complaints, until fewer than limit remain. An honest
// member complains only about its current leader, whose fault matters more than an earlier leader's.
func (g *grievances) makeRoom(limit int, now time.Time) {
	var active []*shunning
	for _, s := range g.shunned {
		if now.Before(s.until) && s.reason != ReasonEquivocated {
			active = append(active, s)
		}
	}
	slices.SortFunc(active, func(a, b *shunning) int { return a.last().Compare(b.last()) })
	for ; len(active) >= limit; active = active[1:] {
		active[0].until = now
	}
}

func (s *shunning) last() time.Time { return s.begun[len(s.begun)-1] }

// settle drops the complaints about a member once they have had their effect.
func (g *grievances) settle(m ledger.MemberID) {
	maps.DeleteFunc(g.heard, func(_ ledger.MemberID, x Complaint) bool { return x.Leader == m })
}

func (g *grievances) shun(m ledger.MemberID, why Reason, now time.Time) {
	s := g.shunned[m]
	if s == nil {
		s = &shunning{}
		g.shunned[m] = s
	}
	s.begun = slices.DeleteFunc(s.begun, func(t time.Time) bool { return now.Sub(t) > shunMemory })
	s.reason, s.until = why, now.Add(shunFor<<min(len(s.begun), maxDoublings))
	s.begun = append(s.begun, now)
	g.settle(m)
}

// shuns reports whether what m sends over raft is refused now.
func (c *Consensus) shuns(m ledger.MemberID) bool {
	c.grieve.mu.Lock()
	defer c.grieve.mu.Unlock()
	return c.grieve.isShunned(m, time.Now())
}

// shunsOnComplaints reports whether m is shunned without a proof against it.
func (g *grievances) shunsOnComplaints(m ledger.MemberID, now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.shunned[m]
	return s != nil && now.Before(s.until) && s.reason != ReasonEquivocated
}

// Shunned is a member whose raft streams and votes this node refuses.
type Shunned struct {
	Member ledger.MemberID
	Reason Reason
	Until  time.Time
	Times  int // within a day, this one included
}

// HeardComplaint is a complaint that stands, and its author.
type HeardComplaint struct {
	From ledger.MemberID
	Complaint
}

// alarms lists both for people, in a stable order.
func (g *grievances) alarms(now time.Time) (xs []HeardComplaint, ss []Shunned) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for m, x := range g.heard {
		if !g.expired(m, now) {
			xs = append(xs, HeardComplaint{m, x})
		}
	}
	for m, s := range g.shunned {
		if now.Before(s.until) {
			ss = append(ss, Shunned{m, s.reason, s.until, len(s.begun)})
		}
	}
	slices.SortFunc(xs, func(a, b HeardComplaint) int { return slices.Compare(a.From[:], b.From[:]) })
	slices.SortFunc(ss, func(a, b Shunned) int { return slices.Compare(a.Member[:], b.Member[:]) })
	return xs, ss
}
