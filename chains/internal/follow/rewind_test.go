package follow

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
)

// uncertified marks the newest n addresses of a view as not certified yet.
func uncertified(n uint64, v chains.View) chains.View {
	v.Uncertified = n
	return v
}

// A rewind drops registrations, and the history that replaces them gives their numbers to other
// addresses. The follower need not see the ledger while it is shorter.
func TestNumberGivenToAnotherAddressIsLookedFor(t *testing.T) {
	for name, after := range map[string]chains.View{
		"as many addresses": watch("first", 0, "paid", 290, "same", 290),
		"fewer addresses":   watch("first", 0, "paid", 290),
		"more addresses":    watch("first", 0, "paid", 290, "same", 290, "later", 1000),
		"none is certified": uncertified(3, watch("first", 0, "paid", 290, "same", 290)),
	} {
		t.Run(name, func(t *testing.T) {
			src := newSource(300)
			src.pays[295] = "paid"
			s, _ := Load(nil, "c", 0)
			s = follow(t, s, uncertified(2, watch("first", 0, "dropped", 290, "same", 290)), src)
			if s = follow(t, s, after, src); !slices.Equal(ids(s), []string{"paid@295"}) {
				t.Errorf("found %v", ids(s))
			}
		})
	}
}

// Waiting for a certificate costs no blocks, and afterwards leaves nothing in the cursor that an
// earlier release could not read.
func TestUncertifiedAddressIsLookedForOnce(t *testing.T) {
	src, v := newSource(300), watch("first", 0, "second", 290)
	plain, _ := Load(nil, "c", 0)
	plain = follow(t, plain, v, src)
	s, _ := Load(nil, "c", 0)
	s = follow(t, s, uncertified(1, v), src)
	src.reads = 0
	for _, n := range []uint64{1, 2, 0, 2} { // After a restart no certificate is known at first.
		s = follow(t, s, uncertified(n, v), src)
	}
	if src.reads != 0 {
		t.Errorf("%d blocks were read again", src.reads)
	}
	if !slices.Equal(s.Cursor(), plain.Cursor()) {
		t.Error("the cursor still records uncertified addresses")
	}
}
