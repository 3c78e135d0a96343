package core

import "slices"

// Member describes one member of an epoch.
type Member struct {
	ID       MemberID `cbor:"1,keyasint"`
	Name     string   `cbor:"2,keyasint"` // display name; unique in the epoch
	Operator string   `cbor:"3,keyasint"` // unique in the epoch
	Addr     string   `cbor:"4,keyasint"` // first multiaddr, a hint
}

// Epoch is a committee with one set of key shares (spec: consensus R7).
type Epoch struct {
	Number     uint64   `cbor:"1,keyasint"`
	Members    []Member `cbor:"2,keyasint"` // sorted by ID
	F          int      `cbor:"3,keyasint"` // Byzantine members that are tolerated
	M          int      `cbor:"4,keyasint"` // the signing threshold
	FactQuorum int      `cbor:"5,keyasint"`
}

// Row is the size and thresholds of an epoch's committee (spec: consensus §6.4).
type Row struct {
	N          int `cbor:"1,keyasint"` // members
	F          int `cbor:"2,keyasint"` // Byzantine members that are tolerated
	M          int `cbor:"3,keyasint"` // the signing threshold
	FactQuorum int `cbor:"4,keyasint"`
}

// Row returns the epoch's size and thresholds.
func (e Epoch) Row() Row { return Row{N: e.N(), F: e.F, M: e.M, FactQuorum: e.FactQuorum} }

func (m Member) wellFormed() bool {
	for _, t := range []struct {
		text  string
		least int
		most  int
	}{{m.Name, 1, maxMemberText / 4}, {m.Operator, 1, maxMemberText}, {m.Addr, 0, maxMemberText}} {
		if len(t.text) < t.least || len(t.text) > t.most || slices.ContainsFunc([]rune(t.text), func(r rune) bool { return r <= ' ' && r != ' ' || r == 0x7f }) {
			return false
		}
	}
	return m.ID != MemberID{}
}
