package ledger

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Vote is a member's word about a proposal. The first one brings the proposal
// itself; it is a yes.
type Vote struct {
	Hash     Hash      `cbor:"1,keyasint"`
	Yes      bool      `cbor:"2,keyasint"`
	Proposal *Proposal `cbor:"3,keyasint,omitempty"`
}

// Ballot is a proposal on its way.
//
//	open ──quorum──► waiting ──Due──► over (done, or refused at that moment)
//	  │ └─quorum, twice needed─► open again, votes empty, First set
//	  └─ProposalSeconds, or nobody for it──► over (expired, withdrawn)
//
// What falls in steps waits again after each, until nothing is Left. From RevocableVotes on, Q no votes
// cancel a ballot in any of these states.
type Ballot struct {
	Proposal Proposal   `cbor:"1,keyasint"`
	By       MemberID   `cbor:"2,keyasint"` // who brought it
	Opened   uint64     `cbor:"3,keyasint"` // ledger time, ms
	Yes      []MemberID `cbor:"4,keyasint"` // sorted
	No       []MemberID `cbor:"5,keyasint"` // sorted
	First    uint64     `cbor:"6,keyasint"` // when the first of two quorums was reached; 0: not yet, or one suffices
	Passed   uint64     `cbor:"7,keyasint"` // when it counted; 0: open
	Delay    uint64     `cbor:"8,keyasint"` // ms it had to wait from then on
	Due      uint64     `cbor:"9,keyasint"` // ledger time when it takes effect, or its next step does
	Left     []Change   `cbor:"10,keyasint"`
	Stepping bool       `cbor:"11,keyasint"` // at least one step was made

	Objections []Objection `cbor:"12,keyasint,omitempty"` // of depositors (veto.go)
	Deposits   fixed.Int   `cbor:"13,keyasint,omitzero"`  // the depositors' total when it was opened, USD · 10⁸; from protocol version 4 on

	// PassedHeight orders the ballots that passed at the same ledger time, from protocol version 5 on.
	PassedHeight uint64 `cbor:"14,keyasint,omitempty"`

	// Late has the times of the yes votes that came after Opened, oldest first, from protocol version 6 on.
	Late []LateVote `cbor:"15,keyasint,omitempty"`
}

// Decided is a proposal that is over.
type Decided struct {
	Proposal Proposal `cbor:"1,keyasint"`
	By       MemberID `cbor:"2,keyasint"`
	Millis   uint64   `cbor:"3,keyasint"` // ledger time
	How      string   `cbor:"4,keyasint"` // one of the constants below
	Code     Code     `cbor:"5,keyasint"` // of refused: why
}

// How a proposal ended.
const (
	DecidedDone      = "done"
	DecidedRefused   = "refused" // it had become impossible when its time came
	DecidedExpired   = "expired"
	DecidedWithdrawn = "withdrawn" // nobody was for it any more
	DecidedVetoed    = "vetoed"    // by depositors

	DecidedCancelled  = "cancelled"  // by Q no votes
	DecidedSuperseded = "superseded" // a later proposal has set all that it had left to change
)

// Limits of votes. A member's share is small, so that none can use up what all
// have; ten members make forty, the rest is for what waits or falls in steps.
const (
	maxOpenByMember = 4
	maxBallots      = 64
	maxDecided      = 32
)

// vote counts a member's word: NOT_ALLOWED from who is no member, about what is
// not open, or before RevocableVotes against what already counted; TIMELOCK for a second quorum
// before its time; LIMIT; or why the proposal is not possible.
func (x *execution) vote(m MemberID, v Vote) Code {
	s := x.s
	if v.Proposal != nil && (v.Proposal.Add != nil || v.Proposal.Kind == ProposeWaive) && s.Version < 2 {
		return Malformed // as to 6dae4d2, which does not read it
	}
	if v.Proposal != nil && v.Proposal.Settle != nil && !s.Has(core.SettleVote) {
		return Malformed // Earlier releases cannot decode it.
	}
	if p := v.Proposal; p != nil && (len(p.Grants) > 0 && !s.Has(core.TreasuryVote) || p.Add != nil && p.Add.Pool != nil && p.Add.Pool.HasFloors() && !s.Has(core.CapFloors)) {
		return Malformed // Earlier releases cannot decode it.
	}
	if p := v.Proposal; p != nil && p.Add != nil && p.Add.OfNetworks() && !s.Has(core.EVMNetworks) {
		return Malformed // Earlier releases cannot decode it.
	}
	if p := v.Proposal; p != nil && p.Act != nil && p.Act.Account != "" && !s.Has(core.SinglePayment) {
		return Malformed // Earlier releases cannot decode it.
	}
	if !s.Epoch().Has(m) {
		return NotAllowed
	}
	key := v.Hash.String()
	b, open := s.Ballots.get(key)
	if v.Proposal != nil && (v.Proposal.Hash() != v.Hash || !v.Proposal.WellFormed() || !open && !v.Yes) {
		return Malformed
	}
	if v.Proposal != nil && v.Proposal.Flag == FlagWithdrawOff && s.Version < 3 {
		return Malformed // as to aa717f2, which does not know this flag
	}
	if v.Proposal != nil && (v.Proposal.Kind == ProposeRekey || v.Proposal.Kind == ProposeAbandon) && !s.Has(core.Rekey) {
		return Malformed // Earlier releases do not know these kinds.
	}
	if v.Proposal != nil && v.Proposal.RecordsPayout() && !s.Has(core.SinglePayment) {
		return Malformed // Earlier releases require a batch.
	}
	if v.Proposal != nil && v.Yes && s.Has(core.MergedVotes) {
		if same, ok := s.BallotFor(*v.Proposal); ok {
			key, b, open = same.Proposal.Hash().String(), same, true
			if b.Proposal.Kind == ProposeStop && !slices.Contains(b.Yes, m) {
				b.No = nil // This may be a new emergency, so those who rejected the first alarm are asked again.
			}
		}
	}
	if !open {
		if v.Proposal == nil {
			return NotAllowed
		}
		if code := s.mayPropose(m); code != OK {
			return code
		}
		if code := s.possible(*v.Proposal); code != OK {
			return code
		}
		b = Ballot{Proposal: *v.Proposal, By: m, Opened: s.Millis, Left: v.Proposal.Changes}
		if s.Has(core.VetoBaseline) {
			b.Deposits = s.depositorsTotal(new(fixed.Calc))
		}
		x.emit(Event{Name: "proposal", Note: key})
	}
	switch {
	case b.Passed != 0 && !v.Yes && !s.Has(core.RevocableVotes):
		return NotAllowed // it counted: whoever regrets it proposes the contrary
	case v.Yes && s.betweenVotes(b):
		return Timelock
	case v.Yes:
		b.Yes, b.No = core.WithMember(b.Yes, m), without(b.No, m)
	default:
		b.Yes, b.No = without(b.Yes, m), core.WithMember(b.No, m)
	}
	s.noteVoteTime(&b, m)
	s.Ballots.put(key, b)
	if len(b.Yes) == 0 && b.First == 0 && b.Passed == 0 {
		x.decide(key, DecidedWithdrawn, OK)
		return OK
	}
	x.count(key)
	return OK
}

// betweenVotes reports whether a ballot has passed its first vote, and the second is not open yet.
func (s *State) betweenVotes(b Ballot) bool {
	return b.First != 0 && s.Millis < b.First+s.Params.SocialiseSeconds*1000
}

// mayPropose bounds what is open at once.
func (s *State) mayPropose(m MemberID) Code {
	if s.openBy(m) >= maxOpenByMember || s.Ballots.len() >= maxBallots {
		return Limit
	}
	return OK
}

// openBy counts a member's proposals that have not passed.
func (s *State) openBy(m MemberID) (open int) {
	for _, b := range s.Ballots.All() {
		if b.By == m && b.Passed == 0 {
			open++
		}
	}
	return open
}

// count tests a ballot against its quorum: at each vote and at each flip. Only
// members of the epoch in force count, whoever voted before them.
func (x *execution) count(key string) {
	s := x.s
	b, t := s.Ballots.at(key), s.Terms(s.Ballots.at(key).Proposal)
	yes, no := s.CountedVotes(b)
	if no >= s.Epoch().Q() && s.Has(core.RevocableVotes) {
		x.decide(key, DecidedCancelled, OK)
		return
	}
	if b.Passed != 0 || yes < t.Quorum {
		return
	}
	if t.Twice && b.First == 0 {
		b.First, b.Yes, b.No, b.Late = s.Millis, nil, nil, nil
		s.Ballots.put(key, b)
		x.emit(Event{Name: "proposal-first", Note: key})
		return
	}
	b.Passed, b.Delay, b.Due = s.Millis, t.DelayMillis, s.Millis+t.DelayMillis
	if s.Has(core.RevocableVotes) {
		b.PassedHeight = s.Height
	}
	s.Ballots.put(key, b)
	x.emit(Event{Name: "proposal-passed", Note: key})
	if t.DelayMillis == 0 {
		x.effect(key)
	}
}

// CountedVotes returns the votes for and against a ballot that count now.
func (s *State) CountedVotes(b Ballot) (yes, no int) {
	counted := func(voters []MemberID) (n int) {
		for _, m := range voters {
			if s.mayDecide(m, b.Proposal) {
				n++
			}
		}
		return n
	}
	return counted(b.Yes), counted(b.No)
}

// mayDecide says whose yes counts: a member's of the epoch in force that is not
// in quarantine; about an eviction a member's in quarantine too, and never the
// target's (spec: committee §3.4, §9).
func (s *State) mayDecide(m MemberID, p Proposal) bool {
	if !s.Epoch().Has(m) {
		return false
	}
	if p.Kind == ProposeEvict {
		return m != p.Seats.Out
	}
	return !s.Quarantined(m)
}

// countBallots tests all that are open anew: an epoch has flipped, and with it
// who counts and how many are needed.
func (x *execution) countBallots() {
	for _, key := range x.s.Ballots.keys() {
		x.count(key)
	}
}

// dueBallots ends what has expired and carries out what is due, oldest first.
func (x *execution) dueBallots() {
	s := x.s
	type due struct {
		at, passed uint64
		key        string
	}
	var list []due
	for _, key := range s.Ballots.keys() {
		switch b := s.Ballots.at(key); {
		case b.Passed != 0 && b.Due <= s.Millis:
			list = append(list, due{b.Due, b.PassedHeight, key})
		case b.Passed == 0 && b.Opened+s.Params.ProposalSeconds*1000 <= s.Millis:
			x.expireVotes(key)
		}
	}
	slices.SortFunc(list, func(a, b due) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.passed, b.passed), cmp.Compare(a.key, b.key))
	})
	for _, d := range list {
		if x.s.Ballots.has(d.key) { // An earlier one in the list may have superseded it.
			x.effect(d.key)
		}
	}
}

// effect carries a ballot out. It has a guard of its own: a proposal that
// breaks is over, like one that is refused, or it would break again at every
// tick.
func (x *execution) effect(key string) {
	b := x.s.Ballots.at(key)
	if !b.Stepping && x.s.vetoed(b) {
		x.decide(key, DecidedVetoed, OK)
		return
	}
	if x.waitsAgain(key) {
		return
	}
	var left []Change
	var next uint64
	code := x.guard("vote", func(x *execution) Code {
		return x.try(func(x *execution) (code Code) {
			left, next, code = x.carryOut(b)
			return code
		})
	})
	s := x.s
	// A ballot that waits for its first step counts too. Otherwise earlier ones could take every day's step before it.
	if (code == OK || code == Timelock) && s.Has(core.RevocableVotes) {
		x.supersede(b)
	}
	switch {
	case code == Timelock:
		b.Due = next
		s.Ballots.put(key, b)
		return
	case code != OK:
		x.decide(key, DecidedRefused, code)
		return
	}
	s.ParamsVersion++
	if len(left) == 0 {
		x.decide(key, DecidedDone, OK)
		return
	}
	b.Left, b.Due, b.Stepping = left, next, true
	s.Ballots.put(key, b)
	x.emit(Event{Name: "proposal-step", Note: key})
}

func (x *execution) decide(key, how string, code Code) {
	s := x.s
	b := s.Ballots.at(key)
	s.Ballots.delete(key)
	list := append(slices.Clip(s.Decided), Decided{Proposal: b.Proposal, By: b.By, Millis: s.Millis, How: how, Code: code})
	s.Decided = list[max(0, len(list)-maxDecided):]
	x.emit(Event{Name: "proposal-" + how, Note: key})
}

func without(ms []MemberID, m MemberID) []MemberID {
	return slices.DeleteFunc(slices.Clone(ms), func(x MemberID) bool { return x == m })
}
