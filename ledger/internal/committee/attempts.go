package committee

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// OpenAttempt fills in the fields that all attempts share, and appends the attempt to its batch.
func (x *Execution) OpenAttempt(b batches.Batch, a batches.Attempt) {
	s := x.State
	e, try := s.signers(b.Key)
	if len(a.Roster) == 0 {
		if a.Roster = s.Roster(e, b.ID, a.K); len(b.Attempts) > 0 {
			a.Roster = last(a.Roster, b.Newest().Refusers())
		}
	}
	if a.M == 0 {
		a.M, a.Epoch, a.Try = e.M, e.Number, try
	}
	if b.MovesFunds() {
		a.Fresh = nil
		for _, m := range a.Roster {
			if s.Quarantined(m) {
				a.Fresh = core.WithMember(a.Fresh, m)
			}
		}
	}
	a.Height, a.At, a.Millis = s.Height+1, s.Head, s.Millis
	if a.Deadline == 0 {
		a.Deadline = s.Millis + s.Params.AttemptMillis
	}
	if a.Kind != batches.AttemptRetry {
		b.Tip, b.Planned, b.Stuck = s.Tips.At(b.Chain).Height, s.Millis, 0
	}
	b.Attempts = append(slices.Clone(b.Attempts), a)
	s.Batches.Put(b.ID, b)
	s.Live.Put(b.ID, a.Height)
	*s.PlannedAt = a.Height
	x.Emit(core.Event{Name: "attempt", Batch: b.ID})
}

// Roster orders the members of an epoch for one attempt: present members first, then those without
// a recent clock attestation, and last those who are blamed (spec: signing §3, §10). No member is
// left out, so the last one signs if it is needed to reach m.
//
// Blamed members follow absent ones because a turn with a member that is known to be offline is skipped at no
// cost, and succeeds if it has returned. A turn with a blamed member is started, and may be sabotaged.
func (s *State) Roster(e core.Epoch, batch, attempt uint64) []core.MemberID {
	var present, absent, blamed []core.MemberID
	for _, m := range batches.SortedByRank(e.Members, s.Head, batch, attempt) {
		switch seat := s.Seats.At(m.String()); {
		case s.LastUntil(m) != 0:
			blamed = append(blamed, m)
		case seat.Millis+s.Params.PresenceMillis >= s.Millis && seat.Millis <= s.Raw+core.MaxAheadMillis:
			present = append(present, m)
		default:
			absent = append(absent, m)
		}
	}
	return slices.Concat(present, absent, blamed)
}

// signers returns the epoch and the try whose shares of a key sign now.
func (s *State) signers(key string) (e core.Epoch, try uint64) {
	k, ok := s.Keys.Get(key)
	if !ok {
		return s.Epoch(), 0
	}
	e, _ = s.EpochNumber(k.Epoch)
	return e, k.Try
}

// Retry plans the same bytes again, with another signing committee and a longer deadline.
func (x *Execution) Retry(b batches.Batch) {
	a := b.Newest()
	switch b.Kind {
	case batches.BatchKeygen, batches.BatchReshare:
		if *x.State.Next != nil {
			if i := slices.IndexFunc((*x.State.Next).Keys, func(k NextKey) bool { return k.Batch == b.ID }); i >= 0 {
				x.nextTry(i)
			}
		}
		return
	}
	span := min(2*(a.Deadline-a.Millis), MaxAttemptMillis)
	if a.Ethereum != nil && x.State.Has(core.GasWindow) {
		// No periodic bump resets the deadline any more, and the cancellation of a nonce gap waits for it.
		span = min(span, 2*x.State.Params.AttemptMillis)
	}
	gave := append(slices.Clone(a.Gave), a.Refusers()...)
	a.K, a.Kind, a.Gave, a.Refused = a.K+1, batches.AttemptRetry, nil, nil
	a.Deadline = x.State.Millis + span
	if b.MovesFunds() {
		e, try := x.State.signers(b.Key) // The attempt may be from an older epoch. Its bytes are unchanged.
		a.M, a.Epoch, a.Try = e.M, e.Number, try
		a.Roster = last(x.State.Roster(e, b.ID, a.K), gave)
	}
	b.Attempts = slices.Clone(b.Attempts[:len(b.Attempts)-1]) // Only the newest retry of a transaction is stored.
	x.OpenAttempt(b, a)
}

// last moves the members who gave up to the end of a roster.
func last(roster, gave []core.MemberID) []core.MemberID {
	var first, end []core.MemberID
	for _, m := range roster {
		if slices.Contains(gave, m) {
			end = append(end, m)
		} else {
			first = append(first, m)
		}
	}
	return append(first, end...)
}

// Lost reports whether a member of the next epoch has given up the newest attempt of the resharing
// b without reporting a share. Every tick checks this too, because the attestation may have arrived
// while ledger time was catching up and nothing was planned, and members do not repeat it.
func (s *State) Lost(b batches.Batch) bool {
	if *s.Next == nil || !s.makesShares(b) {
		return false
	}
	i := slices.IndexFunc((*s.Next).Keys, func(k NextKey) bool { return k.Batch == b.ID })
	return i >= 0 && slices.ContainsFunc(b.Newest().Gave, func(m core.MemberID) bool {
		return (*s.Next).Epoch.Has(m) && !slices.Contains((*s.Next).Keys[i].Ready, m)
	})
}

// NoteBlamed records the members that were blamed for a failed session of the next epoch.
func (x *Execution) NoteBlamed(b batches.Batch, blamed []core.MemberID) {
	s := x.State
	if *s.Next == nil || !s.makesShares(b) {
		return
	}
	for i, k := range (*s.Next).Keys {
		if k.Batch != b.ID {
			continue
		}
		for _, m := range blamed {
			if (*s.Next).Epoch.Has(m) || s.Epoch().Has(m) {
				k.Blamed = core.WithMember(k.Blamed, m)
			}
		}
		s.setNextKey(i, k)
	}
}

func (s *State) CloseBatch(id uint64) {
	b := s.Batches.At(id)
	b.Done = true
	s.Batches.Put(id, b)
	s.Live.Delete(id)
	s.Children.Delete(id)
}

// GaveUp attests that a member can no longer sign an attempt.
type GaveUp struct {
	Batch   uint64          `cbor:"1,keyasint"`
	Attempt uint64          `cbor:"2,keyasint"`
	Blamed  []core.MemberID `cbor:"3,keyasint"` // sorted; a hint, never proof
}

// MaxRefusalText is the maximum length of a Refusal's reason, in bytes.
const MaxRefusalText = 160

// Refusal attests that a member will not sign an attempt, and why: its own check of the outflow
// caps, a stricter limit of its operator, or its screening (spec: committee §5). It is not a vote
// and changes no plan. The member moves to the end of later rosters, and the reason is public.
//
// Unlike GaveUp, it does not trigger the next attempt. The reason would still apply, so attempts
// and refusals would alternate without a pause.
type Refusal struct {
	Batch   uint64 `cbor:"1,keyasint"`
	Attempt uint64 `cbor:"2,keyasint"`
	Reason  string `cbor:"3,keyasint"` // printable ASCII
}

func (x *Execution) Refuses(m core.MemberID, f Refusal) core.Code {
	s := x.State
	b, ok := s.Batches.Get(f.Batch)
	if !ok || !b.MovesFunds() || b.Done || b.Spent != nil || b.Newest().K != f.Attempt {
		return core.OK // The attempt is no longer current.
	}
	if f.Reason == "" || len(f.Reason) > MaxRefusalText || slices.ContainsFunc([]byte(f.Reason), func(c byte) bool { return c < ' ' || c > '~' }) {
		return core.Malformed
	}
	a := b.Newest()
	if e, ok := s.EpochNumber(a.Epoch); !ok || !e.Has(m) {
		return core.NotAllowed
	}
	a.Refused = slices.DeleteFunc(slices.Clone(a.Refused), func(r batches.Refuser) bool { return r.Member == m })
	a.Refused = append(a.Refused, batches.Refuser{Member: m, Reason: f.Reason})
	slices.SortFunc(a.Refused, func(a, b batches.Refuser) int { return slices.Compare(a.Member[:], b.Member[:]) })
	b.Attempts = slices.Clone(b.Attempts)
	b.Attempts[len(b.Attempts)-1] = a
	s.Batches.Put(b.ID, b)
	x.Emit(core.Event{Name: "signer-refuses", Batch: b.ID, Note: m.String() + " " + f.Reason})
	return core.OK
}
