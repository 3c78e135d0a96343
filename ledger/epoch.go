package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/committee"
)

// flip puts an opened epoch in force: Q members of the old one have promised
// the head that opened it (spec: consensus R7).
func (x *execution) flip(_ MemberID, c Certificate) Code {
	s := x.s
	o := s.Opening
	if o == nil {
		return OK // somebody was faster
	}
	want := Approval{
		Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: o.Height, Head: o.Head,
		RootHeight: o.Height, Root: o.Root, Members: o.Epoch.MembersHash(),
	}
	if c.Approval != want {
		return BadSignature
	}
	if err := c.Verify(s.Cluster, s.Epoch()); err != nil {
		return BadSignature
	}
	next, old, quenched := s.Next, s.Epoch(), s.keepsQuenchedShares() || s.AwaitsRefresh()
	if s.AwaitsRefresh() {
		s.resumeAfterRecovery(old)
	}
	s.Epochs = append(slices.Clip(s.Epochs), o.Epoch)
	s.Flips = append(slices.Clip(s.Flips), c)
	s.Opening, s.Next = nil, nil
	for _, k := range next.Keys {
		s.Keys.put(k.Key, Key{ID: k.Key, Curve: committee.CurveOf(k.Key), Pub: k.Pub, Epoch: k.Epoch, Try: k.Try})
	}
	x.committee().Enter(old, next)
	if quenched { // the old KeyShares may have signed what nobody knows
		info := s.Infos.at(s.Epoch().Number)
		info.Evicted = true
		s.Infos.put(s.Epoch().Number, info)
	}
	if len(s.Epochs) == 2 {
		x.custody().WatchVaults(x.s.Chains)
	}
	if next.Kind == NextRekey {
		x.addressNewKeys()
	}
	x.committee().PlanActiveTests()
	x.countBallots()
	x.emit(Event{Name: "epoch", Note: o.Epoch.MembersHash().String()})
	return OK
}

// planEpoch moves the committee on: the first keys, quarantines, deadlines, and
// the next change.
func (x *execution) planEpoch() {
	s := x.s
	if s.Epoch().Number == 0 {
		x.committee().PlanFirstEpoch()
		return
	}
	x.endQuarantines()
	x.committee().LateReshare()
	if x.s.Quenched != nil {
		x.followQuench()
	}
	if x.s.AwaitsRefresh() {
		x.queueRefresh()
	}
	if x.s.Next == nil && !x.s.Catching {
		x.committee().PlanChange()
	}
}

// WhyNot says why a proposal about members, parameters, flags or listings cannot be
// carried out now, with the numbers that decided; empty: it can, or is about something else.
func (s *State) WhyNot(p Proposal) string {
	if p.Add != nil && p.WellFormed() {
		if err := s.MayAdd(*p.Add); err != nil {
			return err.Error()
		}
	}
	if p.Kind == ProposeTreasury && p.WellFormed() {
		if err := s.MayPayFromTreasury(p.Pool, p.Grants); err != nil {
			return err.Error()
		}
	}
	if err := s.whyNotSet(p); err != nil {
		return err.Error()
	}
	if err := s.WhyNotAct(p); err != nil {
		return err.Error()
	}
	if p.Seats == nil || !p.WellFormed() {
		return ""
	}
	if r := committeeOf(s).PossibleSeats(p); r != nil {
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

// Seating lists everybody who is, was or may become a member: those of the epoch
// in force first, in the order of their ids.
func (s *State) Seating() []Seating {
	e := s.Epoch()
	var out []Seating
	for _, m := range e.Members {
		at := Seating{Member: m, State: SeatActive, Epoch: e.Number}
		if committeeOf(s).Goes(m.ID) {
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
	for _, b := range s.Ballots.All() {
		if c := b.Proposal.Seats; c != nil && c.In != nil && b.Passed == 0 {
			add(Seating{Member: *c.In, State: SeatCandidate, Until: s.BallotExpires(b)})
		}
	}
	for i := len(s.Epochs) - 2; i >= 0; i-- {
		for _, m := range s.Epochs[i].Members {
			add(Seating{Member: m, State: SeatRetired, Epoch: s.Epochs[i].Number})
		}
	}
	return out
}
