package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// TheftCoverIn returns TheftCoverBps after a number of Bitcoin blocks, at today's prices and supply, if no bond is renewed.
func (s *State) TheftCoverIn(blocks uint64) (bps uint64) {
	later := s.coverBasis()
	later.blocks = blocks
	return s.theftCoverWith(later, "", fixed.Int{})
}

// TheftCoverAfter returns TheftCoverBps with today's bonds, prices and supply, as if a proposal had taken full
// effect. It also reports whether the proposal changes what the cover depends on: the bonds' guardians, the members,
// m, or by a key rotation the exposed epochs. For any other or impossible proposal, it returns today's cover.
func (s *State) TheftCoverAfter(p Proposal) (bps uint64, changes bool) {
	after := s.coverBasis()
	differs := func(e Epoch) bool { return e.M != s.Epoch().M || !slices.Equal(e.Members, s.Epoch().Members) }
	switch next, ok := committeeOf(s).EpochAfter(p); {
	case p.Kind == ProposeSet:
		if _, params, err := s.changed(p.Changes); err == nil {
			after.guardians, after.quorum, changes = params.Guardians, params.GuardianQuorum, !sameGuardians(&params, &s.Params)
		}
	case ok && p.Kind == ProposeRekey:
		changes = slices.ContainsFunc(after.epochs, differs)
		after.epochs = []Epoch{next}
	case ok:
		after.epochs, changes = append(after.epochs, next), differs(next)
	}
	return s.theftCoverWith(after, "", fixed.Int{}), changes
}

// AwaitsBond reports whether a queued change waits for its new member's external bond.
func (s *State) AwaitsBond(c SeatChange) bool { return committeeOf(s).AwaitsBond(c) }

// lacksBond reports whether a larger bond of an epoch's new member would raise the cover, in a cluster with a cover
// limit, while that member has no bond or the epoch would leave the cover below the limit.
func (s *State) lacksBond(next Epoch, newcomer MemberID) bool {
	seated := s.coverBasis()
	seated.epochs = []Epoch{next} // An earlier epoch may limit the cover now, but only until a key rotation.
	bonded := seated
	bonded.ample = newcomer
	if s.Params.TheftCoverBps > 0 && s.bondedSats(seated)[newcomer] == 0 {
		return s.theftCover(seated).Less(s.theftCover(bonded))
	}
	return s.theftCoverWith(seated, "", fixed.Int{}) < min(s.Params.TheftCoverBps, s.theftCoverWith(bonded, "", fixed.Int{}))
}
