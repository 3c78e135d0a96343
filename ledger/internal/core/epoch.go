package core

import "slices"

// Member is one seat of an epoch.
type Member struct {
	ID       MemberID `cbor:"1,keyasint"`
	Name     string   `cbor:"2,keyasint"` // for people; unique in the epoch
	Operator string   `cbor:"3,keyasint"` // who runs it; one seat per operator
	Addr     string   `cbor:"4,keyasint"` // first multiaddr, a hint
}

// Epoch is a member set and its generation of KeyShares (spec: consensus R7).
type Epoch struct {
	Number     uint64   `cbor:"1,keyasint"`
	Members    []Member `cbor:"2,keyasint"` // sorted by ID
	F          int      `cbor:"3,keyasint"` // traitors tolerated
	M          int      `cbor:"4,keyasint"` // SigningThreshold: members needed for a signature
	FactQuorum int      `cbor:"5,keyasint"`
}

// Row is what a change says of the epoch after it (spec: consensus §6.4).
type Row struct {
	N          int `cbor:"1,keyasint"` // members
	F          int `cbor:"2,keyasint"` // traitors tolerated
	M          int `cbor:"3,keyasint"` // SigningThreshold
	FactQuorum int `cbor:"4,keyasint"`
}

// Row is an epoch's own.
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
