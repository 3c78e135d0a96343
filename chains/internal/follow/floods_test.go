package follow

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

func TestOnlyTheSmallestDustIsForgotten(t *testing.T) {
	src, v := newSource(10), watch("a", 0)
	v.Dust = func(f ledger.InflowFact) bool { return f.Amount.Less(fixed.New(1_000)) }
	s, _ := Load(nil, "c", 0)
	add := func(asset string, n int, units uint64) {
		for i := range n {
			id := fmt.Sprint(asset, "/", units, "/", i)
			s.Inflows[id] = ledger.InflowFact{ID: id, Address: "a", Asset: asset, Amount: fixed.New(units)}
		}
	}
	add("flooded", 3*MaxDust, 1)
	add("flooded", 1, 999)
	add("flooded", MaxDust+1, 1_000)
	add("other", 1, 1)
	s = follow(t, s, v, src)
	_, small := s.Inflows["flooded/999/0"]
	_, other := s.Inflows["other/1/0"]
	if !small || !other || len(s.Inflows) != 2*MaxDust+2 {
		t.Errorf("%d arrivals stay; the largest dust: %t, the other asset's: %t", len(s.Inflows), small, other)
	}
}

func TestAFullStateRecoversOnceItsDepositsAreCounted(t *testing.T) {
	src, v := newSource(Window+10), watch("a", 0)
	s, _ := Load(nil, "c", 0)
	s = follow(t, s, v, src)
	for n := range maxEvents + 1 {
		s.Inflows[fmt.Sprint(n)] = ledger.InflowFact{Address: "a", Height: 1}
	}
	if s.Shrink(v) == nil {
		t.Fatal("the state is not full")
	}
	v.Counted = func(string) bool { return true }
	if _, err := s.Step(t.Context(), v, src, Limits{Steps: 1, Chunk: 1}); err != nil {
		t.Error(err)
	}
}

func TestOldGiftsBeyondTheLimitAreForgotten(t *testing.T) {
	src, v := newSource(giftBlocks+10), watch("a", 0)
	s, _ := Load(nil, "c", 0)
	s.Begin(giftBlocks)
	own, recent := Coin{TxID: [32]byte{1}, Height: 1, Sats: 1}, Coin{TxID: [32]byte{2}, Height: giftBlocks, Sats: 1}
	uncounted := Coin{TxID: [32]byte{3}, Height: 1, Sats: 1}
	s.Inflows[s.Name(uncounted)] = ledger.InflowFact{Address: "a"}
	v.Coin = func(name string) bool { return name == s.Name(own) }
	v.Dust = func(ledger.InflowFact) bool { return false }
	for _, k := range []Coin{own, recent, uncounted} {
		s.Coins.arrive(k)
	}
	for i := range uint32(3 * MaxDust) {
		s.Coins.arrive(Coin{Output: i, Height: 1, Sats: 294})
	}
	s = follow(t, s, v, src)
	if s.Coins.Len() != MaxDust+3 || !s.Coins.Has(own) || !s.Coins.Has(recent) || !s.Coins.Has(uncounted) {
		t.Errorf("%d coins stay; own %t, recent %t, uncounted %t", s.Coins.Len(), s.Coins.Has(own), s.Coins.Has(recent), s.Coins.Has(uncounted))
	}
}

// floodAt adds MaxDust arrivals of two units to a block. The deposits of a source have one unit.
func floodAt(height uint64) func([]Found) {
	return func(found []Found) {
		for i := range found {
			for n := 0; found[i].Height == height && n < MaxDust; n++ {
				found[i].Inflows = append(found[i].Inflows, ledger.InflowFact{ID: fmt.Sprint("flood", n), Address: "a", Height: height, Amount: fixed.New(2)})
			}
		}
	}
}

func isFlood(id string) bool { return strings.HasPrefix(id, "flood") }

func TestARescanAfterAFloodFindsTheForgottenDeposit(t *testing.T) {
	src, v := newSource(20), watch("a", 0)
	v.Dust = func(ledger.InflowFact) bool { return true }
	src.pays[10], src.lie = "a", floodAt(11)
	s, _ := Load(nil, "c", 0)
	s = follow(t, s, v, src)
	v.Counted = isFlood
	src.grow(2*Window, "a")
	if s = follow(t, s, v, src); len(s.Inflows) != 0 {
		t.Fatalf("%d arrivals stay after the flood", len(s.Inflows))
	}
	s.Look(10, true)
	if s = follow(t, s, v, src); len(s.Inflows) != 1 {
		t.Errorf("the rescan has found %v, although the whole flood is counted and deep", ids(s))
	}
}

func TestCountedDustHidesNoDeposit(t *testing.T) {
	src, v := newSource(20), watch("a", 0)
	v.Dust, v.Counted, src.lie = func(ledger.InflowFact) bool { return true }, isFlood, floodAt(11)
	s, _ := Load(nil, "c", 0)
	s = follow(t, s, v, src)
	src.grow(100, "a")
	src.pays[110] = "a"
	if _, kept := follow(t, s, v, src).Inflows["a@110"]; !kept {
		t.Error("the only deposit that waits for attestation is forgotten")
	}
}
