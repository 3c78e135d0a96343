package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A stranger's gift of tokens is being swept when a top-up of ether becomes final.
func TestGiftDoesNotHideATopUp(t *testing.T) {
	NeedsRules(t, 5)
	for _, c := range []struct{ gift, topUp float64 }{{0, 5}, {1.5, 5}, {1.5, 0}} {
		m := NewMarket(t)
		m.Gwei = 0.1
		liquidator, borrower := m.Funded(solanaUSDC, 50_000), m.Funded("eth", 10)
		if id := m.Take(borrower, address.ActionBorrow, solanaUSDC, 25_000); !m.PaidWithin(MarketDay, id) {
			t.Fatalf("setup: the loan is %s", m.StateOf(id))
		}
		m.Price["eth"] = 3_450
		m.Run(2 * MarketMinute)
		m.Transfer(m.DepositAddress(borrower), "eth", c.topUp)
		if m.Run(13 * MarketMinute); c.gift > 0 {
			m.Send(borrower, USDTPool, c.gift)
		}
		for range 12 * MarketMinute {
			m.Price["eth"] -= 2
			m.Step()
		}
		if code := m.Liquidate(liquidator, borrower, solanaUSDC, "eth"); (code == OK) != (c.topUp == 0) {
			t.Errorf("liquidation after a gift of %g USDT and a final top-up of %g ETH: %q", c.gift, c.topUp, code)
		}
	}
}

// A spike strands the sweep of a gift of four dollars, and the owner then sends 0.4 ETH.
func TestTopUpCountsBehindAStrandedSweep(t *testing.T) {
	NeedsRules(t, 5)
	m := NewMarket(t)
	m.Gwei, m.WeighsEther = 0.08, true
	u := m.Funded("eth", 1)
	m.Run(10 * MarketMinute)
	m.Send(u, "eth", 0.001)
	m.Gwei = 100
	if m.Run(30 * MarketMinute); unminedFrom(m, OutflowSweep) == nil {
		t.Fatal("setup: no sweep is stranded")
	}
	had := m.Has(u, "eth")
	m.Transfer(m.DepositAddress(u), "eth", 0.4)
	m.Run(15 * MarketMinute)
	if credited := m.Has(u, "eth") - had; credited < 0.39 || credited > 0.400001 {
		t.Errorf("%g ETH of a final top-up of 0.4 ETH are credited\n%s", credited, m.DescribeEthereum())
	}
}
