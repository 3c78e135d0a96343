package committee

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// A resharing needs every member of the next epoch, so the changes that remove two offline members
// would each wait for the other's member. They are carried out in one epoch instead, as a joint
// change. Each part is decided separately, and must be valid both alone and together with the rest.

// companions returns the queued changes to carry out together with c: for each other member that is
// offline, the newest change that removes it and is ready.
func (s *State) companions(c SeatChange) (with []SeatChange) {
	// A member that leaves while it is online can wait, and must not alter what the others voted for.
	if !s.Has(core.JointChanges) || c.Kind == ChangeLeave && s.present(c.Out) || !s.Epoch().Has(c.Out) {
		return nil
	}
	for _, m := range s.Epoch().Members {
		if m.ID == c.Out || s.present(m.ID) {
			continue
		}
		for _, other := range slices.Backward(*s.Changes) {
			if other.Out == m.ID && s.readyToJoin(other) {
				with = append(with, other)
				break
			}
		}
	}
	return with
}

// readyToJoin reports whether a queued change waits for nothing but current members.
func (s *State) readyToJoin(c SeatChange) bool {
	return c.Failed == 0 && c.From <= s.Millis && (c.In == nil || s.present(c.In.ID)) && s.possibleChange(c) == nil
}

// jointRow returns the thresholds of a committee of n members after a joint change. They are the
// current ones unless a part sets others, and all parts that do so must agree. As when a member
// leaves, the fact quorum is lowered if n requires it.
func (s *State) jointRow(n int, parts []SeatChange) (row core.Row, agreed bool) {
	resized := func(r core.Row) core.Row {
		e := core.Epoch{Members: make([]core.Member, n), F: r.F}
		r.N, r.FactQuorum = n, min(r.FactQuorum, n-e.C())
		return r
	}
	current := resized(s.Epoch().Row())
	row = current
	for _, c := range parts {
		if r := resized(c.Row); r != current {
			if row != current && row != r {
				return row, false
			}
			row = r
		}
	}
	return row, true
}

// afterJoint returns the epoch that c and its companions lead to, without a number, and the reason
// if they cannot be combined. It does not validate a change that has no companions.
func (s *State) afterJoint(c SeatChange, with []SeatChange) (core.Epoch, *refusal) {
	next := s.after(c)
	if len(with) == 0 {
		return next, nil
	}
	for _, other := range with {
		next.Members = other.applyTo(next.Members)
	}
	row, agreed := s.jointRow(next.N(), append([]SeatChange{c}, with...))
	if !agreed {
		return next, refuse(core.BadParam, "the votes set different values for m, f or the fact quorum")
	}
	next.F, next.M, next.FactQuorum = row.F, row.M, row.FactQuorum
	return next, s.possibleEpoch(next, s.holders(c, with...))
}

// changes returns all changes that the epoch implements. The receiver may be nil.
func (n *NextEpoch) changes() []SeatChange {
	if n == nil || n.Change == nil {
		return nil
	}
	return append([]SeatChange{*n.Change}, n.Companions...)
}

// queued counts the changes against maxQueued. It includes the companions of the epoch that is
// being prepared, because they can return to the queue.
func (s *State) queued() int {
	if n := *s.Next; n != nil {
		return len(*s.Changes) + len(n.Companions)
	}
	return len(*s.Changes)
}

// RefitChanges adapts the queued changes to a committee from which a recovery has removed members. The replacement
// of such a member becomes an admission, and its eviction or exit is no longer needed.
func (s *State) RefitChanges(gone []core.MemberID) {
	var kept []SeatChange
	for _, c := range *s.Changes {
		if slices.Contains(gone, c.Out) {
			if c.In == nil {
				continue
			}
			c.Kind, c.Out, c.BondFirst = ChangeAdmit, core.MemberID{}, false
		}
		if next := s.after(c); len(gone) > 0 {
			c.Row.N, c.Row.FactQuorum = next.N(), min(c.Row.FactQuorum, next.N()-next.C())
		}
		kept = append(kept, c)
	}
	*s.Changes = kept
}

// votedOut reports whether a vote to replace or evict a member is waiting to be carried out.
func (s *State) votedOut(m core.MemberID) bool {
	changes := slices.Concat(*s.Changes, (*s.Next).changes())
	return slices.ContainsFunc(changes, func(c SeatChange) bool { return c.Out == m && c.Kind != ChangeLeave && c.Failed == 0 })
}
