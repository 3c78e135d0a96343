package core

import (
	"fmt"
	"slices"
	"testing"
)

// The table of spec consensus §6.4, to the letter.
var relations = []struct {
	n, f, q, c, mLeast, mMost, k int
	stallable                    bool // "prices fresh with c silent: no"
}{
	{3, 0, 2, 1, 2, 2, 2, false},
	{4, 1, 3, 1, 2, 3, 3, false},
	{5, 1, 4, 1, 2, 4, 3, false},
	{5, 2, 4, 1, 3, 4, 3, true},
	{7, 2, 5, 2, 3, 5, 5, false},
	{7, 3, 6, 1, 4, 6, 4, true},
	{9, 3, 7, 2, 4, 7, 6, false},
	{10, 3, 7, 3, 4, 7, 7, false},
}

func TestRelations(t *testing.T) {
	for _, r := range relations {
		t.Run(fmt.Sprintf("n=%d f=%d", r.n, r.f), func(t *testing.T) {
			_, members := coreMembers(r.n)
			e := Epoch{Members: members, F: r.f, M: r.mLeast}
			e.FactQuorum = e.Q()
			if e.Q() != r.q || e.C() != r.c {
				t.Errorf("Q %d, c %d, want %d and %d", e.Q(), e.C(), r.q, r.c)
			}
			for m := range r.n + 2 {
				e.M = m
				if ok := e.Validate(false) == nil; ok != (m >= r.mLeast && m <= r.mMost) {
					t.Errorf("m = %d: %v", m, ok)
				}
			}
			e.M = r.n
			if err := e.Validate(true); err != nil {
				t.Errorf("m = n, allowed by name: %v", err)
			}
			e.M = r.mLeast
			for fq := range r.n + 2 {
				e.FactQuorum = fq
				if ok := e.Validate(false) == nil; ok != (fq >= r.f+1 && fq <= r.n-r.c) {
					t.Errorf("FactQuorum = %d: %v", fq, ok)
				}
			}
			// "2Q − n ≥ f+1": two certificates share an honest member.
			if 2*r.q-r.n < r.f+1 {
				t.Errorf("two quorums share %d of %d", 2*r.q-r.n, r.n)
			}
		})
	}
	_, members := coreMembers(4)
	for name, spoil := range map[string]func(*Epoch){
		"two seats of one key":     func(e *Epoch) { e.Members[1].ID = e.Members[0].ID },
		"members not sorted":       func(e *Epoch) { slices.Reverse(e.Members) },
		"two of one name":          func(e *Epoch) { e.Members[1].Name = e.Members[0].Name },
		"two of one operator":      func(e *Epoch) { e.Members[1].Operator = e.Members[0].Operator },
		"more traitors than fit":   func(e *Epoch) { e.F = 4 },
		"fewer traitors than none": func(e *Epoch) { e.F = -1 },
		"two members":              func(e *Epoch) { e.Members = e.Members[:2]; e.F = 0 },
	} {
		e := Epoch{Members: slices.Clone(members), F: 1, M: 3, FactQuorum: 3}
		if err := e.Validate(false); err != nil {
			t.Fatal(err)
		}
		if spoil(&e); e.Validate(false) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// Where c = 0 the relations alone would let every member be needed; and who allows
// that allows nothing else. Seen failing ("m = n of three where c = 0: accepted",
// "m = n, allowed by name, with a FactQuorum of 1: accepted") with the two cases
// in one.
func TestEveryMemberNeeded(t *testing.T) {
	_, members := coreMembers(3)
	e := Epoch{Members: members, F: 1, M: 3, FactQuorum: 3}
	if e.C() != 0 {
		t.Fatalf("c = %d", e.C())
	}
	if e.Validate(false) == nil {
		t.Error("m = n of three where c = 0: accepted")
	}
	if err := e.Validate(true); err != nil {
		t.Error(err)
	}
	e.FactQuorum = 1
	if e.Validate(true) == nil {
		t.Error("m = n, allowed by name, with a FactQuorum of 1: accepted")
	}
}
