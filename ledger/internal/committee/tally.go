package committee

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Tally counts the attestations of a fact that has not reached its quorum.
type Tally struct {
	Kind    core.Kind       `cbor:"1,keyasint"`
	First   core.MemberID   `cbor:"2,keyasint"`
	Members []core.MemberID `cbor:"3,keyasint"` // sorted
	Height  uint64          `cbor:"4,keyasint"` // LogIndex of its first attestation

	Millis uint64 `cbor:"5,keyasint,omitempty"` // ledger time of its first attestation, from protocol version 4 on
}

// Facts.

// CountFact counts m's attestation of a fact, and reports whether the fact has just reached its
// quorum. Only the attestations of current members count.
func (x *Execution) CountFact(m core.MemberID, kind core.Kind, body any, quorum int) bool {
	s := x.State
	e := s.Epoch()
	if !e.Has(m) {
		return false
	}
	key := s.factKey(kind, body)
	t, known := s.Tally.Get(key)
	if !known {
		seat := s.Seats.At(m.String())
		if seat.Raised >= core.MaxOpenRaised {
			s.dropOldestTally(m)
			seat = s.Seats.At(m.String())
		}
		seat.Raised++
		s.Seats.Put(m.String(), seat)
		t = Tally{Kind: kind, First: m, Height: s.Height}
		if s.Has(core.ExpiringTallies) {
			t.Millis = s.Millis
		}
	}
	t.Members = core.WithMember(t.Members, m)
	n := 0
	for _, mm := range t.Members {
		if e.Has(mm) {
			n++
		}
	}
	if n < quorum {
		s.Tally.Put(key, t)
		return false
	}
	s.Tally.Put(key, t)
	s.DropTally(key)
	if series, n, ok := s.position(kind, body); ok {
		s.dropSuperseded(series, n)
	}
	return true
}

// Superseding is a fact of a series in which only the newest matters. An empty series means none.
type Superseding interface {
	Position() (series string, n uint64)
}

// position returns the series of a fact and its place there, or false if it belongs to none.
func (s *State) position(kind core.Kind, body any) (series string, n uint64, ok bool) {
	f, ok := body.(Superseding)
	if !ok || !s.Has(core.ExpiringTallies) || kind == core.KindInflow && !s.Has(core.EtherHeights) {
		return "", 0, false
	}
	series, n = f.Position()
	return series, n, series != ""
}

func (s *State) factKey(kind core.Kind, body any) string {
	key := core.Hash(sha256.Sum256(storage.Marshal([]any{kind, body}))).String()
	if series, n, ok := s.position(kind, body); ok {
		return positionKey(series, n) + key
	}
	return key
}

func positionKey(series string, n uint64) string { return fmt.Sprintf("%s/%016x/", series, n) }

// dropSuperseded drops the tallies of a series up to the position of a fact that has reached its quorum.
func (s *State) dropSuperseded(series string, n uint64) {
	var keys []string
	for key := range s.Tally.From(positionKey(series, 0)) {
		if key >= positionKey(series, n+1) {
			break
		}
		keys = append(keys, key)
	}
	for _, key := range keys {
		s.DropTally(key)
	}
}

// ExpireTallies drops the tallies that have been open for a day. Members attest again what still holds.
func (s *State) ExpireTallies() {
	for _, key := range s.Tally.Keys() {
		if s.Tally.Row(key).Millis+core.DayMillis < s.Millis {
			s.DropTally(key)
		}
	}
}

func (s *State) DropTally(key string) {
	t, ok := s.Tally.Get(key)
	if !ok {
		return
	}
	s.Tally.Delete(key)
	seat := s.Seats.At(t.First.String())
	if seat.Raised > 0 {
		seat.Raised--
	}
	s.Seats.Put(t.First.String(), seat)
}

// dropOldestTally makes room for a member that has started too many open tallies. The dropped fact
// may be attested again.
func (s *State) dropOldestTally(m core.MemberID) {
	var oldest string
	var height uint64
	for k, t := range s.Tally.All() {
		if t.First == m && (oldest == "" || t.Height < height) {
			oldest, height = k, t.Height
		}
	}
	s.DropTally(oldest)
}

// Heard reports whether an open tally includes m's attestation of a fact.
func (s *State) Heard(m core.MemberID, kind core.Kind, body any) bool {
	t, ok := s.Tally.Get(s.factKey(kind, body))
	return ok && slices.Contains(t.Members, m)
}
