package committee

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// An accepted change of the committee becomes a SeatChange in the queue Changes
// (spec: committee §3). A tick takes the first that is possible and plans the next epoch, Next, for
// it. When all members are ready, that epoch becomes the Opening, and a certificate activates it.
//
// One epoch is prepared at a time. After an abort, its deadline or three failed tries, it is
// dropped, its number is used up, and a joining node returns to the queue.
//
// An admitted node waits in the queue until its first quarantine is over and it attests its clock.
// It holds no key shares, and its attestations count towards nothing, but it can register a bond key.

// ChangeKind is the type of a committee change.
type ChangeKind uint8

const (
	ChangeAdmit    ChangeKind = 1 // In joins as a further member
	ChangeReplace  ChangeKind = 2 // In replaces Out
	ChangeEvict    ChangeKind = 3 // Out is removed, and takes no part in the resharing
	ChangeLeave    ChangeKind = 4 // Out leaves at its own request
	ChangeRefresh  ChangeKind = 5 // the same members reshare, optionally with new thresholds
	ChangeRollback ChangeKind = 6 // back to the members and key shares of the previous epoch
	ChangeRekey    ChangeKind = 7 // the same members generate new keys
)

func (k ChangeKind) String() string {
	if k < ChangeAdmit || k > ChangeRekey {
		return fmt.Sprintf("change %d", uint8(k))
	}
	return [...]string{"admit", "replace", "evict", "leave", "refresh", "rollback", "rekey"}[k-1]
}

// Leave is a member's attestation that it leaves the committee. It lowers n, and the fact quorum if
// that n requires it. Changing m or f needs a vote of Q members.
type Leave struct {
	Row core.Row `cbor:"1,keyasint"`
}

// SeatChange is a change of the committee that is decided but not completed.
type SeatChange struct {
	Kind   ChangeKind    `cbor:"1,keyasint"`
	In     *core.Member  `cbor:"2,keyasint,omitempty"`
	Out    core.MemberID `cbor:"3,keyasint"`
	Row    core.Row      `cbor:"4,keyasint"`
	Since  uint64        `cbor:"5,keyasint"` // ledger time when it was decided, ms
	From   uint64        `cbor:"6,keyasint"` // ledger time when the first quarantine is over, ms
	Failed uint64        `cbor:"7,keyasint"` // ledger time when its epoch was dropped, ms, or 0; a new vote retries it

	// BondFirst marks a change that is not urgent, so that it can wait for the external bond of In.
	BondFirst bool `cbor:"8,keyasint,omitempty"`
}

// maxQueued limits the queue of changes. The committee has at most ten members.
const maxQueued = 16

// refusal is the reason why a change is impossible. Its messages must not change (core/sentences1.go).
type refusal struct {
	Code core.Code
	Why  string
}

func refuse(code core.Code, format string, args ...any) *refusal {
	return &refusal{code, fmt.Sprintf(format, args...)}
}

// seatChangeOf returns the change that a proposal would queue.
func seatChangeOf(p core.Proposal) SeatChange {
	kinds := map[core.ProposalKind]ChangeKind{
		core.ProposeAdmit: ChangeAdmit, core.ProposeReplace: ChangeReplace, core.ProposeEvict: ChangeEvict, core.ProposeRefresh: ChangeRefresh, core.ProposeRollback: ChangeRollback,
		core.ProposeRekey: ChangeRekey,
	}
	return SeatChange{Kind: kinds[p.Kind], In: p.Seats.In, Out: p.Seats.Out, Row: p.Seats.Row}
}

// PossibleSeats returns why a proposal about members cannot be carried out, or nil.
func (s *State) PossibleSeats(p core.Proposal) *refusal {
	switch p.Kind {
	case core.ProposeAbort:
		switch n := *s.Next; {
		case n == nil || n.Kind == NextKeygen || n.Epoch.Number != p.Seats.Epoch:
			return refuse(core.BadParam, core.NotPrepared1, p.Seats.Epoch)
		case *s.Opening != nil:
			return refuse(core.NotAllowed, core.OpenedAlready1, p.Seats.Epoch, (*s.Opening).Height)
		}
		return nil
	case core.ProposeRollback:
		return s.mayRollBack(*p.Seats)
	case core.ProposeRekey:
		return s.mayRekey(*p.Seats)
	case core.ProposeEvict:
		if i := s.admitted(p.Seats.Out); i >= 0 {
			if now := s.Epoch().Row(); p.Seats.Row != now {
				return refuse(core.BadParam, core.RowStays1, now, p.Seats.Row)
			}
			return nil
		}
	case core.ProposeAdmit, core.ProposeReplace:
		if r := s.mayAdmit(*p.Seats); r != nil {
			return r
		}
	}
	if s.queued() >= maxQueued {
		return refuse(core.Limit, core.ChangesWait1, s.queued(), maxQueued)
	}
	return s.possibleChange(seatChangeOf(p))
}

// mayAdmit allows one new member at a time, from its admission to the end of its quarantine. An
// urgent replacement of a dead node is exempt (spec: committee §3.4).
func (s *State) mayAdmit(c core.Seats) *refusal {
	for _, other := range *s.Changes {
		if other.In != nil && other.In.ID == c.In.ID {
			continue
		}
		if other.In != nil && !c.Urgent {
			return refuse(core.NotAllowed, core.AdmittedBefore1, other.In.Name, other.Since)
		}
	}
	for _, other := range (*s.Next).changes() {
		if other.In != nil && (other.In.ID == c.In.ID || !c.Urgent) {
			return refuse(core.NotAllowed, core.SeatedBefore1, other.In.Name, (*s.Next).Epoch.Number)
		}
	}
	if !c.Urgent {
		for id, until := range s.Quarantine.All() {
			if until > s.Millis {
				return refuse(core.NotAllowed, core.Quarantined1, id, until)
			}
		}
	}
	return nil
}

// possibleChange validates the epoch that a change would lead to.
func (s *State) possibleChange(c SeatChange) *refusal {
	e := s.Epoch()
	if e.Number == 0 {
		return refuse(core.NotAllowed, core.NoKeys1)
	}
	if c.In != nil && e.Has(c.In.ID) {
		return refuse(core.BadParam, core.SeatHeld1, c.In.ID)
	}
	if (c.Out != core.MemberID{}) && !e.Has(c.Out) {
		return refuse(core.BadParam, core.NoSeat1, c.Out)
	}
	next := s.after(c)
	if next.N() != c.Row.N {
		return refuse(core.BadParam, core.OtherN1, next.N(), c.Row.N)
	}
	return s.possibleEpoch(next, s.holders(c))
}

// possibleEpoch checks that next is valid, that the holders can reshare to it, and that it can sign
// while its new members are in quarantine.
func (s *State) possibleEpoch(next core.Epoch, holders []core.MemberID) *refusal {
	e := s.Epoch()
	if err := next.Validate(s.Params.AllowNoFaultTolerance); err != nil {
		return refuse(core.BadParam, "%v", err)
	}
	if len(holders) < e.M {
		return refuse(core.BadParam, core.FewDealers1, len(holders), e.M)
	}
	fresh := 0
	for _, m := range next.Members {
		if s.Quarantined(m.ID) || !e.Has(m.ID) {
			fresh++
		}
	}
	if most := next.N() - fresh + min(fresh, 1); most < next.M {
		return refuse(core.BadParam, core.FewSeasoned1, fresh, next.N(), most, next.M)
	}
	return nil
}

// holders returns the members that may deal from the current key shares: all but one that is evicted or replaced,
// and those that the companions of c remove.
func (s *State) holders(c SeatChange, with ...SeatChange) []core.MemberID {
	return slices.DeleteFunc(MemberIDs(s.Epoch()), func(m core.MemberID) bool {
		return m == c.Out && c.Kind != ChangeLeave || slices.ContainsFunc(with, func(o SeatChange) bool { return o.Out == m })
	})
}

// after is the epoch that a change leads to, without a number.
func (s *State) after(c SeatChange) core.Epoch {
	return core.Epoch{Members: c.applyTo(s.Epoch().Members), F: c.Row.F, M: c.Row.M, FactQuorum: c.Row.FactQuorum}
}

// EpochAfter returns the epoch that a proposal would lead to, without a number. It returns false
// for a proposal that queues no change, or an impossible one.
func (s *State) EpochAfter(p core.Proposal) (core.Epoch, bool) {
	if p.Seats == nil || p.Kind == core.ProposeAbort || p.Kind == core.ProposeRollback {
		return core.Epoch{}, false
	}
	c := seatChangeOf(p)
	return s.after(c), s.possibleChange(c) == nil
}

// applyTo returns the members after the change, sorted by ID.
func (c SeatChange) applyTo(members []core.Member) (next []core.Member) {
	for _, m := range members {
		if m.ID != c.Out {
			next = append(next, m)
		}
	}
	if c.In != nil {
		next = append(next, *c.In)
	}
	slices.SortFunc(next, func(a, b core.Member) int { return slices.Compare(a.ID[:], b.ID[:]) })
	return next
}

// CarryOutSeats executes an accepted proposal about members.
func (x *Execution) CarryOutSeats(p core.Proposal) core.Code {
	s := x.State
	if *s.Opening != nil {
		return core.Timelock // Wait for the activation: nothing is planned before it, and the voters will change.
	}
	if r := s.PossibleSeats(p); r != nil {
		return r.Code
	}
	switch i := s.admitted(p.Seats.Out); {
	case p.Kind == core.ProposeAbort:
		x.DropNext(DroppedByVote)
	case p.Kind == core.ProposeRollback:
		x.rollBack(p.Seats.Epoch)
	case p.Kind == core.ProposeRekey:
		x.queueRekey()
	case p.Kind == core.ProposeEvict && i >= 0:
		x.Emit(core.Event{Name: "candidate-dropped", Note: p.Seats.Out.String()})
		*s.Changes = slices.Delete(slices.Clone(*s.Changes), i, i+1)
	default:
		c := seatChangeOf(p)
		c.Since, c.From = s.Millis, s.Millis
		if c.In != nil && !p.Seats.Urgent {
			c.From += s.Params.AdmitSeconds * 1000
			c.BondFirst = s.Has(core.LastingCover)
		}
		x.Queue(c)
	}
	return core.OK
}

// Queue appends a change to the queue, and removes any earlier one about the same node. A node that
// is admitted again keeps the quarantine that it has begun.
func (x *Execution) Queue(c SeatChange) {
	s := x.State
	list := slices.DeleteFunc(slices.Clone(*s.Changes), func(o SeatChange) bool {
		same := c.In != nil && o.In != nil && o.In.ID == c.In.ID
		if same {
			c.Since, c.From = o.Since, min(o.From, c.From)
		}
		return same || o.In == nil && o.Out == c.Out && o.Kind != ChangeRefresh && o.Kind != ChangeRekey && c.In == nil || o.Kind == ChangeRefresh && c.Kind == ChangeRefresh
	})
	*s.Changes = append(list, c)
	note := c.Out
	if c.In != nil {
		note = c.In.ID
	}
	x.Emit(core.Event{Name: "change-" + c.Kind.String(), Note: note.String()})
}

// admitted returns the index in the queue of the change that admits a node, or -1.
func (s *State) admitted(id core.MemberID) int {
	return slices.IndexFunc(*s.Changes, func(c SeatChange) bool { return c.In != nil && c.In.ID == id })
}

// Leave queues a member's own exit. It accepts only LeaveRow, or a single member could set m and f
// for all. If those thresholds cannot stay, the others vote to evict the member instead.
func (x *Execution) Leave(m core.MemberID, l Leave) core.Code {
	s := x.State
	e := s.Epoch()
	if !e.Has(m) || s.Has(core.JointChanges) && s.votedOut(m) { // Its own exit must not displace that vote.
		return core.NotAllowed
	}
	c := SeatChange{Kind: ChangeLeave, Out: m, Row: l.Row, Since: s.Millis, From: s.Millis}
	left := s.after(c)
	if l.Row.F != e.F || l.Row.M != e.M || l.Row.FactQuorum != min(e.FactQuorum, left.N()-left.C()) {
		return core.BadParam
	}
	switch r := s.possibleChange(c); {
	case r != nil:
		return r.Code
	case s.queued() >= maxQueued:
		return core.Limit
	}
	x.Queue(c)
	return core.OK
}

// LeaveRow returns the only thresholds with which m may leave without a vote.
func (s *State) LeaveRow(m core.MemberID) core.Row {
	e := s.Epoch()
	left := s.after(SeatChange{Out: m, Row: e.Row()})
	return core.Row{N: left.N(), F: e.F, M: e.M, FactQuorum: min(e.FactQuorum, left.N()-left.C())}
}

// Quarantined reports whether a member joined so recently that it may not sign together with
// another such member (spec: committee §3.4).
func (s *State) Quarantined(m core.MemberID) bool { return s.Quarantine.At(m.String()) > s.Millis }

// QuarantineUntil returns the ledger time, in ms, at which the last quarantine ends, or 0 if no member is in one.
func (s *State) QuarantineUntil() (until uint64) {
	for _, u := range s.Quarantine.All() {
		if u > s.Millis {
			until = max(until, u)
		}
	}
	return until
}

// present reports whether a member has recently attested a plausible clock.
func (s *State) present(m core.MemberID) bool {
	seat := s.Seats.At(m.String())
	return seat.Millis+s.Params.PresenceMillis >= s.Millis && seat.Millis <= s.Raw+core.MaxAheadMillis
}

// WaitsFor returns the absent members that keep a queued change from starting. Its resharing needs
// all members of the next epoch.
func (s *State) WaitsFor(c SeatChange) []core.MemberID {
	var absent []core.MemberID
	next, _ := s.afterJoint(c, s.companions(c))
	for _, m := range next.Members {
		if !s.present(m.ID) {
			absent = append(absent, m.ID)
		}
	}
	return absent
}

// due reports whether a change can start now. One that needs an absent member waits and lets others
// pass, because a session without that member would only use up the tries.
func (s *State) due(c SeatChange) bool { return s.WhyWaits(c) == "" }

// WhyWaits explains why a queued change cannot start now. It is empty if the next tick may start it.
func (s *State) WhyWaits(c SeatChange) string {
	with := s.companions(c)
	next, conflict := s.afterJoint(c, with)
	present := slices.DeleteFunc(s.holders(c, with...), func(m core.MemberID) bool { return !s.present(m) })
	switch absent := s.WaitsFor(c); {
	case c.Failed != 0:
		return fmt.Sprintf("its epoch was abandoned at ledger time %d ms: another vote is needed", c.Failed)
	case c.From > s.Millis:
		return fmt.Sprintf("the first quarantine lasts until ledger time %d ms (now %d ms)", c.From, s.Millis)
	case len(absent) > 0:
		return fmt.Sprintf("%d of the %d members of the new committee are offline, and all of them are needed", len(absent), next.N())
	case len(present) < s.Epoch().M:
		return fmt.Sprintf("only %d members that can reshare the keys are online, but m = %d are needed", len(present), s.Epoch().M)
	case conflict != nil:
		return "it cannot be combined with the changes that remove the other offline members: " + conflict.Why
	case s.awaitsBond(c, next):
		return "the new member's external bond is missing or too small to keep the theft cover: its operator runs coffer bond script, and funds that address"
	}
	return ""
}

// awaitsBond reports whether a change waits for its new member's external bond. The replacement of an offline member never does.
func (s *State) awaitsBond(c SeatChange, next core.Epoch) bool {
	routine := c.Kind == ChangeAdmit || s.present(c.Out)
	return c.BondFirst && c.In != nil && routine && s.possibleChange(c) == nil && s.Host.LacksBond(next, c.In.ID)
}

// PlanChange starts the first queued change that is due.
func (x *Execution) PlanChange() {
	s := x.State
	i := slices.IndexFunc(*s.Changes, s.due)
	if i < 0 {
		return
	}
	c := (*s.Changes)[i]
	if c.Kind == ChangeRekey {
		c.Row = s.Epoch().Row() // a replacement or an eviction may have gone first
	}
	list := slices.Delete(slices.Clone(*s.Changes), i, i+1)
	if r := s.possibleChange(c); r != nil { // the committee has changed since the vote
		why := string(r.Code)
		if s.Version == 1 {
			why = r.Why
		}
		x.Emit(core.Event{Name: "change-void", Note: c.Kind.String() + ": " + why})
		if c.In != nil && !s.Epoch().Has(c.In.ID) {
			c.Failed = s.Millis
			list = append(list, c)
		}
		*s.Changes = list
		return
	}
	with := s.companions(c)
	*s.Changes = slices.DeleteFunc(list, func(o SeatChange) bool { return slices.Contains(with, o) })
	x.planReshares(c, with)
}
