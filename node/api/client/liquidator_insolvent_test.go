package client_test

import (
	"math/big"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// withETHPool adds a pool of ETH with a liquidation threshold.
func withETHPool(thresholdBps uint64) func(*ledger.Genesis) {
	return func(g *ledger.Genesis) {
		pool := g.Pools[0]
		pool.Asset, pool.LT, pool.LTV = "eth", thresholdBps, min(pool.LTV, thresholdBps)
		g.Pools = slices.Insert(g.Pools, 1, pool)
	}
}

func TestLiquidatorClearsTheLastCollateralOfAnInsolventBorrower(t *testing.T) {
	for name, tc := range map[string]struct {
		version, debt, sats, oracle uint64
		venue                       int64 // USD · 10⁸
		cleared                     bool
	}{
		"small collateral":      {4, 30_000, 100_000_000, 500, 500 * dollar, true},
		"a loss of half a cent": {4, 30_000, 100_000_000, 21, 20*dollar - dollar/200, true},
		"a loss of 6 USD":       {4, 30_000, 100_000_000, 500, 470 * dollar, false},
		"large collateral":      {4, 30_000, 100_000_000, 1_500, 1_500 * dollar, false},
		"a solvent borrower":    {4, 350, 1_000_000, 41_000, 41_000 * dollar, false},
		"version 3":             {3, 30_000, 100_000_000, 500, 500 * dollar, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHunt(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Version = tc.version }))
			h.lend(100_000)
			id := h.borrower(tc.debt, map[string]uint64{"btc": tc.sats})
			h.feed("usdt.eth", 10_000_000_000)
			h.bot.Least = big.NewInt(100 * dollar)
			h.bot.WithdrawTo = map[string]string{"btc": h.wallet.SignerP2TR().ID().String()}
			h.venues(map[string]int64{"BTC": tc.venue, "USDT": dollar})
			h.fall(tc.oracle)
			h.believed()
			took, skips := h.round()
			if !tc.cleared {
				if len(took) != 0 || !slices.Equal(skips, []string{id[:4] + " UNPROFITABLE"}) {
					t.Errorf("took %+v, skipped %v", took, skips)
				}
				return
			}
			if len(took) != 1 || took[0].Outflow != 0 || h.supplied(id, "btc") != 0 || h.owed(id) != 0 {
				t.Errorf("took %+v, skipped %v; the borrower has %d and owes %d", took, skips, h.supplied(id, "btc"), h.owed(id))
			}
		})
	}
}
