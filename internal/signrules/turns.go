package signrules

import (
	"maps"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss"
)

// StandbyLimit is how long a member waits for a committee that excludes it. It is the longest that a session of a
// first attempt takes, 4 × 30 s. Without a limit, members of release aa717f2 can all wait for each other.
const StandbyLimit = 2 * time.Minute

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
	// CallsAtOnce is how many running sessions one member may have called this node to. An
	// honest member's Joins also pass on the calls of a faulty one. With two, each of another
	// committee, those cannot keep out its call to the honest committee at 3 of 4.
	CallsAtOnce = 2
	// maxCallsAtOnce applies instead when the committee is cheaper than those of the running
	// sessions. At 7 of 10, calls that were passed on would otherwise keep out the better ones.
	maxCallsAtOnce = 2 * CallsAtOnce
	// deadlineWeight is how many failures a session counts for that was kept alive until its
	// deadline: it took 30 s, and one that a party abandons takes 3 s.
	deadlineWeight = 10
	// patience is the age of a task until which a member also waits for committees that it suspects more than
	// the one it would choose. Without it, members that blame each other under load would compute every signature twice.
	patience = 30 * time.Second
	// SpoiltCalls is how many sessions a suspected member may call and spoil before its calls
	// are ignored. A single one is no sign of malice: it may have waited in vain and left.
	SpoiltCalls = 2
	// exploreEvery makes every third turn that a member starts disregard its suspicions, which a
	// faulty member can steer by withholding a message from one honest party only.
	exploreEvery = 3
	// turnSpacing separates the members' starts of a further ECDSA turn. It exceeds the time that a call takes between
	// continents, so that the later members join the first one's session instead of starting their own.
	turnSpacing = 500 * time.Millisecond
)

// Call is a member's request to join a turn.
type Call struct {
	From ledger.MemberID
	Turn uint64
}

// Valid reports whether the call concerns member self. The turn must be in the attempt's range, and
// its committee must contain both the sender and self.
func (c Call) Valid(self ledger.MemberID, a ledger.Attempt) bool {
	if c.From == self || c.Turn > a.LastTurn() {
		return false
	}
	committee := a.Committee(c.Turn)
	return slices.Contains(committee, c.From) && slices.Contains(committee, self)
}

// Standing describes how a member treats a committee after its ECDSA sessions have failed in a late round.
type Standing string

// The standings of a committee, from best to worst.
const (
	Trusted Standing = "trusted"
	Avoided Standing = "avoided" // ranked behind the trusted committees (costAvoided)
	Refused Standing = "refused"
)

// Turns decides which sessions this member joins for one task. It does no I/O.
//
// Progress rests on one rule: a call counts only if its sender is in the committee of the turn.
// Faulty members therefore cannot use up or disturb the turns of an honest committee, and the
// task is signed as soon as one honest member starts such a turn and the others answer.
type Turns struct {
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
	awaited map[uint64]ledger.MemberID // the running sessions that this member's next turn awaits; nil if none is due
	failed  int                        // turns that this member started and that failed
	elapsed time.Duration              // since this member began the task

	startsAt time.Duration // the elapsed time at which its next turn may start; 0 if none is due
	yielded  bool          // its next turn has already given way to the turns of other members
}

// signerSet is one committee of an attempt.
type signerSet struct {
	members  []ledger.MemberID
	failures int64
	standing Standing // by late ECDSA failures, also of earlier tasks
}

// NewTurns returns the turns of member self for one task of an attempt.
func NewTurns(self ledger.MemberID, a ledger.Attempt) *Turns {
	t := &Turns{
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

// Suspects is what a member has learned about the others from failed sessions.
type Suspects struct {
	convicted map[ledger.MemberID]bool
	suspicion map[ledger.MemberID]int64
}

// Suspects returns a copy of what this member has learned, for the task's next attempt.
func (t *Turns) Suspects() Suspects {
	return Suspects{maps.Clone(t.convicted), maps.Clone(t.suspicion)}
}

// Inherit adopts what this member learned in an earlier attempt. Call it before the first Step.
// Suspicion is halved, so that new failures soon outweigh those of a member that has recovered.
func (t *Turns) Inherit(s Suspects) {
	maps.Copy(t.convicted, s.convicted)
	for m, cost := range s.suspicion {
		t.suspicion[m] = cost / 2
	}
}

func (t *Turns) set(turn uint64) *signerSet { return &t.sets[turn%uint64(len(t.sets))] }

// Committee returns the signers of a turn.
func (t *Turns) Committee(turn uint64) []ledger.MemberID { return t.set(turn).members }

// Running returns the number of sessions that this member has joined and that have not ended.
func (t *Turns) Running() int { return len(t.running) }

// Failed returns the number of failed turns that this member started.
func (t *Turns) Failed() int { return t.failed }

// Assess updates what this member knows of the roster: who is reachable, whom the ledger has
// convicted, and who has attested a refusal to sign this attempt of the batch.
func (t *Turns) Assess(v *ledger.State, batch uint64, alive func(ledger.MemberID) bool) {
	for _, m := range t.attempt.Roster {
		t.unavailable[m] = !alive(m)
		if v.LastUntil(m) != 0 {
			t.convicted[m] = true
		}
	}
	if b, ok := v.Batches.Get(batch); ok && len(b.Attempts) > 0 && b.Newest().K == t.attempt.K {
		for _, r := range b.Newest().Refused {
			t.unavailable[r.Member] = true
		}
	}
}

// Rank updates the standing of every committee. Without it, all are trusted.
func (t *Turns) Rank(standing func(committee []ledger.MemberID) Standing) {
	for i := range t.sets {
		t.sets[i].standing = standing(t.sets[i].members)
	}
}

// Elapsed sets how long this member has been working on the task.
func (t *Turns) Elapsed(d time.Duration) { t.elapsed = d }

// Step calls join for each of the calls that this member answers, and then for a turn of its own if
// one is due and the member is not pausing. The caller must report the end of each joined session
// to End. Step reports exhausted if an own turn is due but none remains. It returns join's first error.
func (t *Turns) Step(calls []Call, paused bool, join func(Call) error) (exhausted bool, err error) {
	for _, c := range calls {
		if !t.answers(c) {
			continue
		}
		if err := join(c); err != nil {
			return false, err
		}
		t.begin(c)
	}
	if paused || !t.due() {
		return false, nil
	}
	turn, ok := t.choose()
	if !ok {
		return true, nil
	}
	if turn > 0 && t.givesWay() {
		return false, nil
	}
	own := Call{t.self, turn}
	if err := join(own); err != nil {
		return false, err
	}
	t.begin(own)
	return false, nil
}

// against returns the cost that member m adds to a committee.
func (t *Turns) against(m ledger.MemberID) int64 {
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
func (t *Turns) eligible(s *signerSet) bool {
	return slices.Contains(s.members, t.self) && s.standing != Refused
}

// cost ranks the committees for the next turn that this member starts.
func (t *Turns) cost(s *signerSet) int64 {
	cost := s.failures * costFailure
	if s.standing == Avoided {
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
func (t *Turns) choose() (turn uint64, ok bool) {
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
func (t *Turns) standsBy() bool {
	suspects := slices.DeleteFunc(slices.Clone(t.attempt.Roster), func(m ledger.MemberID) bool { return t.against(m) == 0 })
	if len(t.attempt.Roster)-len(suspects) <= t.attempt.M {
		return false
	}
	for _, s := range t.sets {
		if !slices.ContainsFunc(suspects, func(m ledger.MemberID) bool { return slices.Contains(s.members, m) }) {
			return !slices.Contains(s.members, t.self)
		}
	}
	return false
}

// due reports whether this member should start a turn now. It first waits for the sessions that
// are running, which may well succeed, but not for later ones, or calls could delay it for ever.
// Its wait for a more suspect committee ends with its patience.
func (t *Turns) due() bool {
	if t.elapsed <= StandbyLimit && t.standsBy() || slices.Contains(slices.Collect(maps.Values(t.running)), t.self) {
		t.awaited, t.startsAt = nil, 0
		return false
	}
	if t.awaited == nil {
		t.awaited = maps.Clone(t.running)
	}
	if len(t.awaited) == 0 || t.elapsed < patience {
		return len(t.awaited) == 0
	}
	own, ok := t.choose()
	for turn := range t.awaited {
		if !ok || t.suspicionOf(turn) <= t.suspicionOf(own) {
			return false
		}
	}
	return true
}

// givesWay reports whether a turn that is due waits for the members before this one in the roster. After a timeout,
// the parties blame different peers, and would each start an expensive session with another committee. The member
// waits only once for the sessions that it has joined meanwhile, or calls could delay it for ever.
func (t *Turns) givesWay() bool {
	if t.yielded || !NeedsECDSA(t.attempt) {
		return false
	}
	if t.startsAt == 0 {
		t.startsAt = t.elapsed
		for _, m := range t.attempt.Roster {
			if m == t.self {
				break
			}
			if !t.unavailable[m] {
				t.startsAt += turnSpacing
			}
		}
	}
	if t.elapsed < t.startsAt {
		return true
	}
	t.yielded, t.awaited = true, maps.Clone(t.running)
	return !t.due()
}

// suspicionOf returns the suspicion against the members of a turn.
func (t *Turns) suspicionOf(turn uint64) (sum int64) {
	for _, m := range t.Committee(turn) {
		sum += t.suspicion[m]
	}
	return sum
}

// answers reports whether this member joins the turn that it is called to.
func (t *Turns) answers(c Call) bool {
	s := t.set(c.Turn)
	if t.joined[c.Turn] || !t.eligible(s) || t.ignores(c.From) {
		return false
	}
	held, asCheap := 0, 0
	for turn, caller := range t.running {
		if caller != c.From {
			continue
		}
		if t.set(turn) == s {
			return false
		}
		if held++; t.cost(t.set(turn)) <= t.cost(s) {
			asCheap++
		}
	}
	return asCheap < CallsAtOnce && held < maxCallsAtOnce
}

// ignores reports whether the calls of m are ignored. Suspicion can fall on honest members, so
// only the worst n−m are ever ignored: those who remain can always form a committee.
func (t *Turns) ignores(m ledger.MemberID) bool {
	if !t.convicted[m] && t.spoilt[m] < SpoiltCalls {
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
func (t *Turns) begin(c Call) {
	t.running[c.Turn] = c.From
	t.joined[c.Turn], t.highest = true, max(t.highest, c.Turn)
	if c.From == t.self {
		t.awaited, t.startsAt, t.yielded = nil, 0, false
	}
}

// End records that the session of a turn is over.
func (t *Turns) End(turn uint64) {
	delete(t.running, turn)
	delete(t.awaited, turn)
}

// Postpone makes a turn available again whose session could not begin.
func (t *Turns) Postpone(turn uint64) { delete(t.joined, turn) }

// Fail records a failed session. blame is nil if the failure names nobody.
func (t *Turns) Fail(c Call, blame *tss.Blame) {
	t.set(c.Turn).failures++
	if c.From == t.self {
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
	declined := blame.Reason == tss.NotJoined && c.From != t.self
	for _, p := range blame.Culprits {
		m := ledger.MemberID(p)
		if m == t.self || declined && m != c.From {
			continue
		}
		t.suspicion[m] += cost / int64(len(blame.Culprits))
		if blame.Proven {
			t.convicted[m] = true
		}
		if m == c.From {
			t.spoilt[m]++
		}
	}
}
