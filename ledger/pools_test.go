package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// Rates follow each write of a pool, though the next is in place of the last.
// Seen red with a put that leaves a pool rated.
func TestRatesFollowEachWrite(t *testing.T) {
	s, _ := scaleState(t, 20)
	for i := range uint64(4) {
		p := s.Pools.at("btc")
		p.Cash = must(fixed.Add(p.Cash, fixed.New(1_000_000*(i+1))))
		s.Pools.put("btc", p)
		if code := s.lending().RefreshRates(); code != OK {
			t.Fatal(code)
		}
		p = s.Pools.at("btc")
		if borrow, supply, err := p.Rates(); err != nil || p.BorrowRate != borrow || p.SupplyRate != supply {
			t.Fatalf("write %d: rates %s and %s, should be %s and %s, %v", i, p.BorrowRate, p.SupplyRate, borrow, supply, err)
		}
	}
}
