package client_test

import (
	"math/big"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// In a pool with a deficit the liquidator repays as much as it may withdraw.
func TestLiquidatorKeepsToDeficitLimit(t *testing.T) {
	h := newHunt(t, apitest.NewWithKeys(t))
	signer, lender := h.person(map[string]uint64{"usdt.eth": 100_000_000_000})
	h.feed("usdt.eth", 10_000_000_000)
	insolvent := h.borrower(35_000, map[string]uint64{"btc": 100_000_000})
	h.borrower(26_000, map[string]uint64{"btc": 100_000_000})
	h.fall(30_000)
	h.believed()
	a, err := h.bot.Client.PrepareLiquidation(h.ctx, signer.ID(), lender, client.Liquidation{Borrower: insolvent, Debt: "usdt.eth", Collateral: "btc", Amount: "max"})
	if err == nil {
		_, err = h.bot.Client.Submit(h.ctx, signer, a)
	}
	if err != nil {
		t.Fatal(err)
	}
	may := h.View().MaxWithdraw(h.bot.Account, "usdt.eth")
	if took, skips := h.round(); len(took) != 1 || !may.Less(fixed.New(10_000_000_000)) || !h.View().MaxWithdraw(h.bot.Account, "usdt.eth").IsZero() {
		t.Errorf("with a limit of %s it took %+v and skipped %v", may, took, skips)
	}
}

func TestLiquidatorClearsTheLastCollateralOfAnInsolventBorrower(t *testing.T) {
	for name, tc := range map[string]struct {
		debt, sats, oracle uint64
		venue              int64 // USD · 10⁸
		cleared            bool
	}{
		"small collateral":      {30_000, 100_000_000, 500, 500 * dollar, true},
		"a loss of half a cent": {30_000, 100_000_000, 21, 20*dollar - dollar/200, true},
		"a loss of 6 USD":       {30_000, 100_000_000, 500, 470 * dollar, false},
		"large collateral":      {30_000, 100_000_000, 1_500, 1_500 * dollar, false},
		"a solvent borrower":    {350, 1_000_000, 41_000, 41_000 * dollar, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHunt(t, apitest.NewWithKeys(t))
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

// The liquidator supplies a part of the pool, so it bears a part of the loss that its liquidation books.
func TestLiquidatorIgnoresItsOwnShareOfALoss(t *testing.T) {
	for name, tc := range map[string]struct{ capital, price uint64 }{
		"500 USD of collateral":    {10_000, 500},
		"20,000 USD of collateral": {50_000, 20_000},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHunt(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Version = ledger.NewestRules }))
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
