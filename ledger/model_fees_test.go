package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

func TestModelFeeStaysNearTheNetworksFee(t *testing.T) {
	for _, tip := range []float64{0, 0.001, 0.01} {
		m := newMarket(t)
		m.gwei, m.tip = 0.08, tip
		u := m.funded(usdtPool, 1_000)
		id := m.take(u, address.ActionWithdraw, usdtPool, 100)
		if !m.paidWithin(marketHour, id) {
			t.Fatalf("the payout is %s", m.state(id))
		}
		paid, network := m.coins(usdtPool, m.s.Outflows.at(id).Fee), m.coins("eth", m.charged[id])*m.price["eth"]
		if t.Logf("tip %g gwei: %.2f times the network's fee", tip, paid/network); paid > 2.5*network || paid < network {
			t.Errorf("with a tip of %g gwei the user pays %g USDT, and the network charges %g", tip, paid, network)
		}
	}
}

// The base fee jumps from 0.08 to 500 gwei while a payout and a sweep are unmined.
func TestModelMovesFundsAt500Gwei(t *testing.T) {
	t.Parallel()
	m := newMarket(t)
	m.gwei, m.weighsEther = 0.08, true
	buyer, lender := m.funded("eth", 20), m.funded(usdtPool, 50_000)
	caught := m.user(usdtPool, 10_000)
	m.run(2)
	m.gwei, m.tip = 500, 2
	early := m.take(lender, address.ActionWithdraw, usdtPool, 2_000)
	if !m.paidWithin(marketHour, early) || !m.until(30*marketMinute, func() bool { return m.has(caught, usdtPool) > 9_000 }) {
		t.Fatalf("the payout is %s, and %g USDT of the deposit are credited", m.state(early), m.has(caught, usdtPool))
	}

	// Each of these takes about a tenth of a float, so they need refills.
	var depositors []marketUser
	var payouts []uint64
	for range 15 {
		depositors, payouts = append(depositors, m.user(usdtPool, 5_000)), append(payouts, m.take(lender, address.ActionWithdraw, usdtPool, 2_000))
	}
	if !m.until(3*marketHour, func() bool {
		m.refill(buyer, usdtPool)
		return m.s.Queue.len()+len(m.payments())+m.s.Waiting.len() == 0
	}) {
		t.Fatalf("after three hours, %d outflows are queued, %d deposits wait, and these are open: %+v", m.s.Queue.len(), m.s.Waiting.len(), m.payments())
	}
	for i, u := range depositors {
		if m.has(u, usdtPool) < 4_500 || m.state(payouts[i]) != Paid {
			t.Errorf("%g USDT of a deposit are credited, and a payout is %s", m.has(u, usdtPool), m.state(payouts[i]))
		}
	}
	if stray := m.s.Solvency.at("eth"); !stray.Unattributed.IsZero() || stray.Good == 0 {
		t.Errorf("reconciliation took a refill for a stranger's coins, or did not run: %+v", stray)
	}
}

// MaxRate is a price per compute unit, and must not limit the rent of a payment's marker.
func TestSolanaMaxRateDoesNotCutTheRent(t *testing.T) {
	c := onFourChains(t, func(g *Genesis) {
		for i := range g.Chains {
			if g.Chains[i].Name == Solana {
				g.Chains[i].MaxRate = 50_000
			}
		}
	})
	c.all(KindInflow, c.inflowTo(c.open(ethWallet(7)), "sol", PurposeSupply, "20000000000"))
	c.time(1000)
	if tx := c.payment().Newest().Numbered; tx.Tip != markerFor {
		t.Errorf("the sweep gives its marker %d lamports, but every member reported a rent of %d", tx.Tip, markerFor)
	}
}

func TestVoteChangesFeeLimitsWithinBounds(t *testing.T) {
	c := onFourChains(t, shortDelays)
	for _, refused := range []Change{
		{Pool: Ethereum, Name: "max_rate", Value: "20000000000001"}, {Pool: Ethereum, Name: "min_rate", Value: "0"},
		{Pool: Ethereum, Name: "min_tip", Value: "5000000001"}, {Pool: Ethereum, Name: "float", Value: fixed.Max.String()},
		{Pool: Ethereum, Name: "float", Value: "1"}, {Pool: Bitcoin, Name: "min_tip", Value: "2"}, {Pool: Bitcoin, Name: "float", Value: "2"}, {Pool: ICP, Name: "max_rate", Value: "2"},
		{Pool: usdtPool, Name: "max_rate", Value: "30000000000"}, {Name: "max_rate", Value: "30000000000"},
	} {
		if code := c.propose(0, setting1(refused.Pool, refused.Name, refused.Value)); code != BadParam {
			t.Errorf("%+v: %s", refused, code)
		}
	}
	listed, _ := c.s.Chain(Ethereum)
	c.carried(Proposal{Kind: ProposeSet, Text: "x", Changes: []Change{
		{Pool: Bitcoin, Name: "rf", Value: "7"}, {Pool: Ethereum, Name: "float", Value: "70000000000000000000"},
		{Pool: Ethereum, Name: "max_rate", Value: "900000000000"}, {Pool: Ethereum, Name: "min_rate", Value: "5000000000"},
		{Pool: Solana, Name: "min_tip", Value: "9"},
	}})
	if now, _ := c.s.Chain(Ethereum); now != listed {
		t.Errorf("before the delay: %+v", now)
	}
	c.tick(c.s.Params.SetSeconds*1000 + 1_000)
	c.restart()
	eth, _ := c.s.Chain(Ethereum)
	sol, _ := c.s.Chain(Solana)
	if eth.MaxRate != 900*gweiCore || eth.MinRate != 5*gweiCore || eth.Float != n("70000000000000000000") || sol.MinTip != 9 || c.s.Pools.at("btc").Param.RF != 7 ||
		c.s.Rates.at(Ethereum).Rate != eth.MinRate {
		t.Errorf("after it: %+v, %+v, agreed rate %+v", eth, sol, c.s.Rates.at(Ethereum))
	}
	if original, _ := c.s.ChainAsListed(Ethereum); original != listed {
		t.Errorf("the vote changed the genesis: %+v", original)
	}
}

// Signers refuse a Bitcoin transaction above MaxRate, so a lower limit would strand an open one.
func TestLowerMaxRateWaitsForDearerTransactions(t *testing.T) {
	c, _, w := lent(t, shortDelays, func(g *Genesis) { g.Chains[0].MinRate, g.Chains[0].MaxRate = 30_000, 200_000 })
	c.withdrawBTC(w, "5000000")
	c.tick(1_000)
	c.carried(Proposal{Kind: ProposeSet, Text: "x", Changes: []Change{{Pool: Bitcoin, Name: "max_rate", Value: "20000"}, {Pool: Bitcoin, Name: "min_rate", Value: "1000"}}})
	c.tick(c.s.Params.SetSeconds*1000 + 1_000)
	if now, _ := c.s.Chain(Bitcoin); now.MaxRate < c.payment().Newest().FeeRate() {
		t.Errorf("MaxRate fell to %d below an open transaction", now.MaxRate)
	}
	c.settle()
	c.tick(ballotRetryMillis)
	if now, _ := c.s.Chain(Bitcoin); now.MaxRate != 20_000 || c.s.Rates.at(Bitcoin).Rate > now.MaxRate {
		t.Errorf("after the payout: %+v, agreed rate %+v", now, c.s.Rates.at(Bitcoin))
	}
}
