package ledger

import (
	"bytes"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// needs is a cluster, of at least the second rules, whose members' nodes estimate as told.
func needs(t *testing.T, gas func(GasAsk) uint64) (*cluster, wallet) {
	t.Helper()
	c, _, w := lent(t, func(g *Genesis) { g.Version = max(*rules, 2) }, soon)
	c.gas = gas
	return c, w
}

func (c *cluster) borrows(w wallet) uint64 {
	c.t.Helper()
	id := c.s.NextOutflow
	if code := c.ask(w, c.borrowUSDT("1000000000")); code != OK {
		c.t.Fatal(code)
	}
	c.tick(1000)
	return id
}

// The first holder of a token costs a new slot: the limit is what members estimate, with a
// quarter of room, and one of them who lies does not move it. Seen failing with the
// genesis' 100,000 and with the largest word.
func TestGasIsWhatTheChainSays(t *testing.T) {
	words := 0
	c, w := needs(t, nil)
	c.estimating = true // by hand here
	o := c.borrows(w)
	asks := c.s.GasAsks()
	if len(asks) != 1 || asks[payouts.GasKey(o)].To != coreToken || len(c.payments()) != 0 {
		t.Fatalf("asks %+v, %d payments", asks, len(c.payments()))
	}
	for i, gas := range []uint64{1 << 60, 150_000, 160_000} {
		if len(c.payments()) != 0 {
			t.Fatalf("planned after %d words", words)
		}
		c.say(i, KindGas, []GasReport{{Of: payouts.GasKey(o), Gas: gas}})
		words++
	}
	b := c.payment()
	if got := b.Newest().Ethereum.Gas; got != 200_000 {
		t.Errorf("gas limit %d, want 160,000 and a quarter", got)
	}
	// At 3 gwei and 2,500 USD: 200,000 gas are 1.5 USDT. Version 4 charges the estimate alone.
	if got := c.s.Outflows.at(o).Fee; got != n(map[bool]string{false: "1500000", true: "1200000"}[c.s.Has(core.MarketFees)]) {
		t.Errorf("fee %s", got)
	}
	if c.s.Gas.len() != 0 {
		t.Error("what was planned is still estimated")
	}
}

// USDT is paused: the payout waits, others go on, and it is paid when the pause ends. After
// a day it is given back whole. Seen failing with estimates that never grow old, and
// without refusedByToken in expireQueue after a first try.
func TestTokenThatPauses(t *testing.T) {
	paused := true
	c, w := needs(t, func(a GasAsk) uint64 {
		if paused && a.To == coreToken {
			return 0
		}
		return 60_000
	})
	o := c.borrows(w)
	c.tick(20_000)
	if got := c.s.WaitsForPlan(c.s.Outflows.at(o)); got.Code != GasUnknown || len(c.payments()) != 0 {
		t.Fatalf("waits for %+v", got)
	}
	btc := c.s.NextOutflow
	c.accepts(w, c.payout(address.ActionWithdraw, "btc", "1000000", payeeBTC(1), "50000"))
	c.tick(1000)
	if c.s.Outflows.at(btc).State != Planned {
		t.Errorf("Bitcoin waits for a token: %s", c.s.Outflows.at(btc).State)
	}
	paused = false
	c.tick(80_000)
	c.refresh()
	c.feeRate(Ethereum, gweiCore, gweiCore)
	c.tick(1000)
	got := c.s.Outflows.at(o)
	if got.State != Planned {
		t.Fatalf("after the pause: %+v", got)
	}

	// It reverts, since the token paused again meanwhile: nobody pays for that but the float.
	paused = true
	c.some(3, KindFinal, c.finalFact(c.s.Batches.at(got.Batch), OutcomeReverted))
	c.tick(1000)
	if got := c.s.Outflows.at(o); got.State != Queued || len(c.s.Accounts.at(accountOf(c, w)).Refused) != 0 {
		t.Fatalf("reverted by its token: %+v", got)
	}
	c.tick(60_000)
	c.s.Millis += c.s.Params.QueueSeconds * 1000
	for _, p := range []string{"btc", "eth", "usdt.eth"} {
		x := c.s.Prices.at(p)
		x.Millis = c.s.Millis
		c.s.Prices.put(p, x)
	}
	c.feeRate(Ethereum, gweiCore, gweiCore)
	c.tick(1000) // members are asked once more
	c.tick(1000)
	if got := c.s.Outflows.at(o); got.State != Refunded {
		t.Errorf("after a day of refusals: %+v", got)
	}
}

// A token that reverts whatever members estimate is not tried for ever, and its payee is
// not to blame. Seen failing with the client paying for it.
func TestTokenThatReverts(t *testing.T) {
	c, w := needs(t, nil)
	o := c.borrows(w)
	for i := range payouts.MaxReverts + 1 {
		c.some(3, KindFinal, c.finalFact(c.payment(), OutcomeReverted))
		want := Queued
		if i == payouts.MaxReverts {
			want = Refunded
		}
		if got := c.s.Outflows.at(o).State; got != want {
			t.Fatalf("after %d reverts: %s", i+1, got)
		}
		c.tick(1000)
	}
	if a := c.s.Accounts.at(accountOf(c, w)); len(a.Refused) != 0 || n("10").Less(a.Position("usdt.eth").Debt) {
		t.Errorf("the client bears it: refused %v, owes %s", a.Refused, a.Position("usdt.eth").Debt)
	}
}

// A contract that takes no ether: nothing is sent, everything is back at once, and the
// same destination is refused for a day. Seen failing with the payment sent.
func TestRecipientThatTakesNoEther(t *testing.T) {
	e := newEthers(t)
	if e.s.Version < 2 {
		t.Skip("the first rules ask nobody")
	}
	w := ethWallet(1)
	id := e.open(w)
	at := e.at(id, PurposeSupply)
	e.give(at, "1000000000000000000")
	e.counts(at)
	e.tick(1000)
	e.lands(e.payment(), OutcomePaid)
	before, o := lendingOf(e.s).SupplyShares(id, "eth"), e.s.NextOutflow
	e.gas = func(GasAsk) uint64 { return 0 }
	withdraw := e.payout(address.ActionWithdraw, "eth", "100000000000000000", payeeETH, "10000000000000000")
	e.accepts(w, withdraw)
	e.tick(1000)
	if got := e.s.Outflows.at(o); got.State != Refunded || len(e.payments()) != 0 || lendingOf(e.s).SupplyShares(id, "eth").Less(before) {
		t.Errorf("outflow %+v, shares %s, were %s", got, lendingOf(e.s).SupplyShares(id, "eth"), before)
	}
	if code := e.ask(w, withdraw); code != DestinationRefused {
		t.Errorf("again: %s", code)
	}
}

// A new account costs more than a transfer: gas for the first token deposit at an address
// gets there, and the sweep has what it was estimated to need. Seen failing with 21,000.
func TestGasForANewAddress(t *testing.T) {
	c := running(t, func(g *Genesis) { g.Version = 2 })
	c.gas = func(a GasAsk) uint64 {
		if len(a.Data) == 0 {
			return 204_600
		}
		return 120_000
	}
	id := c.open(ethWallet(5))
	c.all(KindInflow, c.inflowTo(id, "usdt.eth", PurposeSupply, "500000000"))
	c.tick(1000)
	gas := c.payment()
	if got := gas.Newest().Ethereum.Gas; got != 255_750 {
		t.Errorf("gas limit %d of the transfer that makes the account", got)
	}
	c.pay(gas)
	c.tick(1000)
	sweep := c.payment()
	if got := sweep.Newest().Ethereum; got.Gas != 150_000 || got.FeeCap != 3*gweiCore {
		t.Errorf("sweep with %d gas at %d", got.Gas, got.FeeCap)
	}
	// The token keeps a hundredth: what arrives is credited.
	kept := n("5000000")
	f := c.finalFact(sweep, OutcomePaid)
	for _, wrong := range []string{"0", "500000000"} { // nothing, and all of it
		w := n(wrong)
		f.Kept = &w
		if code := c.say(0, KindFinal, f); code != Malformed {
			t.Errorf("%s kept: %s", wrong, code)
		}
	}
	f.Kept = &kept
	c.some(3, KindFinal, f)
	if got := lendingOf(c.s).SupplyShares(id, "usdt.eth"); got != n("495000000") {
		t.Errorf("credited %s", got)
	}
}

// Of two deposits at one address one is not there, since its block was undone: the other is
// credited. Seen failing without wouldFail's turn: none was.
func TestMissingDepositHoldsUpNone(t *testing.T) {
	c := running(t, func(g *Genesis) { g.Version = 2 })
	id := c.open(ethWallet(5))
	gone := c.inflowTo(id, "usdt.eth", PurposeSupply, "300000000")
	c.gas = func(a GasAsk) uint64 { // 200 USDT are there
		if len(a.Data) > 0 && n("200000000").Less(must(fixed.FromBytes(bytes.TrimLeft(a.Data[36:], "\x00")))) {
			return 0
		}
		return 21_000
	}
	c.all(KindInflow, gone)
	there := c.inflowTo(id, "usdt.eth", PurposeSupply, "200000000")
	c.all(KindInflow, there)
	for range 6 {
		c.tick(1000)
		for _, b := range c.payments() {
			c.pay(b)
		}
	}
	if a, b := c.s.Inflows.at(there.ID), c.s.Inflows.at(gone.ID); a.State != InflowCredited || b.State != InflowWaiting {
		t.Errorf("the one that is there: %+v, the other: %+v", a, b)
	}
}

// A token refuses one payee, as issuers do with accounts on a list: others are paid before
// him. Seen failing while what would fail kept its place: "the other is QUEUED".
func TestTokenThatRefusesOnePayee(t *testing.T) {
	listed := ethWallet(77).id.Address
	c, w := needs(t, func(a GasAsk) uint64 {
		if to := must(address.ParseEthereum(listed)); bytes.Contains(a.Data, to[:]) {
			return 0
		}
		return 60_000
	})
	first := c.s.NextOutflow
	c.accepts(w, c.payout(address.ActionBorrow, "usdt.eth", "1000000000", listed, "10000000"))
	c.tick(1000)
	other := c.borrows(w)
	if a, b := c.s.Outflows.at(first).State, c.s.Outflows.at(other).State; a != Queued || b != Planned {
		t.Errorf("the one on the list is %s, the other is %s", a, b)
	}
}

// Who withdraws all, or asks for a fee before he knows the amount, is quoted for a payment:
// one of nothing makes no account and no holder, and costs a tenth. Programs of 0.1.0 name
// nobody, and what is suggested to them pays a new account too.
func TestQuoteReachesNewAccounts(t *testing.T) {
	e := newEthers(t)
	if e.s.Version < 2 {
		t.Skip("the first rules ask nobody")
	}
	if ask, ok := e.s.PayoutCall("eth", payeeETH, fixed.Int{}); !ok || ask.Value.IsZero() {
		t.Errorf("estimated with %s wei", ask.Value)
	}
	fee, _, _ := e.s.QuoteGas("eth", 204_600)
	if _, most, code := e.s.Quote("eth", payeeETH, etherCore); code != OK || most.Less(fee) {
		t.Errorf("%s suggested, a new account takes %s (%s)", most, fee, code)
	}
}
