package committee

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// SeatState is a node's stage in the committee's life cycle (spec: committee §3). It is derived
// from the rest of the state.
type SeatState string

const (
	SeatCandidate SeatState = "candidate" // named in an open vote
	SeatAdmitted  SeatState = "admitted"  // follows the log, but holds no key shares
	SeatResharing SeatState = "resharing" // a member of the epoch that is being prepared or opened
	SeatActive    SeatState = "active"    // a member of the current epoch
	SeatLeaving   SeatState = "leaving"   // a member of the current epoch, but not of the next
	SeatRetired   SeatState = "retired"   // was a member
)

// Seating is a node with its SeatState.
type Seating struct {
	Member core.Member
	State  SeatState
	Until  uint64 // Active: end of its quarantine; Admitted: end of the first one; ledger time, ms, or 0
	Epoch  uint64 // Active, Leaving: the one in force; Resharing: the next; Retired: its last
}

// Goes reports whether a decided change removes a member.
func (s *State) Goes(m core.MemberID) bool {
	if *s.Next != nil && !(*s.Next).Epoch.Has(m) {
		return true
	}
	return slices.ContainsFunc(*s.Changes, func(c SeatChange) bool { return c.Out == m && (c.Kind == ChangeLeave || c.Kind == ChangeEvict) })
}

// Followers returns the nodes that receive the log without being members, which are Raft's only
// non-voters. They are the admitted nodes, those of the epoch being prepared, and members that left
// or were replaced, until they attest that their key shares are wiped. A rollback would recall
// those, and without the log they would never learn that they may wipe.
func (s *State) Followers() []core.Member {
	var out []core.Member
	add := func(m core.Member) {
		if !s.Epoch().Has(m.ID) && !slices.ContainsFunc(out, func(o core.Member) bool { return o.ID == m.ID }) {
			out = append(out, m)
		}
	}
	for _, c := range *s.Changes {
		if c.In != nil {
			add(*c.In)
		}
	}
	if *s.Next != nil {
		for _, m := range (*s.Next).Epoch.Members {
			add(m)
		}
	}
	for i := len(s.Epochs) - 2; i > 0; i-- { // Each epoch's members are timed from their own departure.
		lost := s.Infos.At(s.Epochs[i+1].Number)
		if s.Millis >= lost.Flipped+2*s.Params.RollbackSeconds*1000 {
			break // A node that is permanently gone never attests.
		}
		for _, m := range s.Epochs[i].Members {
			if s.lastSeat(m.ID) == i && !lost.Evicted && s.holdsShares(m.ID) {
				add(m)
			}
		}
	}
	return out
}

// Evicted reports whether a node's last membership ended by eviction. Such a node is disconnected
// at the activation, and does not become a follower.
func (s *State) Evicted(m core.MemberID) bool {
	i := s.lastSeat(m)
	return i >= 0 && i < len(s.Epochs)-1 && s.Infos.At(s.Epochs[i+1].Number).Evicted
}

// lastSeat returns the index in Epochs of the newest epoch that has m as a member, or -1.
func (s *State) lastSeat(m core.MemberID) int {
	i := len(s.Epochs) - 1
	for i >= 0 && !s.Epochs[i].Has(m) {
		i--
	}
	return i
}

// holdsShares reports whether m has held key shares that it has not attested as wiped.
func (s *State) holdsShares(m core.MemberID) bool {
	return slices.ContainsFunc(s.Epochs, func(e core.Epoch) bool {
		return e.Has(m) && slices.ContainsFunc(s.Infos.At(e.Number).Keys, func(g Generation) bool { return !s.HasWiped(m, g) })
	})
}

// MaySay is MayAttest, for nodes that decide what to attest.
func (s *State) MaySay(m core.MemberID, k core.Kind) bool { return s.MayAttest(m, k) }

// MayAttest reports whether the ledger accepts a kind of attestation from a node. Current members may
// attest anything, an admitted node its clock, a member of the next epoch what that epoch needs, and a
// former member that its key shares are wiped. The handler of each kind decides what counts.
func (s *State) MayAttest(m core.MemberID, k core.Kind) bool {
	if s.Epoch().Has(m) {
		return true
	}
	if *s.Next != nil && (*s.Next).Epoch.Has(m) {
		switch k {
		case core.KindClock, core.KindShareReady, core.KindTestSig, core.KindGaveUp, core.KindFlip:
			return true
		}
	}
	switch k {
	case core.KindClock:
		return s.admitted(m) >= 0
	case core.KindBondKey: // A new member posts its bond before it is seated.
		return s.Has(core.LastingCover) && s.MayAttest(m, core.KindClock)
	case core.KindWiped:
		return slices.ContainsFunc(s.Epochs, func(e core.Epoch) bool { return e.Has(m) })
	}
	return false
}
