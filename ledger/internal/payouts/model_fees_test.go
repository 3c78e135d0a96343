package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func TestModelFeeStaysNearTheNetworksFee(t *testing.T) {
	for _, tip := range []float64{0, 0.001, 0.01} {
		m := NewMarket(t)
		m.Gwei, m.Tip = 0.08, tip
		u := m.Funded(USDTPool, 1_000)
		id := m.Take(u, address.ActionWithdraw, USDTPool, 100)
		if !m.PaidWithin(MarketHour, id) {
			t.Fatalf("the payout is %s", m.StateOf(id))
		}
		paid, network := m.Coins(USDTPool, At(&m.State.Outflows, id).Fee), m.Coins("eth", m.Charged[id])*m.Price["eth"]
		if t.Logf("tip %g gwei: %.2f times the network's fee", tip, paid/network); paid > 2.5*network || paid < network {
			t.Errorf("with a tip of %g gwei the user pays %g USDT, and the network charges %g", tip, paid, network)
		}
	}
}

// The base fee jumps from 0.08 to 500 gwei while a payout and a sweep are unmined.
func TestModelMovesFundsAt500Gwei(t *testing.T) {
	t.Parallel()
	m := NewMarket(t)
	m.Gwei, m.WeighsEther = 0.08, true
	buyer, lender := m.Funded("eth", 20), m.Funded(USDTPool, 50_000)
	caught := m.User(USDTPool, 10_000)
	m.Run(2)
	m.Gwei, m.Tip = 500, 2
	early := m.Take(lender, address.ActionWithdraw, USDTPool, 2_000)
	if !m.PaidWithin(MarketHour, early) || !m.Until(30*MarketMinute, func() bool { return m.Has(caught, USDTPool) > 9_000 }) {
		t.Fatalf("the payout is %s, and %g USDT of the deposit are credited", m.StateOf(early), m.Has(caught, USDTPool))
	}

	// Each of these takes about a tenth of a float, so they need refills.
	var depositors []MarketUser
	var payouts []uint64
	for range 15 {
		depositors, payouts = append(depositors, m.User(USDTPool, 5_000)), append(payouts, m.Take(lender, address.ActionWithdraw, USDTPool, 2_000))
	}
	if !m.Until(3*MarketHour, func() bool {
		m.Refill(buyer, USDTPool)
		return m.State.Queue.Len()+len(m.Payments())+m.State.Waiting.Len() == 0
	}) {
		t.Fatalf("after three hours, %d outflows are queued, %d deposits wait, and these are open: %+v", m.State.Queue.Len(), m.State.Waiting.Len(), m.Payments())
	}
	for i, u := range depositors {
		if m.Has(u, USDTPool) < 4_500 || m.StateOf(payouts[i]) != Paid {
			t.Errorf("%g USDT of a deposit are credited, and a payout is %s", m.Has(u, USDTPool), m.StateOf(payouts[i]))
		}
	}
	if stray := At(&m.State.Solvency, "eth"); !stray.Unattributed.IsZero() || stray.Good == 0 {
		t.Errorf("reconciliation took a refill for a stranger's coins, or did not run: %+v", stray)
	}
}

// MaxRate is a price per compute unit, and must not limit the rent of a payment's marker.
func TestSolanaMaxRateDoesNotCutTheRent(t *testing.T) {
	c := OnFourChains(t, func(g *Genesis) {
		for i := range g.Chains {
			if g.Chains[i].Name == Solana {
				g.Chains[i].MaxRate = 50_000
			}
		}
	})
	c.All(KindInflow, c.InflowTo(c.Open(ETHWallet(7)), "sol", PurposeSupply, "20000000000"))
	c.Time(1000)
	if tx := c.Payment().Newest().Numbered; tx.Tip != MarkerFor {
		t.Errorf("the sweep gives its marker %d lamports, but every member reported a rent of %d", tx.Tip, MarkerFor)
	}
}
