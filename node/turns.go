package node

import (
	"maps"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/failedsets"
	"github.com/coffer-network/coffer/tss"
)

// The cost of a committee is the sum of what is held against it and its members. A member
// starts the turn of the cheapest committee (spec: signing §3).
const (
	// costFailure is one failed session. Its culprits share it, so it is divisible by 1 to 10.
	costFailure = 2520
	// costAvoided puts a committee with late ECDSA failures behind the others until they fail too.
	// It is finite, because they may all hold a member that is connected and never signs.
	costAvoided = 3 * costFailure
	// costConvicted outweighs all failures of an attempt, and costUnavailable ten convictions:
	// a convicted member may still sign, while one that is down or refuses cannot.
	costConvicted   = 1 << 32
	costUnavailable = 1 << 40
)

const (
	// callsAtOnce is how many running sessions one member may have called this node to. An
	// honest member's Joins also pass on the calls of a faulty one. With two, each of another
	// committee, those cannot keep out its call to the honest committee at 3 of 4.
	callsAtOnce = 2
	// maxCallsAtOnce applies instead when the committee is cheaper than those of the running
	// sessions. At 7 of 10, calls that were passed on would otherwise keep out the better ones.
	maxCallsAtOnce = 2 * callsAtOnce
	// deadlineWeight is how many failures a session counts for that was kept alive until its
	// deadline: it took 30 s, and one that a party abandons takes 3 s.
	deadlineWeight = 10
	// spoiltCalls is how many sessions a suspected member may call and spoil before its calls
	// are ignored. A single one is no sign of malice: it may have waited in vain and left.
	spoiltCalls = 2
	// exploreEvery makes every third turn that a member starts disregard its suspicions, which a
	// faulty member can steer by withholding a message from one honest party only.
	exploreEvery = 3
)

// turns decides which sessions this member joins for one task. It does no I/O.
//
// Progress rests on one rule: a call counts only if its sender is in the committee of the turn.
// Faulty members therefore cannot use up or disturb the turns of an honest committee, and the
// task is signed as soon as one honest member starts such a turn and the others answer.
type turns struct {
	self    ledger.MemberID
	attempt ledger.Attempt
	sets    []signerSet // turn k belongs to sets[k % len(sets)]

	unavailable map[ledger.MemberID]bool  // down, or refuses this attempt
	convicted   map[ledger.MemberID]bool  // by the ledger, or by proof in a session of this task
	suspicion   map[ledger.MemberID]int64 // its shares of costFailure
	spoilt      map[ledger.MemberID]int   // sessions that it called and was blamed for

	joined  map[uint64]bool
	highest uint64                     // of the joined turns
	running map[uint64]ledger.MemberID // by turn: who called it, or self
	awaited map[uint64]ledger.MemberID // those of running that the next own turn waits for; nil: none is due
	failed  int                        // turns that this member started and that failed
	overdue bool                       // this member has waited long enough for others to sign
}

// signerSet is one committee of an attempt.
type signerSet struct {
	members  []ledger.MemberID
	failures int64
	standing failedsets.Standing // by late ECDSA failures, also of earlier tasks
}

func newTurns(self ledger.MemberID, a ledger.Attempt) *turns {
	t := &turns{
		self: self, attempt: a, unavailable: map[ledger.MemberID]bool{}, convicted: map[ledger.MemberID]bool{},
		suspicion: map[ledger.MemberID]int64{}, spoilt: map[ledger.MemberID]int{},
		joined: map[uint64]bool{}, running: map[uint64]ledger.MemberID{},
	}
	a.NextTurn(0, func(members []ledger.MemberID) bool {
		t.sets = append(t.sets, signerSet{members: members})
		return false
	})
	return t
}

func (t *turns) set(turn uint64) *signerSet { return &t.sets[turn%uint64(len(t.sets))] }

// against is all that this member holds against m.
func (t *turns) against(m ledger.MemberID) int64 {
	if m == t.self {
		return 0
	}
	cost := t.suspicion[m]
	if t.convicted[m] {
		cost += costConvicted
	}
	if t.unavailable[m] {
		cost += costUnavailable
	}
	return cost
}

// eligible reports whether this member would sign with a committee at all, in a turn of its own
// or when it is called.
func (t *turns) eligible(s *signerSet) bool {
	return hasMember(s.members, t.self) && s.standing != failedsets.Refused
}

// cost ranks the committees for the next turn that this member starts.
func (t *turns) cost(s *signerSet) int64 {
	cost := s.failures * costFailure
	if s.standing == failedsets.Avoided {
		cost += costAvoided
	}
	for _, m := range s.members {
		cost += t.against(m)
		if t.failed%exploreEvery == exploreEvery-1 {
			cost -= t.suspicion[m]
		}
	}
	return cost
}

// choose returns the next turn of the cheapest committee, the nearest among equals. It returns
// false when this member has no turn left to start.
func (t *turns) choose() (turn uint64, ok bool) {
	if t.failed >= ledger.TurnLimit {
		return 0, false
	}
	var least int64
	seen := map[*signerSet]bool{}
	last := t.attempt.LastTurn()
	// Turns go upwards, because members of release aa717f2 answer no call to a lower one. They
	// begin again at zero after the last, to which a faulty member can call at any time.
	for i := range last + 1 {
		next := (t.highest + i) % (last + 1)
		s := t.set(next)
		if t.joined[next] || seen[s] {
			continue
		}
		if seen[s] = true; !t.eligible(s) {
			continue
		}
		if cost := t.cost(s); !ok || cost < least {
			turn, least, ok = next, cost, true
		}
	}
	return turn, ok
}

// standsBy reports whether the first committee with nobody suspected does without this member.
// Fewer than m members are faulty, so the first honest member of the roster never stands by.
func (t *turns) standsBy() bool {
	suspects := slices.DeleteFunc(slices.Clone(t.attempt.Roster), func(m ledger.MemberID) bool { return t.against(m) == 0 })
	if len(t.attempt.Roster)-len(suspects) <= t.attempt.M {
		return false
	}
	for _, s := range t.sets {
		if !slices.ContainsFunc(suspects, func(m ledger.MemberID) bool { return hasMember(s.members, m) }) {
			return !hasMember(s.members, t.self)
		}
	}
	return false
}

// due reports whether this member should start a turn now. It first waits for the sessions that
// are running, which may well succeed, but not for later ones, or calls could delay it for ever.
func (t *turns) due() bool {
	if !t.overdue && t.standsBy() || slices.Contains(slices.Collect(maps.Values(t.running)), t.self) {
		t.awaited = nil
		return false
	}
	if t.awaited == nil {
		t.awaited = maps.Clone(t.running)
	}
	return len(t.awaited) == 0
}

// answers reports whether this member joins the turn that it is called to.
func (t *turns) answers(c call) bool {
	s := t.set(c.turn)
	if t.joined[c.turn] || !t.eligible(s) || t.ignores(c.from) {
		return false
	}
	held, asCheap := 0, 0
	for turn, caller := range t.running {
		if caller != c.from {
			continue
		}
		if t.set(turn) == s {
			return false
		}
		if held++; t.cost(t.set(turn)) <= t.cost(s) {
			asCheap++
		}
	}
	return asCheap < callsAtOnce && held < maxCallsAtOnce
}

// ignores reports whether the calls of m are ignored. Suspicion can fall on honest members, so
// only the worst n−m are ever ignored: those who remain can always form a committee.
func (t *turns) ignores(m ledger.MemberID) bool {
	if !t.convicted[m] && t.spoilt[m] < spoiltCalls {
		return false
	}
	better := 0
	for _, other := range t.attempt.Roster {
		if t.against(other) < t.against(m) {
			better++
		}
	}
	return better >= t.attempt.M
}

// begin records that this member joins a turn.
func (t *turns) begin(c call) {
	t.running[c.turn] = c.from
	t.joined[c.turn], t.highest = true, max(t.highest, c.turn)
	if c.from == t.self {
		t.awaited = nil
	}
}

// end records that the session of a turn is over.
func (t *turns) end(turn uint64) {
	delete(t.running, turn)
	delete(t.awaited, turn)
}

// postpone makes a turn available again whose session could not begin.
func (t *turns) postpone(turn uint64) { delete(t.joined, turn) }

// fail records a failed session. blame is nil if the failure names nobody.
func (t *turns) fail(c call, blame *tss.Blame) {
	t.set(c.turn).failures++
	if c.from == t.self {
		t.failed++
	}
	if blame == nil {
		return
	}
	cost := int64(costFailure)
	if blame.Reason == tss.Deadline {
		cost *= deadlineWeight
	}
	// An honest member may decline another member's call, so there only the caller must show up.
	declined := blame.Reason == tss.NotJoined && c.from != t.self
	for _, p := range blame.Culprits {
		m := ledger.MemberID(p)
		if m == t.self || declined && m != c.from {
			continue
		}
		t.suspicion[m] += cost / int64(len(blame.Culprits))
		if blame.Proven {
			t.convicted[m] = true
		}
		if m == c.from {
			t.spoilt[m]++
		}
	}
}
