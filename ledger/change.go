package ledger

// WhyNot says why a proposal about members, or one that lists something, cannot be
// carried out now, with the numbers that decided; empty: it can, or is about something else.
func (s *State) WhyNot(p Proposal) string {
	if p.Add != nil && p.WellFormed() {
		if err := s.MayAdd(*p.Add); err != nil {
			return err.Error()
		}
	}
	if p.Seats == nil || !p.WellFormed() {
		return ""
	}
	if r := s.committee().PossibleSeats(p); r != nil {
		return r.Why
	}
	return ""
}

// endQuarantines forgets those that are over. Their members' votes count from
// now on.
func (x *execution) endQuarantines() {
	s, ended := x.s, false
	for _, id := range s.Quarantine.keys() {
		if s.Quarantine.at(id) <= s.Millis {
			s.Quarantine.delete(id)
			x.emit(Event{Name: "quarantine-over", Note: id})
			ended = true
		}
	}
	if ended {
		x.countBallots()
	}
}
