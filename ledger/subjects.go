package ledger

import (
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// This file hands each subject its part of the state. A part has pointers to the fields that the
// subject may change and copies of the values that it only reads, so it is made for one call and
// never kept. Each accessor is small enough to be inlined, which keeps the part off the heap.

func (s *State) env() core.Env {
	return core.Env{
		Version: s.Version, Height: s.Height, Millis: s.Millis,
		Cluster: &s.Cluster, Genesis: &s.Genesis, Params: &s.Params, Listing: &s.Listing,
	}
}

func (s *State) committee() *committee.State { v := s.committeePart(); return &v }

func (s *State) committeePart() committee.State {
	return committee.State{
		Env:        s.env(),
		Head:       s.Head,
		Raw:        s.Raw,
		Seats:      &s.Seats.rw,
		Tips:       &s.Tips.rw,
		Tally:      &s.Tally.rw,
		Batches:    &s.Batches.rw,
		NextBatch:  &s.NextBatch,
		Keys:       &s.Keys.rw,
		Epochs:     s.Epochs,
		Opening:    &s.Opening,
		Next:       &s.Next,
		Flips:      s.Flips,
		Changes:    &s.Changes,
		Quarantine: &s.Quarantine.rw,
		Infos:      &s.Infos.rw,
		LastEpoch:  &s.LastEpoch,
		Wiped:      &s.Wiped.rw,
		Dropped:    &s.Dropped,
		Blamed:     &s.Blamed.rw,
		Live:       &s.Live.rw,
		PlannedAt:  &s.PlannedAt,
		Children:   &s.Children.rw,
	}
}

func (x *execution) committee() *committee.Execution {
	return &committee.Execution{Emitter: core.Emitter{Events: &x.events}, State: x.s.committee()}
}
