package ledger

import (
	"bytes"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// answer has members estimate everything that is requested, except what they stay silent about.
func (c *cluster) answer(silent func(GasAsk) bool) {
	for of, ask := range c.s.GasAsks() {
		if !silent(ask) {
			c.estimate(of, ask)
		}
	}
}

// withEther is a cluster in which each of the wallets has supplied one ether.
func withEther(t *testing.T, ws ...wallet) *ethers {
	e := newEthers(t)
	for _, w := range ws {
		at := e.at(e.open(w), PurposeSupply)
		e.give(at, oneEther)
		e.counts(at)
		e.tick(1000)
		e.lands(e.payment(), OutcomePaid)
	}
	e.refresh()
	return e
}

// Members give no answer about one payee. Payouts to it hold up no other, however many they are
// and however long they stay.
func TestUnansweredEstimatesHoldUpNobody(t *testing.T) {
	needsRules3(t)
	odd := ethWallet(77).id.Address
	for name, tc := range map[string]struct {
		accounts, each      int
		pool, units, maxFee string
		rounds              int // of 15 seconds, within which the honest payout is planned
	}{
		"one, before ether":        {1, 1, "eth", "100000000000000000", "1000000000000000", 3},
		"128, before ether":        {8, 16, "eth", "100000000000000000", "1000000000000000", 6},
		"64, before another asset": {4, 16, "usdt.eth", "1000000000", "10000000", 1},
	} {
		t.Run(name, func(t *testing.T) {
			ws := []wallet{ethWallet(1)}
			for i := range tc.accounts {
				ws = append(ws, ethWallet(10+i))
			}
			e := withEther(t, ws...)
			e.deposit(accountOf(e.cluster, ws[0]), "usdt.eth", PurposeSupply, "5000000000")
			e.estimating = true // by hand from here on
			for _, w := range ws[1:] {
				for range tc.each {
					e.accepts(w, e.payout(address.ActionWithdraw, "eth", "5000000000000000", odd, "1000000000000000"))
				}
			}
			// The later payouts meet the repeated requests, and wait for nothing.
			for _, rounds := range []int{tc.rounds, 1, 1, 1, 1, 1, 1} {
				id := e.s.NextOutflow
				e.accepts(ws[0], e.payout(address.ActionWithdraw, tc.pool, tc.units[:len(tc.units)-1], payeeETH, tc.maxFee))
				for i := 0; i < rounds && e.state(id) == Queued; i++ {
					e.refreshFees()
					e.answer(func(a GasAsk) bool { return a.To == odd })
				}
				if e.state(id) != Planned {
					t.Fatalf("payout %d is %s; %d requests are open", id, e.state(id), len(e.s.GasAsks()))
				}
			}
		})
	}
}

// One ledger on the Internet Computer cannot be reached, and many deposits wait there. Ethereum
// and the other asset of the same chain are paid all the same, and the deposits when it is back.
func TestOutageOfOneAssetHoldsUpNoOther(t *testing.T) {
	needsRules3(t)
	c := onFourChains(t)
	w := ethWallet(7)
	c.supplied(w, "icp", "100000000000", icpFee)
	c.estimating = true
	for i := range payouts.MaxGasAsks + 6 {
		c.some(3, KindInflow, c.inflowTo(c.open(ethWallet(100+i)), "usdc.icp", PurposeSupply, "5000000"))
	}
	c.time(1000)
	usdt := c.s.NextOutflow
	c.accepts(btcWallet(2), c.borrowUSDT("1000000000"))
	icp := c.withdraws(w, "icp", "1000000000", payeeICP, "20000").ID
	c.answer(func(a GasAsk) bool { return bytes.Equal(a.Data, []byte(ckUSDC)) })
	if c.state(usdt) != Planned || c.state(icp) != Planned {
		t.Fatalf("USDT is %s, ICP is %s", c.state(usdt), c.state(icp))
	}
	c.time(120_000)
	c.estimating = false
	for range 10 {
		c.time(15_000)
		for _, b := range c.payments() {
			if b.Chain == ICP {
				c.lands(b, tokenFee)
			}
		}
	}
	if got := c.s.Waiting.len(); got != 0 || c.s.Gas.len() != 0 {
		t.Errorf("after the outage %d addresses wait, and %d estimates are left", got, c.s.Gas.len())
	}
}
