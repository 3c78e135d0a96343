package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// From protocol version 6 on, each yes vote lasts ProposalSeconds. Renewing the whole ballot instead
// would let one member keep the others' votes alive forever.

// LateVote is the time of a yes vote that was cast after its ballot was opened.
type LateVote struct {
	Member MemberID `cbor:"1,keyasint"`
	Millis uint64   `cbor:"2,keyasint"` // ledger time
}

// noteVoteTime records the time of the vote that a member has just cast.
func (s *State) noteVoteTime(b *Ballot, m MemberID) {
	if !s.Has(core.LateVotes) || b.Passed != 0 || b.First != 0 {
		return
	}
	b.Late = slices.DeleteFunc(slices.Clone(b.Late), func(v LateVote) bool { return v.Member == m })
	if slices.Contains(b.Yes, m) && s.Millis > b.Opened {
		b.Late = append(b.Late, LateVote{m, s.Millis})
	}
}

// BallotExpires returns the ledger time at which an open ballot ends if nobody else votes for it, in ms.
// The first of two quorums has its own lifetime too.
func (s *State) BallotExpires(b Ballot) uint64 {
	last := b.Opened
	if s.Has(core.LateVotes) {
		last = max(last, b.First)
	}
	for _, v := range b.Late {
		last = max(last, v.Millis)
	}
	return last + s.Params.ProposalSeconds*1000
}

// expireVotes drops the expired votes of an open ballot. The oldest remaining voter then counts as having proposed it,
// so that the limit on each member's open proposals still bounds all ballots. They keep room for an emergency.
func (x *execution) expireVotes(key string) {
	s := x.s
	b := s.Ballots.at(key)
	if s.Millis >= s.BallotExpires(b) {
		x.decide(key, DecidedExpired, OK)
		return
	}
	if b.First != 0 {
		return
	}
	b.Late = slices.DeleteFunc(slices.Clone(b.Late), func(v LateVote) bool { return v.Millis+s.Params.ProposalSeconds*1000 <= s.Millis })
	heir := slices.IndexFunc(b.Late, func(v LateVote) bool { return v.Member == b.By || s.openBy(v.Member) < maxOpenByMember-1 })
	if heir < 0 {
		x.decide(key, DecidedExpired, OK)
		return
	}
	b.By, b.Opened, b.Yes, b.No = b.Late[heir].Member, b.Late[0].Millis, nil, nil
	b.Deposits = s.depositorsTotal(new(fixed.Calc)) // An old baseline would let a few depositors veto.
	for _, v := range b.Late {
		b.Yes = core.WithMember(b.Yes, v.Member)
	}
	s.Ballots.put(key, b)
}
