package consensus

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// possibleTerm reports whether a cluster can have reached the term: it does not exceed the
// Unix time in nanoseconds. No term can then wrap around before the year 2554, and there is
// always room for another election.
//
// A bound on the leap from the node's own term would not do. A member could raise two nodes in
// small steps until they refuse each other, and a node that was away could not catch up. A
// term that one node accepts under this bound is acceptable to all as soon as their clocks
// show the same time.
func possibleTerm(term uint64) bool { return term <= uint64(max(time.Now().UnixNano(), 0)) }

// Every new term interrupts the cluster for an election, so each peer may impose only so many
// on this node. An honest peer spends one when it stands for election or returns with a higher
// term, and gets it back when the cluster makes progress under its leadership.
const (
	termBurst = 10
	termEvery = time.Minute
)

// These times are counted in election timeouts.
const (
	// A node without a working leader takes a further term from each peer this often. An attack exhausts
	// the budgets of honest peers too, and their elections must not wait for minutes.
	spareElections = 10

	// A follower gives up a leader under which nothing was confirmed for idleElections, if enough
	// other members have been asking for pre-votes for askElections. An idle cluster confirms a height
	// every five seconds. A member without a leader asks at least once in two timeouts, and one that
	// has just restarted only until the leader reaches it.
	idleElections = 10
	askElections  = 3
)

var (
	errTermBudget = errors.New("the member has caused too many elections")
	errTermOver   = errors.New("this node follows no leader in that term")
)

// terms decides whose terms and claims to leadership raft gets to see. Raft itself follows any peer that
// names a term that is not lower than its own, elected or not.
type terms struct {
	c *Consensus

	mu       sync.Mutex
	peers    map[ledger.MemberID]*peerTerms
	progress time.Time // when a height was last confirmed

	// The last claim that was accepted.
	term     uint64
	leader   ledger.MemberID
	over     bool // a second member claimed it, or its leader was given up
	refunded bool // the leader got back what the term cost
}

// How a peer names a term.
const (
	inRequest = iota
	inResponse
)

type peerTerms struct {
	full   time.Time    // when the whole burst is available again
	paid   [2]uint64    // the last term paid for; its further messages are free
	spare  [2]time.Time // the earliest time at which it may have a spare term
	barred time.Time    // until when it imposes no term, after it was given up
	asked  time.Time    // when it last asked for a pre-vote

	askingSince time.Time // without a pause of askElections

	claimed time.Time // when it last claimed to lead
	active  time.Time // when its claims began, or when a height was last confirmed under it
}

func (t *terms) of(peer ledger.MemberID) *peerTerms {
	if t.peers[peer] == nil {
		t.peers[peer] = &peerTerms{}
	}
	return t.peers[peer]
}

func (t *terms) elections(n time.Duration) time.Duration { return n * t.c.cfg.Settings.ElectionTimeout }

// working reports whether this node has a leader, and a height was confirmed lately.
func (t *terms) working() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.led()
}

func (t *terms) led() bool {
	_, ok := t.c.Leader()
	return ok && time.Since(t.progress) <= t.elections(idleElections)
}

// charge takes one term from the peer's budget.
func (t *terms) charge(peer ledger.MemberID, term uint64, how int) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.pay(t.of(peer), term, how)
}

func (t *terms) pay(p *peerTerms, term uint64, how int) error {
	now := time.Now()
	switch {
	case now.Before(p.barred):
		return fmt.Errorf("term %d: %w", term, errTermBudget)
	case p.paid[how] == term:
	case p.full.Before(now):
		p.full = now.Add(termEvery)
	case p.full.Sub(now) <= (termBurst-1)*termEvery:
		p.full = p.full.Add(termEvery)
	case !t.led() && !now.Before(p.spare[how]):
		p.spare[how] = now.Add(t.elections(spareElections))
	default:
		return fmt.Errorf("term %d: %w", term, errTermBudget)
	}
	p.paid[how] = term
	return nil
}

// preVote notes that the peer has no leader, and refuses it if its vote would be refused.
// It would otherwise raise its term for an election that it cannot win.
func (t *terms) preVote(peer ledger.MemberID, term uint64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.of(peer)
	now := time.Now()
	if now.Sub(p.asked) > t.elections(askElections) {
		p.askingSince = now
	}
	p.asked = now
	trial := *p
	return t.pay(&trial, term, inRequest)
}

// claim accepts the peer as the leader of a term that is not lower than raft's.
//
// At most one of two members that claim a term was elected, and a follower cannot tell which.
// It follows neither, so that the next election settles the matter.
//
// A member that was not elected could otherwise hold a single follower forever: the others
// would lack its vote, and its complaint alone shuns nobody. So the follower gives up an idle
// leader when enough members show that they do not hear it.
func (t *terms) claim(peer ledger.MemberID, term uint64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if term == t.term && t.over {
		return errTermOver
	}
	if term != t.term || peer != t.leader { // lower, if the fence refused the request of the last claim
		if err := t.pay(t.of(peer), term, inRequest); err != nil {
			return err
		}
		t.term, t.leader, t.over, t.refunded = term, peer, term == t.term, false
	}
	// A new term does not restart the wait. Only a silence in which others can be elected does.
	leader := t.of(peer)
	if now.Sub(leader.claimed) > t.elections(askElections) {
		leader.active = now
	}
	leader.claimed = now
	if now.Sub(leader.active) > t.elections(idleElections) {
		epoch, leaderless := t.c.now().Epoch, 0
		for _, m := range epoch.Members {
			if m.ID != peer && t.leaderless(m.ID, now) {
				leaderless++
			}
		}
		if t.over = leaderless >= enough(epoch); t.over {
			leader.barred = now.Add(termEvery)
		}
	}
	if t.over {
		return errTermOver
	}
	return nil
}

// leaderless reports whether the member has been asking for pre-votes. One that is shunned because of
// complaints cannot ask this node, and may be honest, so it counts as asking. There are never enough
// of these to give up a leader without another member.
func (t *terms) leaderless(m ledger.MemberID, now time.Time) bool {
	p := t.of(m)
	return t.c.grieve.shunsOnComplaints(m, now) ||
		now.Sub(p.asked) <= t.elections(askElections) && p.asked.Sub(p.askingSince) >= t.elections(askElections)
}

// follows reports whether the peer's claim to the term is still valid.
func (t *terms) follows(peer ledger.MemberID, term uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.term == term && t.leader == peer && !t.over
}

// progressed notes that a higher height was confirmed.
func (t *terms) progressed() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.progress = time.Now()
	if t.term == 0 || t.term != t.c.raft.CurrentTerm() || t.over {
		return
	}
	p := t.of(t.leader)
	p.active = t.progress
	if !t.refunded {
		p.full, t.refunded = p.full.Add(-termEvery), true
	}
}
