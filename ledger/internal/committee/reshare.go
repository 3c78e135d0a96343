package committee

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// A cluster that has keys prepares its next epoch by resharing every key to the new members, in sessions
// that the ledger plans. The public keys, and so all addresses, stay the same (spec: signing §7).

// NextKind specifies how the next epoch gets its key shares.
type NextKind uint8

const (
	NextKeygen   NextKind = 0 // the cluster's first keys
	NextReshare  NextKind = 1 // new shares of the current keys
	NextRollback NextKind = 2 // older shares that are still in the keystores
	NextRekey    NextKind = 3 // the next generation of keys (rekey.go)
)

// MaxReshareTries limits the tries of one key for one epoch number (spec: committee §3.2).
const MaxReshareTries = 3

// EpochInfo is the record of a current or past epoch, apart from its members.
type EpochInfo struct {
	Flipped uint64       `cbor:"1,keyasint"` // ledger time when it came into force, ms
	Height  uint64       `cbor:"2,keyasint"` // height of the log entry that activated it
	Kind    NextKind     `cbor:"3,keyasint"`
	Evicted bool         `cbor:"4,keyasint"`           // the epoch before lost a member by eviction
	Keys    []Generation `cbor:"5,keyasint"`           // the key shares that it signs with, sorted by key
	Tests   []uint64     `cbor:"6,keyasint"`           // batches of its test signatures that are not made yet
	Proven  uint64       `cbor:"7,keyasint"`           // height at which all were made (PlanActiveTests); 0 until then
	Drills  []Drilled    `cbor:"8,keyasint"`           // recovery drills attested during it, oldest first
	Moved   uint64       `cbor:"9,keyasint,omitempty"` // NextRekey: ledger time when the retired keys held nothing any more, ms

	Notice []core.MemberSig `cbor:"10,keyasint,omitempty"` // NextRekey: the signatures of the new keys' KeyNotice
}

// Generation identifies the shares of one key that one session made.
type Generation struct {
	Key   string `cbor:"1,keyasint"`
	Epoch uint64 `cbor:"2,keyasint"`
	Try   uint64 `cbor:"3,keyasint"`
}

func (g Generation) String() string { return fmt.Sprintf("%s/%d/%d", g.Key, g.Epoch, g.Try) }

// Dropped records an epoch that was abandoned before its activation.
type Dropped struct {
	Epoch   uint64          `cbor:"1,keyasint"`
	Kind    ChangeKind      `cbor:"2,keyasint"`
	How     string          `cbor:"3,keyasint"`
	Millis  uint64          `cbor:"4,keyasint"` // ledger time
	Missing []core.MemberID `cbor:"5,keyasint"` // members that were not ready for every key, sorted
	Blamed  []core.MemberID `cbor:"6,keyasint"` // named by members that gave up, sorted; a hint, never proof
}

// The reasons why an epoch was dropped.
const (
	DroppedByVote     = "vote"
	DroppedByDeadline = "deadline"
	DroppedByTries    = "tries"
	DroppedByRollback = "rollback"
	DroppedByQuench   = "quench"
)

// maxDropped is how many dropped epochs are kept for diagnosis.
const maxDropped = 16

// planReshares begins the next epoch.
func (x *Execution) planReshares(c SeatChange, with []SeatChange) {
	s := x.State
	*s.LastEpoch++
	next, _ := s.afterJoint(c, with) // A change with a conflict is not due.
	next.Number = *s.LastEpoch
	n := &NextEpoch{Epoch: next, Kind: NextReshare, Began: s.Millis, Deadline: s.Millis + s.Params.ReshareSeconds*1000, Change: &c, Companions: with}
	keys := s.Keys.Keys()
	if c.Kind == ChangeRekey {
		generation := NewestGeneration(s.Keys) + 1
		n.Kind, keys = NextRekey, []string{KeyID(CurveSecp256k1, generation), KeyID(CurveEd25519, generation)}
	}
	for _, k := range keys {
		n.Keys = append(n.Keys, NextKey{Key: k})
	}
	*s.Next = n
	x.Emit(core.Event{Name: "epoch-planned", Note: fmt.Sprintf("%d %s", next.Number, c.Kind)})
	for i := range n.Keys {
		x.planReshare(i)
	}
}

// planReshare plans a key's next try, or drops the epoch if there is none left.
func (x *Execution) planReshare(i int) {
	s := x.State
	n, k := *s.Next, (*s.Next).Keys[i]
	switch {
	case s.Millis >= n.Deadline:
		x.DropNext(DroppedByDeadline)
		return
	case k.Try >= MaxReshareTries:
		x.DropNext(DroppedByTries)
		return
	}
	deadline := min(s.Millis+s.Params.TrySeconds*1000, n.Deadline)
	if n.Kind == NextRekey {
		x.planTry(i, batches.BatchKeygen, batches.Attempt{Deadline: deadline})
		return
	}
	x.planTry(i, batches.BatchReshare, batches.Attempt{Deadline: deadline, Dealers: s.dealers(k.Batch, k.Try+1)})
}

// dealers selects the m members that deal from the current key shares. It excludes a member that is
// evicted or replaced, prefers present ones, and uses another order for each try.
func (s *State) dealers(batch, try uint64) []core.MemberID {
	holders := s.holders(*(*s.Next).Change, (*s.Next).Companions...)
	ids := slices.DeleteFunc(s.Roster(s.Epoch(), batch, try), func(m core.MemberID) bool { return !slices.Contains(holders, m) })
	ids = ids[:min(s.Epoch().M, len(ids))]
	slices.SortFunc(ids, func(a, b core.MemberID) int { return slices.Compare(a[:], b[:]) })
	return ids
}

// LateReshare drops the next epoch if it has passed its deadline.
func (x *Execution) LateReshare() {
	if n := *x.State.Next; n != nil && n.Expires() && x.State.Millis >= n.Deadline {
		x.DropNext(DroppedByDeadline)
	}
}

// DropNext abandons the epoch that is being prepared, and uses up its number. A joining node stays
// admitted and waits for another vote.
func (x *Execution) DropNext(how string) {
	s := x.State
	n := *s.Next
	d := Dropped{Epoch: n.Epoch.Number, Kind: n.Change.Kind, How: how, Millis: s.Millis}
	for _, k := range n.Keys {
		if k.Batch != 0 || !s.Has(core.DroppedRollback) { // A rollback has no batch.
			s.CloseBatch(k.Batch)
		}
		for _, t := range k.Tests {
			s.CloseBatch(t)
		}
		for _, m := range n.Epoch.Members {
			if !slices.Contains(k.Ready, m.ID) {
				d.Missing = core.WithMember(d.Missing, m.ID)
			}
		}
		for _, m := range k.Blamed {
			d.Blamed = core.WithMember(d.Blamed, m)
		}
	}
	for _, c := range n.changes() {
		if c.In != nil {
			c.Failed = s.Millis
			*s.Changes = append(slices.Clip(*s.Changes), c)
		}
	}
	list := append(slices.Clip(*s.Dropped), d)
	*s.Dropped = list[max(0, len(list)-maxDropped):]
	*s.Next = nil
	x.Emit(core.Event{Name: "epoch-dropped", Note: fmt.Sprintf("%d %s", d.Epoch, how)})
}

// mayRollBack allows a rollback only soon after a resharing that evicted nobody, while the previous
// epoch's key shares are not wiped (spec: committee §4). The ledger cannot require m failed
// sessions, because they never enter the log, so the Q voters judge that.
func (s *State) mayRollBack(c core.Seats) *refusal {
	n := len(s.Epochs)
	if n < 3 {
		return refuse(core.BadParam, core.NoEpochBefore1, s.Epoch().Number)
	}
	e, info := s.Epochs[n-2], s.Infos.At(s.Epoch().Number)
	end := info.Flipped + s.Params.RollbackSeconds*1000
	switch {
	case c.Epoch != e.Number:
		return refuse(core.BadParam, core.OtherBefore1, c.Epoch, e.Number)
	case info.Kind == NextRekey:
		return refuse(core.NotAllowed, "epoch %d introduced new keys, which cannot be rolled back", s.Epoch().Number)
	case info.Kind != NextReshare:
		return refuse(core.BadParam, core.IsRollback1, s.Epoch().Number)
	case info.Evicted:
		return refuse(core.NotAllowed, core.Evicted1, s.Epoch().Number)
	case s.Millis >= end:
		return refuse(core.NotAllowed, core.WayClosed1, s.Epoch().Number, info.Flipped, end, s.Millis)
	case c.Row != e.Row():
		return refuse(core.BadParam, core.OtherRow1, e.Number, e.Row(), c.Row)
	}
	for _, g := range s.Infos.At(e.Number).Keys {
		if wiped := s.Wiped.At(g.String()); len(wiped) > 0 {
			return refuse(core.NotAllowed, core.SharesWiped1, len(wiped), g)
		}
	}
	return nil
}

// rollBack opens a new epoch number with the members and key shares of the previous epoch. As
// always, the current epoch must certify the activation.
//
// It needs no test signatures first: the old shares have signed before, and the new ones may be
// unable to sign at all. Nothing is wiped until the tests after the activation are made.
func (x *Execution) rollBack(to uint64) {
	s := x.State
	if *s.Next != nil {
		x.DropNext(DroppedByRollback)
	}
	*s.LastEpoch++
	next, _ := s.EpochNumber(to)
	next.Number = *s.LastEpoch
	c := SeatChange{Kind: ChangeRollback, Row: next.Row(), Since: s.Millis, From: s.Millis}
	n := &NextEpoch{Epoch: next, Kind: NextRollback, Began: s.Millis, Change: &c}
	for _, g := range s.Infos.At(to).Keys {
		n.Keys = append(n.Keys, NextKey{Key: g.Key, Epoch: g.Epoch, Try: g.Try, Pub: s.Keys.At(g.Key).Pub})
	}
	*s.Next = n
	*s.Opening = &Opening{Epoch: next}
	x.Emit(core.Event{Name: "epoch-opened", Note: fmt.Sprintf("%d %s", next.Number, c.Kind)})
}

// Enter updates everything except the keys when an epoch is activated.
func (x *Execution) Enter(old core.Epoch, n *NextEpoch) {
	s := x.State
	e := n.Epoch
	if old.Number != 0 {
		before := s.Infos.At(old.Number)
		for _, t := range before.Tests { // They test key shares that no new attempt uses.
			s.CloseBatch(t)
		}
		before.Tests = nil
		s.Infos.Put(old.Number, before)
	}
	evicted := slices.ContainsFunc(n.changes(), func(c SeatChange) bool { return c.Kind == ChangeEvict })
	info := EpochInfo{Flipped: s.Millis, Height: s.Height + 1, Kind: n.Kind, Evicted: evicted}
	for _, k := range n.Keys {
		info.Keys = append(info.Keys, Generation{Key: k.Key, Epoch: k.Epoch, Try: k.Try})
	}
	if n.Kind == NextRekey { // the retired keys keep their shares
		info.Keys = append(info.Keys, s.Infos.At(old.Number).Keys...)
		slices.SortFunc(info.Keys, func(a, b Generation) int { return strings.Compare(a.Key, b.Key) })
	}
	s.Infos.Put(e.Number, info)
	for _, id := range s.Quarantine.Keys() {
		if !slices.ContainsFunc(e.Members, func(m core.Member) bool { return m.ID.String() == id }) {
			s.Quarantine.Delete(id)
		}
	}
	for _, m := range e.Members {
		if !s.Seats.Has(m.ID.String()) {
			s.Seats.Put(m.ID.String(), core.Seat{})
		}
		if n.Kind == NextReshare && !old.Has(m.ID) {
			s.Quarantine.Put(m.ID.String(), s.Millis+s.Params.SeatSeconds*1000)
		}
	}
	*s.Changes = slices.DeleteFunc(slices.Clone(*s.Changes), func(c SeatChange) bool {
		return c.In != nil && e.Has(c.In.ID) || c.In == nil && c.Out != core.MemberID{} && !e.Has(c.Out)
	})
	s.forgetBlamed()
	s.dropTallies()
}

// dropTallies deletes all open tallies when the members or quorums change, and members then attest
// those facts again. A recount would not work: a tally holds only the hash of its fact, so one that
// a lower quorum completes could not be applied, and no member would repeat it.
func (s *State) dropTallies() {
	for _, key := range s.Tally.Keys() {
		s.DropTally(key)
	}
}

// tested records that a test signature of the activated key shares has been made.
func (x *Execution) tested(batch uint64) {
	s := x.State
	e := s.Epoch().Number
	info := s.Infos.At(e)
	i := slices.Index(info.Tests, batch)
	if i < 0 {
		return
	}
	info.Tests = slices.Delete(slices.Clone(info.Tests), i, i+1)
	if len(info.Tests) == 0 {
		info.Proven = s.Height + 1
		x.Emit(core.Event{Name: "epoch-proven", Note: fmt.Sprint(e)})
	}
	s.Infos.Put(e, info)
}
