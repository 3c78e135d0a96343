package ledger

import "strings"

// Inflows is the table of all attested deposits. It indexes those that are not credited yet by
// their account. The index follows from the rows, so it is in no snapshot and no root.
type Inflows struct {
	table[string, Inflow]
	incoming table[string, struct{}] // "account/inflow"
}

func (in Inflow) incoming() bool { return in.State == InflowWaiting || in.State == InflowSweeping }

func (t *Inflows) put(id string, in Inflow) {
	if old := t.row(id); old != nil && old.incoming() {
		t.incoming.delete(old.Account + "/" + id)
	}
	if in.incoming() {
		t.incoming.put(in.Account+"/"+id, struct{}{})
	}
	t.table.put(id, in)
}

func (t *Inflows) share() {
	t.table.share()
	t.incoming.share()
}

// UnmarshalCBOR reads the rows and builds their index.
func (t *Inflows) UnmarshalCBOR(b []byte) error {
	*t = Inflows{}
	if err := t.table.UnmarshalCBOR(b); err != nil {
		return err
	}
	for id, in := range t.all() {
		if in.incoming() {
			t.incoming.put(in.Account+"/"+id, struct{}{})
		}
	}
	return nil
}

// Incoming returns an account's deposits that are attested and not credited yet, because they
// wait for their sweep or are in one. They are sorted by id.
func (s *State) Incoming(id AccountID) []Inflow {
	var all []Inflow
	for _, inflow := range keysBelow(&s.Inflows.incoming, id+"/", s.Inflows.incoming.len()) {
		all = append(all, s.Inflows.at(inflow))
	}
	return all
}

// keysBelow returns the first keys of a table that begin with a prefix, without that prefix.
func keysBelow[V any](t *table[string, V], prefix string, most int) []string {
	var keys []string
	for key := range t.From(prefix) {
		rest, ok := strings.CutPrefix(key, prefix)
		if !ok || len(keys) == most {
			break
		}
		keys = append(keys, rest)
	}
	return keys
}
