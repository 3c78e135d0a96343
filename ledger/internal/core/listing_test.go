package core

import "testing"

// Confirmations grow with what a block brings (spec: outflows §8.2).
func TestInflowDepth(t *testing.T) {
	g, _ := coreGenesis()
	for sats, want := range map[uint64]uint64{
		0: 1, 99_999: 1, 100_000: 2, 160_000_000: 2, 160_000_001: 3, 320_000_000: 4, 960_000_000: 12, 1 << 50: 12,
	} {
		if got := g.Listing().InflowDepth(Bitcoin, sats); got != want {
			t.Errorf("%d sats: %d confirmations, want %d", sats, got, want)
		}
	}
	if got := g.Listing().InflowDepth(Ethereum, 1<<60); got != 2 {
		t.Errorf("to be swept: %d", got)
	}
}
