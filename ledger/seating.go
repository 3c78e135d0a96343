package ledger

import "slices"

// Seating lists everybody who is, was or may become a member: those of the epoch
// in force first, in the order of their ids.
func (s *State) Seating() []Seating {
	e := s.Epoch()
	var out []Seating
	for _, m := range e.Members {
		at := Seating{Member: m, State: SeatActive, Epoch: e.Number}
		if s.committee().Goes(m.ID) {
			at.State = SeatLeaving
		}
		if s.Quarantined(m.ID) {
			at.Until = s.Quarantine.at(m.ID.String())
		}
		out = append(out, at)
	}
	known := func(id MemberID) bool {
		return slices.ContainsFunc(out, func(o Seating) bool { return o.Member.ID == id })
	}
	add := func(o Seating) {
		if !known(o.Member.ID) {
			out = append(out, o)
		}
	}
	if s.Next != nil {
		for _, m := range s.Next.Epoch.Members {
			add(Seating{Member: m, State: SeatResharing, Epoch: s.Next.Epoch.Number})
		}
	}
	for _, c := range s.Changes {
		if c.In != nil {
			add(Seating{Member: *c.In, State: SeatAdmitted, Until: c.From})
		}
	}
	for _, b := range s.Ballots.all() {
		if c := b.Proposal.Seats; c != nil && c.In != nil && b.Passed == 0 {
			add(Seating{Member: *c.In, State: SeatCandidate, Until: b.Opened + s.Params.ProposalSeconds*1000})
		}
	}
	for i := len(s.Epochs) - 2; i >= 0; i-- {
		for _, m := range s.Epochs[i].Members {
			add(Seating{Member: m, State: SeatRetired, Epoch: s.Epochs[i].Number})
		}
	}
	return out
}
