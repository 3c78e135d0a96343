package payouts_test

import (
	"bytes"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// needs returns a cluster, of at least protocol version 2, whose members give the specified estimates.
func needs(t *testing.T, gas func(GasAsk) uint64) (*Cluster, Wallet) {
	t.Helper()
	c, _, w := Lent(t, func(g *Genesis) { g.Version = max(*InitialVersion, 2) }, Soon)
	c.Gas = gas
	return c, w
}

// A token's first holder costs a new storage slot. The gas limit is the members' estimate plus a quarter, and one lying
// member cannot move it. The test fails with the genesis's 100,000, and with the largest estimate.
func TestGasIsWhatTheChainSays(t *testing.T) {
	words := 0
	c, w := needs(t, nil)
	c.Estimating = true // by hand here
	o := c.Borrows(w)
	asks := c.State.GasAsks()
	if len(asks) != 1 || asks[payouts.GasKey(o)].To != TokenContract || len(c.Payments()) != 0 {
		t.Fatalf("asks %+v, %d payments", asks, len(c.Payments()))
	}
	for i, gas := range []uint64{1 << 60, 150_000, 160_000} {
		if len(c.Payments()) != 0 {
			t.Fatalf("planned after %d words", words)
		}
		c.Say(i, KindGas, []GasReport{{Of: payouts.GasKey(o), Gas: gas}})
		words++
	}
	b := c.Payment()
	if got := b.Newest().Ethereum.Gas; got != 200_000 {
		t.Errorf("gas limit %d, want 160,000 and a quarter", got)
	}
	// At 3 gwei and 2,500 USD: 200,000 gas are 1.5 USDT. Version 4 charges the estimate alone.
	if got := At(&c.State.Outflows, o).Fee; got != Num(map[bool]string{false: "1500000", true: "1200000"}[c.State.Has(core.MarketFees)]) {
		t.Errorf("fee %s", got)
	}
	if c.State.Gas.Len() != 0 {
		t.Error("what was planned is still estimated")
	}
}

// While USDT is paused, its payout waits and others continue. It is paid when the pause ends, or refunded in full after
// a day. The test fails if estimates never expire, or if expireQueue ignores refusedByToken after a first attempt.
func TestTokenThatPauses(t *testing.T) {
	paused := true
	c, w := needs(t, func(a GasAsk) uint64 {
		if paused && a.To == TokenContract {
			return 0
		}
		return 60_000
	})
	o := c.Borrows(w)
	c.Tick(20_000)
	if got := c.State.WaitsForPlan(At(&c.State.Outflows, o)); got.Code != GasUnknown || len(c.Payments()) != 0 {
		t.Fatalf("waits for %+v", got)
	}
	btc := c.State.NextOutflow
	c.Accepts(w, c.Payout(address.ActionWithdraw, "btc", "1000000", PayeeBTC(1), "50000"))
	c.Tick(1000)
	if At(&c.State.Outflows, btc).State != Planned {
		t.Errorf("Bitcoin waits for a token: %s", At(&c.State.Outflows, btc).State)
	}
	paused = false
	c.Tick(80_000)
	c.Refresh()
	c.FeeRate(Ethereum, Gwei, Gwei)
	c.Tick(1000)
	got := At(&c.State.Outflows, o)
	if got.State != Planned {
		t.Fatalf("after the pause: %+v", got)
	}

	// It reverts because the token was paused again meanwhile. Only the float pays for that.
	paused = true
	c.Some(3, KindFinal, c.FinalFact(At(&c.State.Batches, got.Batch), OutcomeReverted))
	c.Tick(1000)
	if got := At(&c.State.Outflows, o); got.State != Queued || len(At(&c.State.Accounts, AccountOf(c, w)).Refused) != 0 {
		t.Fatalf("reverted by its token: %+v", got)
	}
	c.Tick(60_000)
	c.State.Millis += c.State.Params.QueueSeconds * 1000
	for _, p := range []string{"btc", "eth", "usdt.eth"} {
		x := At(&c.State.Prices, p)
		x.Millis = c.State.Millis
		LendingOf(c.State).Prices.Put(p, x)
	}
	c.FeeRate(Ethereum, Gwei, Gwei)
	c.Tick(1000) // members are asked once more
	c.Tick(1000)
	if got := At(&c.State.Outflows, o); got.State != Refunded {
		t.Errorf("after a day of refusals: %+v", got)
	}
}

// A token that reverts despite successful estimates is not retried forever, and the user is not charged for it.
func TestTokenThatReverts(t *testing.T) {
	c, w := needs(t, nil)
	o := c.Borrows(w)
	for i := range payouts.MaxReverts + 1 {
		c.Some(3, KindFinal, c.FinalFact(c.Payment(), OutcomeReverted))
		want := Queued
		if i == payouts.MaxReverts {
			want = Refunded
		}
		if got := At(&c.State.Outflows, o).State; got != want {
			t.Fatalf("after %d reverts: %s", i+1, got)
		}
		c.Tick(1000)
	}
	if a := At(&c.State.Accounts, AccountOf(c, w)); len(a.Refused) != 0 || Num("10").Less(a.Position("usdt.eth").Debt) {
		t.Errorf("the client bears it: refused %v, owes %s", a.Refused, a.Position("usdt.eth").Debt)
	}
}

// If a contract accepts no ether, nothing is sent, the payout is refunded at once, and the same destination is rejected
// for a day.
func TestRecipientThatTakesNoEther(t *testing.T) {
	e := NewEthers(t)
	if e.State.Version < 2 {
		t.Skip("the first rules ask nobody")
	}
	w := ETHWallet(1)
	id := e.Open(w)
	at := e.At(id, PurposeSupply)
	e.Give(at, "1000000000000000000")
	e.Counts(at)
	e.Tick(1000)
	lands(e, e.Payment(), OutcomePaid)
	before, o := LendingOf(e.State).SupplyShares(id, "eth"), e.State.NextOutflow
	e.Gas = func(GasAsk) uint64 { return 0 }
	withdraw := e.Payout(address.ActionWithdraw, "eth", "100000000000000000", PayeeETH, "10000000000000000")
	e.Accepts(w, withdraw)
	e.Tick(1000)
	if got := At(&e.State.Outflows, o); got.State != Refunded || len(e.Payments()) != 0 || LendingOf(e.State).SupplyShares(id, "eth").Less(before) {
		t.Errorf("outflow %+v, shares %s, were %s", got, LendingOf(e.State).SupplyShares(id, "eth"), before)
	}
	if code := e.Ask(w, withdraw); code != DestinationRefused {
		t.Errorf("again: %s", code)
	}
}

// Creating an account costs more than the 21,000 gas of a transfer. The gas for the first token deposit at an address
// still arrives, and the sweep has as much as it was estimated to need.
func TestGasForANewAddress(t *testing.T) {
	c := Running(t, func(g *Genesis) { g.Version = 2 })
	c.Gas = func(a GasAsk) uint64 {
		if len(a.Data) == 0 {
			return 204_600
		}
		return 120_000
	}
	id := c.Open(ETHWallet(5))
	c.All(KindInflow, c.InflowTo(id, "usdt.eth", PurposeSupply, "500000000"))
	c.Tick(1000)
	gas := c.Payment()
	if got := gas.Newest().Ethereum.Gas; got != 255_750 {
		t.Errorf("gas limit %d of the transfer that makes the account", got)
	}
	c.Pay(gas)
	c.Tick(1000)
	sweep := c.Payment()
	if got := sweep.Newest().Ethereum; got.Gas != 150_000 || got.FeeCap != 3*Gwei {
		t.Errorf("sweep with %d gas at %d", got.Gas, got.FeeCap)
	}
	// The token keeps a hundredth: what arrives is credited.
	kept := Num("5000000")
	f := c.FinalFact(sweep, OutcomePaid)
	for _, wrong := range []string{"0", "500000000"} { // nothing, and all of it
		w := Num(wrong)
		f.Kept = &w
		if code := c.Say(0, KindFinal, f); code != Malformed {
			t.Errorf("%s kept: %s", wrong, code)
		}
	}
	f.Kept = &kept
	c.Some(3, KindFinal, f)
	if got := LendingOf(c.State).SupplyShares(id, "usdt.eth"); got != Num("495000000") {
		t.Errorf("credited %s", got)
	}
}

// One of two deposits at an address is missing because its block was reorganized. The other is credited. Without the
// rotation in wouldFail, neither is.
func TestMissingDepositHoldsUpNone(t *testing.T) {
	c := Running(t, func(g *Genesis) { g.Version = 2 })
	id := c.Open(ETHWallet(5))
	gone := c.InflowTo(id, "usdt.eth", PurposeSupply, "300000000")
	c.Gas = func(a GasAsk) uint64 { // 200 USDT are there
		if len(a.Data) > 0 && Num("200000000").Less(Must(fixed.FromBytes(bytes.TrimLeft(a.Data[36:], "\x00")))) {
			return 0
		}
		return 21_000
	}
	c.All(KindInflow, gone)
	there := c.InflowTo(id, "usdt.eth", PurposeSupply, "200000000")
	c.All(KindInflow, there)
	for range 6 {
		c.Tick(1000)
		for _, b := range c.Payments() {
			c.Pay(b)
		}
	}
	if a, b := At(&c.State.Inflows, there.ID), At(&c.State.Inflows, gone.ID); a.State != InflowCredited || b.State != InflowWaiting {
		t.Errorf("the one that is there: %+v, the other: %+v", a, b)
	}
}

// A token rejects one payee, as issuers do with blocklisted accounts. Other payees are paid first, because a payout
// that would fail does not keep its place in the queue.
func TestTokenThatRefusesOnePayee(t *testing.T) {
	listed := ETHWallet(77).ID.Address
	c, w := needs(t, func(a GasAsk) uint64 {
		if to := Must(address.ParseEthereum(listed)); bytes.Contains(a.Data, to[:]) {
			return 0
		}
		return 60_000
	})
	first := c.State.NextOutflow
	c.Accepts(w, c.Payout(address.ActionBorrow, "usdt.eth", "1000000000", listed, "10000000"))
	c.Tick(1000)
	other := c.Borrows(w)
	if a, b := At(&c.State.Outflows, first).State, At(&c.State.Outflows, other).State; a != Queued || b != Planned {
		t.Errorf("the one on the list is %s, the other is %s", a, b)
	}
}

// A user who withdraws everything, or asks for a fee before knowing the amount, is quoted for a real payment. A payment
// of zero creates no account and no holder, and costs a tenth. Clients of 0.1.0 name no payee, so their quote also
// covers a new account.
func TestQuoteReachesNewAccounts(t *testing.T) {
	e := NewEthers(t)
	if e.State.Version < 2 {
		t.Skip("the first rules ask nobody")
	}
	if ask, ok := e.State.PayoutCall("eth", PayeeETH, fixed.Int{}); !ok || ask.Value.IsZero() {
		t.Errorf("estimated with %s wei", ask.Value)
	}
	fee, _, _ := e.State.QuoteGas("eth", 204_600)
	if _, most, code := e.State.Quote("eth", PayeeETH, TenEther); code != OK || most.Less(fee) {
		t.Errorf("%s suggested, a new account takes %s (%s)", most, fee, code)
	}
}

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
			e.WidenGasWindow()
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
