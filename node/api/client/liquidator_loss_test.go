package client_test

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// The liquidator supplies a part of the pool, so it bears a part of the loss that its liquidation books.
func TestLiquidatorIgnoresItsOwnShareOfALoss(t *testing.T) {
	for name, tc := range map[string]struct{ capital, price uint64 }{
		"500 USD of collateral":    {10_000, 500},
		"20,000 USD of collateral": {50_000, 20_000},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHunt(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Version = 4 }))
			h.lend(100_000)
			id := h.borrower(30_000, map[string]uint64{"btc": 100_000_000})
			h.feed("usdt.eth", tc.capital*1_000_000)
			h.fall(tc.price)
			h.believed()
			took, skips := h.round()
			if len(took) != 1 || h.owed(id) != 0 {
				t.Errorf("skipped %v; the borrower has %d sat and owes %d", skips, h.supplied(id, "btc"), h.owed(id))
			}
		})
	}
}
