package ledger

import (
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Inflows is the table of all attested deposits. It indexes those that are not credited yet, and
// those that were undone, by their account. The indexes follow from the rows, so they are in no
// snapshot and no root.
type Inflows struct {
	table[string, Inflow]
	incoming table[string, struct{}] // "account/inflow"
	undone   table[string, struct{}] // "account/inflow"
}

func (t *Inflows) put(id string, in Inflow) {
	if old := t.row(id); old != nil && old.Incoming() {
		t.incoming.delete(old.Account + "/" + id)
	} else if old != nil && old.State == InflowUndone {
		t.undone.delete(old.Account + "/" + id)
	}
	t.index(id, in)
	t.table.put(id, in)
}

func (t *Inflows) index(id string, in Inflow) {
	if in.Incoming() {
		t.incoming.put(in.Account+"/"+id, struct{}{})
	} else if in.State == InflowUndone {
		t.undone.put(in.Account+"/"+id, struct{}{})
	}
}

func (t *Inflows) share() {
	t.table.share()
	t.incoming.share()
	t.undone.share()
}

// UnmarshalCBOR reads the rows and builds their indexes.
func (t *Inflows) UnmarshalCBOR(b []byte) error {
	*t = Inflows{}
	if err := t.table.UnmarshalCBOR(b); err != nil {
		return err
	}
	for id, in := range t.all() {
		t.index(id, in)
	}
	return nil
}

// Incoming returns an account's deposits that are attested and not credited yet, because they
// wait for their sweep or are in one. They are sorted by id.
func (s *State) Incoming(id AccountID) []Inflow {
	var all []Inflow
	for _, inflow := range storage.KeysBelow(&s.Inflows.incoming.rw, id+"/", s.Inflows.incoming.len()) {
		all = append(all, s.Inflows.at(inflow))
	}
	return all
}

// expectedBack returns an account's deposits that were undone and usually confirm again.
func (s *State) expectedBack(id AccountID) []Inflow {
	var all []Inflow
	for _, inflow := range storage.KeysBelow(&s.Inflows.undone.rw, id+"/", s.Inflows.undone.len()) {
		if in := s.Inflows.at(inflow); s.Tips.at(in.Chain).Height <= in.Height+core.ReversalWindow {
			all = append(all, in)
		}
	}
	return all
}
