package payouts_test

import (
	"bytes"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// answerEstimates has members estimate everything that is requested, except what they stay silent about.
func answerEstimates(c *Cluster, silent func(GasAsk) bool) {
	for of, ask := range c.State.GasAsks() {
		if !silent(ask) {
			c.Estimate(of, ask)
		}
	}
}

// withEther is a cluster in which each of the wallets has supplied one ether.
func withEther(t *testing.T, ws ...Wallet) *Ethers {
	e := NewEthers(t)
	for _, w := range ws {
		at := e.At(e.Open(w), PurposeSupply)
		e.Give(at, OneEther)
		e.Counts(at)
		e.Tick(1000)
		lands(e, e.Payment(), OutcomePaid)
	}
	e.Refresh()
	return e
}

// Members give no answer about one payee. Payouts to it hold up no other, however many they are
// and however long they stay.
func TestUnansweredEstimatesHoldUpNobody(t *testing.T) {
	NeedsRules3(t)
	odd := ETHWallet(77).ID.Address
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
			ws := []Wallet{ETHWallet(1)}
			for i := range tc.accounts {
				ws = append(ws, ETHWallet(10+i))
			}
			e := withEther(t, ws...)
			e.Deposit(AccountOf(e.Cluster, ws[0]), "usdt.eth", PurposeSupply, "5000000000")
			e.Estimating = true // by hand from here on
			for _, w := range ws[1:] {
				for range tc.each {
					e.Accepts(w, e.Payout(address.ActionWithdraw, "eth", "5000000000000000", odd, "1000000000000000"))
				}
			}
			// The later payouts meet the repeated requests, and wait for nothing.
			for _, rounds := range []int{tc.rounds, 1, 1, 1, 1, 1, 1} {
				id := e.State.NextOutflow
				e.Accepts(ws[0], e.Payout(address.ActionWithdraw, tc.pool, tc.units[:len(tc.units)-1], PayeeETH, tc.maxFee))
				for i := 0; i < rounds && e.StateOf(id) == Queued; i++ {
					e.RefreshFees()
					answerEstimates(e.Cluster, func(a GasAsk) bool { return a.To == odd })
				}
				if e.StateOf(id) != Planned {
					t.Fatalf("payout %d is %s; %d requests are open", id, e.StateOf(id), len(e.State.GasAsks()))
				}
			}
		})
	}
}

// One ledger on the Internet Computer cannot be reached, and many deposits wait there. Ethereum
// and the other asset of the same chain are paid all the same, and the deposits when it is back.
func TestOutageOfOneAssetHoldsUpNoOther(t *testing.T) {
	NeedsRules3(t)
	c := OnFourChains(t)
	w := ETHWallet(7)
	c.Supplied(w, "icp", "100000000000", ICPFee)
	c.Estimating = true
	for i := range payouts.MaxGasAsks + 6 {
		c.Some(3, KindInflow, c.InflowTo(c.Open(ETHWallet(100+i)), "usdc.icp", PurposeSupply, "5000000"))
	}
	c.Time(1000)
	usdt := c.State.NextOutflow
	c.Accepts(BTCWallet(2), c.BorrowUSDT("1000000000"))
	icp := c.Withdraws(w, "icp", "1000000000", PayeeICP, "20000").ID
	answerEstimates(c.Cluster, func(a GasAsk) bool { return bytes.Equal(a.Data, []byte(CKUSDC)) })
	if c.StateOf(usdt) != Planned || c.StateOf(icp) != Planned {
		t.Fatalf("USDT is %s, ICP is %s", c.StateOf(usdt), c.StateOf(icp))
	}
	c.Time(120_000)
	c.Estimating = false
	for range 10 {
		c.Time(15_000)
		for _, b := range c.Payments() {
			if b.Chain == ICP {
				c.Lands(b, TokenFee)
			}
		}
	}
	if got := c.State.Waiting.Len(); got != 0 || c.State.Gas.Len() != 0 {
		t.Errorf("after the outage %d addresses wait, and %d estimates are left", got, c.State.Gas.Len())
	}
}
