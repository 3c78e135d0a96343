package payouts_test

import (
	"bytes"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// The ledger owns the sequence: contiguous, one anchor each, and the token
// transfer pays the net amount to the address that was signed.
func TestEthereumPlan(t *testing.T) {
	c, w, o, b := Borrowed(t)
	c.WidenGasWindow()
	tx := b.Newest().Ethereum
	hot := c.Hot()
	if tx.From != hot.Address || tx.Sequence != 0 || b.Anchor != EthereumAnchor(hot.Address, 0) || tx.ChainID != 1337 || tx.To != TokenContract {
		t.Fatalf("transaction %+v under %s", tx, b.Anchor)
	}
	payee := Must(address.ParseEthereum(PayeeETH))
	want := append([]byte{0xa9, 0x05, 0x9c, 0xbb}, make([]byte, 12)...)
	want = append(want, payee[:]...)
	net := o.Net.Bytes()
	want = append(want, make([]byte, 32-len(net))...)
	want = append(want, net...)
	if !bytes.Equal(tx.Data, want) || !tx.Value.IsZero() {
		t.Errorf("data %x, want %x", tx.Data, want)
	}
	// 100,000 gas at 2·base + tip = 3 gwei, ETH at 2,500: 0.75 USDT. Version 4 charges the estimate of 80,000.
	fee := map[bool]fixed.Int{false: Num("750000"), true: Num("600000")}[c.State.Has(core.MarketFees)]
	if tx.FeeCap != 3*Gwei || tx.Gas != 100_000 || o.Fee != fee || o.Net != LessOrZero(Num("1000000000"), fee) {
		t.Errorf("fee cap %d, fee %s, net %s", tx.FeeCap, o.Fee, o.Net)
	}
	for i := range uint64(3) {
		c.Accepts(w, c.BorrowUSDT("100000000"))
		c.Tick(1000)
		bs := c.Payments()
		last := bs[len(bs)-1]
		if got := last.Newest().Ethereum.Sequence; got != i+1 || last.Anchor != EthereumAnchor(hot.Address, i+1) {
			t.Errorf("sequence %d under %s", got, last.Anchor)
		}
	}
	if s := CustodyOf(c.State).Senders.At(hot.Address); s.Next != 4 || s.Open != 4 {
		t.Errorf("sender %+v", s)
	}
}

// Sixteen in flight per sender: the next waits and comes when one is final.
func TestEthereumInFlight(t *testing.T) {
	c, lender, borrower := Lent(t)
	c.WidenGasWindow()
	for range MaxAccountOpen {
		c.Accepts(borrower, c.BorrowUSDT("10000000"), func(a *address.Command) { a.MaxFee = c.State.Grammar().Amount("usdt.eth", "5000000") })
	}
	c.Accepts(lender, c.Payout(address.ActionWithdraw, "usdt.eth", "10000000", PayeeETH, "5000000"))
	c.Tick(1000)
	if got := len(c.Payments()); got != payouts.MaxSenderInFlight || c.State.Queue.Len() != 1 {
		t.Fatalf("%d in flight, %d waiting", got, c.State.Queue.Len())
	}
	c.Pay(c.Payments()[0])
	c.Tick(1000)
	if got := len(c.Payments()); got != payouts.MaxSenderInFlight || c.State.Queue.Len() != 0 {
		t.Errorf("%d in flight, %d waiting", got, c.State.Queue.Len())
	}
}

// Paid: the client's fee is the pool's, the gas came from the float.
func TestEthereumPaid(t *testing.T) {
	c, w, o, b := Borrowed(t)
	pool, float := At(&c.State.Pools, "usdt.eth"), CustodyOf(c.State).Senders.At(c.Hot().Address).Float
	f := c.FinalFact(b, OutcomePaid)
	c.Pay(b)
	after := At(&c.State.Pools, "usdt.eth")
	if got := At(&c.State.Outflows, o.ID); got.State != Paid {
		t.Fatalf("outflow %+v", got)
	}
	if gain := Must(fixed.Sub(after.Cash, pool.Cash)); gain != o.Fee || !pool.TreasuryShares.Less(after.TreasuryShares) {
		t.Errorf("the pool gained %s of the fee %s", gain, o.Fee)
	}
	s := CustodyOf(c.State).Senders.At(c.Hot().Address)
	if want := Must(fixed.Sub(float, f.Fee)); s.Float != want || s.Open != 0 {
		t.Errorf("float %s, want %s", s.Float, want)
	}
	if debt := At(&c.State.Accounts, AccountOf(c, w)).Position("usdt.eth").Debt; debt.Less(Num("999999000")) {
		t.Errorf("debt %s: the whole amount is owed", debt)
	}
}

// "ETH outflow reverts: sequence consumed; UNPAID_PROVEN at finalized; refunded
// once, gross − gas; no retry; destination refused 24 h" (spec: outflows §10, 33).
// Of tokens so under the first rules; since then see TestTokenThatReverts.
func TestFault33_EthereumReverts(t *testing.T) {
	c, w, o, b := Borrowed(t, UnderFirstRules)
	id := AccountOf(c, w)
	f := c.FinalFact(b, OutcomeReverted)
	c.All(KindSpent, c.SpentFact(b))
	c.Some(3, KindFinal, f)
	got := At(&c.State.Outflows, o.ID)
	if got.State != Refunded || !At(&c.State.Batches, b.ID).Done || At(&c.State.Accounts, id).Outflows != 0 {
		t.Fatalf("outflow %+v", got)
	}
	// 50,000 gwei at 2,500 USD: 0.125 USDT stay owed, and a little interest.
	debt := At(&c.State.Accounts, id).Position("usdt.eth").Debt
	if debt.Less(Num("124000")) || Num("126000").Less(debt) {
		t.Errorf("debt after the refund %s shares, want the gas alone", debt)
	}
	if s := CustodyOf(c.State).Senders.At(c.Hot().Address); s.Next != 1 || s.Open != 0 {
		t.Errorf("sender %+v: the sequence is consumed", s)
	}
	before := Frame(c.State)
	for i := range c.Keys {
		c.Say(i, KindFinal, f)
	}
	if Frame(c.State) != before {
		t.Error("refunded twice")
	}
	c.Tick(1000)
	if len(c.Payments()) != 0 || c.State.Queue.Len() != 0 {
		t.Error("a reverted payout is tried again")
	}
	reverted := c.State.Millis
	if code := c.Ask(w, c.BorrowUSDT("1000000000")); code != DestinationRefused {
		t.Errorf("the same destination: %s", code)
	}
	// For a day, and for this account alone. The day is a jump here: the ledger
	// compares nothing but its own time.
	for after, want := range map[uint64]Code{payouts.RefusedDestinationMillis - 10_000: DestinationRefused, payouts.RefusedDestinationMillis + 1: OK} {
		v := *c
		v.State = c.State.View()
		v.State.Millis = reverted + after
		for _, a := range []string{"btc", "eth", "usdt.eth"} {
			p := At(&v.State.Prices, a)
			p.Millis = v.State.Millis
			LendingOf(v.State).Prices.Put(a, p)
		}
		r := At(&v.State.Rates, Ethereum)
		r.Millis = v.State.Millis
		PayoutsOf(v.State).Rates.Put(Ethereum, r)
		if code := v.State.Apply(Command{Intent: w.Sign(v.Text(w, v.BorrowUSDT("1000000000")))}); code != want {
			t.Errorf("%d ms later: %s, want %s", after, code, want)
		}
	}
}

// Plants a token that succeeds and moves nothing: "ERC-20 status 1, no Transfer
// log: HOLD; not paid again" (spec: outflows §10, 34).
func TestFault34_SuccessWithoutLog(t *testing.T) {
	c, _, o, b := Borrowed(t)
	c.All(KindSpent, c.SpentFact(b))
	c.Some(3, KindFinal, c.FinalFact(b, OutcomeUnclear))
	if At(&c.State.Outflows, o.ID).State != Hold || c.State.HaltOf("usdt.eth") == "" {
		t.Fatalf("outflow %s, halt %q", At(&c.State.Outflows, o.ID).State, c.State.HaltOf("usdt.eth"))
	}
	if all := c.State.OutflowsHalt != ""; all != (c.State.Version < 2) || !all && c.State.HaltOf("btc") != "" {
		t.Errorf("a token's trouble halts everything: %q, Bitcoin: %q", c.State.OutflowsHalt, c.State.HaltOf("btc"))
	}
	c.Tick(700_000)
	if len(c.Payments()) != 0 || At(&c.State.Pools, "usdt.eth").Reserved != o.Gross {
		t.Error("what is held was paid again or given back")
	}
}

// Plants a rate above what was signed: "if the rate rises later the outflow waits, without holding up others, and is
// refunded after 24 h" (spec: outflows R-11; §10, 58).
func TestFault58_FeeRisesAboveMaxFee(t *testing.T) {
	c, lender, _ := Lent(t)
	cheap := c.State.NextOutflow
	c.Accepts(lender, c.Payout(address.ActionWithdraw, "usdt.eth", "100000000", PayeeETH, "750000"))
	rate := At(&c.State.Rates, Ethereum)
	rate.Rate = 2 * Gwei
	rise := func() {
		rate.Millis = c.State.Millis
		PayoutsOf(c.State).Rates.Put(Ethereum, rate)
	}
	rise()
	dear := c.State.NextOutflow
	c.Accepts(lender, c.Payout(address.ActionWithdraw, "usdt.eth", "100000000", PayeeETH, "10000000"))
	shares := LendingOf(c.State).SupplyShares(AccountOf(c, lender), "usdt.eth")
	c.Tick(1000)
	if a, b := At(&c.State.Outflows, cheap).State, At(&c.State.Outflows, dear).State; a != Queued || b != Planned {
		t.Fatalf("the cheap one is %s, the one behind it %s", a, b)
	}
	limit := c.State.Params.QueueSeconds * 1000
	c.State.Millis = At(&c.State.Outflows, cheap).Created + limit
	c.State.LastTick = c.State.Time() / lending.AccrualSeconds
	rise()
	ExecutionOf(c.State).Expire(Keys(&c.State.Queue))
	if got := At(&c.State.Outflows, cheap).State; got != Queued {
		t.Fatalf("at the limit it is %s", got)
	}
	c.Tick(1)
	if got := At(&c.State.Outflows, cheap).State; got != Refunded {
		t.Errorf("after 24 h it is %s", got)
	}
	if got := LendingOf(c.State).SupplyShares(AccountOf(c, lender), "usdt.eth"); !shares.Less(got) {
		t.Error("the supply did not come back")
	}
}

// The gates are checked at every plan, so the leader cannot hold a borrow back and enter it at the old
// price (spec: outflows R-12, and §10, 59). Seen failing with a retry in place of the cancel.
func TestFault59_GatesAtEveryPlan(t *testing.T) {
	c, _, w := Lent(t)
	ask := func(units string) uint64 {
		t.Helper()
		id := c.State.NextOutflow
		c.Accepts(w, c.BorrowUSDT(units))
		return id
	}
	id := AccountOf(c, w)
	first := ask("30000000000")
	set := func(btc string) { // between two ticks: a price, and no time
		p := At(&c.State.Prices, "btc")
		p.Low, p.High, p.Millis = Num(btc), Num(btc), c.State.Millis
		LendingOf(c.State).Prices.Put("btc", p)
	}
	// Cannot be evaluated: it waits.
	p := At(&c.State.Prices, "btc")
	stale := p
	stale.Millis -= 200_000
	LendingOf(c.State).Prices.Put("btc", stale)
	if c.Tick(1000); At(&c.State.Outflows, first).State != Queued {
		t.Fatalf("with a stale price it is %s", At(&c.State.Outflows, first).State)
	}
	// Fails before any plan: refunded, nothing paid, nothing owed.
	set("3000000000000")
	if c.Tick(1000); At(&c.State.Outflows, first).State != Refunded {
		t.Fatalf("after the fall it is %s", At(&c.State.Outflows, first).State)
	}
	if a := At(&c.State.Accounts, id); a.Outflows != 0 || Num("1000000").Less(a.Position("usdt.eth").Debt) {
		t.Errorf("account %+v", a)
	}
	// Fails after a plan: cancelled on the chain, and not given back without proof.
	set("5000000000000")
	second := ask("30000000000")
	c.Tick(1000)
	b := c.Payment()
	set("3000000000000")
	c.State.Millis = b.Newest().Deadline
	c.State.LastTick = c.State.Time() / lending.AccrualSeconds
	for _, a := range []string{"btc", "eth", "usdt.eth"} {
		p := At(&c.State.Prices, a)
		p.Millis = c.State.Millis
		LendingOf(c.State).Prices.Put(a, p)
	}
	c.Tick(1000)
	b = At(&c.State.Batches, b.ID)
	if a := b.Newest(); a.Kind != AttemptCancel || !a.Cancels() || a.Ethereum.Sequence != b.Attempts[0].Ethereum.Sequence || At(&c.State.Outflows, second).State != Cancelling {
		t.Fatalf("attempt %+v, outflow %s", a, At(&c.State.Outflows, second).State)
	}
	c.All(KindFinal, c.FinalFact(b, OutcomeSelf))
	if got := At(&c.State.Outflows, second); got.State != Refunded || got.Binding != 0 {
		t.Errorf("with the cancel final it is %+v", got)
	}
	set("5000000000000")
	// A paused pool stops the plan and refunds nothing.
	third := ask("20000000")
	pool := At(&c.State.Pools, "usdt.eth")
	pool.Paused = true
	LendingOf(c.State).Pools.Put("usdt.eth", pool)
	if c.Tick(1000); At(&c.State.Outflows, third).State != Queued {
		t.Errorf("while paused it is %s", At(&c.State.Outflows, third).State)
	}
}

// A token deposit is credited when its sweep is final, and not before.
func TestSweep(t *testing.T) {
	c := Running(t)
	w := ETHWallet(5)
	id := c.Open(w)
	f := c.InflowTo(id, "usdt.eth", PurposeSupply, "500000000")
	c.All(KindInflow, f)
	credited := func() bool { return !LendingOf(c.State).SupplyShares(id, "usdt.eth").IsZero() }
	if in := At(&c.State.Inflows, f.ID); in.State != InflowWaiting || credited() {
		t.Fatalf("inflow %+v", in)
	}
	c.Tick(1000)
	gas := c.Payment()
	og := At(&c.State.Outflows, gas.Outflows[0])
	if og.Kind != OutflowGas || og.To != f.Address || og.Account != "" || gas.Newest().Ethereum.Value != og.Net || len(gas.Newest().Ethereum.Data) != 0 {
		t.Fatalf("first %+v", og)
	}
	if c.Tick(10_000); len(c.Payments()) != 1 {
		t.Fatal("the sweep is planned before its gas is final")
	}
	c.Pay(gas)
	if got := CustodyOf(c.State).Senders.At(f.Address).Float; got != og.Net || credited() {
		t.Fatalf("float of the deposit address %s", got)
	}
	c.Tick(1000)
	sweep := c.Payment()
	os, tx := At(&c.State.Outflows, sweep.Outflows[0]), sweep.Newest().Ethereum
	if os.Kind != OutflowSweep || tx.From != f.Address || tx.To != TokenContract || os.To != c.Hot().Address || os.Net != f.Amount {
		t.Fatalf("second %+v with %+v", os, tx)
	}
	if max := Must(fixed.Mul(fixed.New(tx.Gas), fixed.New(tx.FeeCap))); og.Net.Less(max) {
		t.Errorf("the sweep may cost %s, its address has %s", max, og.Net)
	}
	c.All(KindSpent, c.SpentFact(sweep))
	if credited() {
		t.Fatal("credited before the sweep is final")
	}
	// A deposit that arrives meanwhile waits for a sweep of its own.
	later := c.InflowTo(id, "usdt.eth", PurposeSupply, "700000000")
	c.All(KindInflow, later)
	if c.Tick(10_000); len(c.Payments()) != 1 {
		t.Fatal("two sweeps of one address at once")
	}
	c.Some(3, KindFinal, c.FinalFact(sweep, OutcomePaid))
	if got := LendingOf(c.State).SupplyShares(id, "usdt.eth"); got != c.LessFees(id, "500000000") {
		t.Fatalf("credited %s", got)
	}
	if in := At(&c.State.Inflows, f.ID); in.State != InflowCredited {
		t.Errorf("inflow %+v", in)
	}
	for range 2 {
		c.Tick(1000)
		c.Pay(c.Payment())
	}
	if got := LendingOf(c.State).SupplyShares(id, "usdt.eth"); got != c.LessFees(id, "1200000000") {
		t.Errorf("with the second deposit %s", got)
	}
	if in := At(&c.State.Inflows, later.ID); in.State != InflowCredited {
		t.Errorf("second inflow %+v", in)
	}
}

// A reverted sweep credits nothing and is tried again.
func TestSweepReverted(t *testing.T) {
	c := Running(t)
	id := c.Open(ETHWallet(5))
	f := c.InflowTo(id, "usdt.eth", PurposeSupply, "500000000")
	c.All(KindInflow, f)
	c.Tick(1000)
	c.Pay(c.Payment())
	c.Tick(1000)
	sweep := c.Payment()
	c.Some(3, KindFinal, c.FinalFact(sweep, OutcomeReverted))
	if in := At(&c.State.Inflows, f.ID); in.State != InflowWaiting || in.Outflow != 0 || !LendingOf(c.State).SupplyShares(id, "usdt.eth").IsZero() {
		t.Fatalf("inflow %+v", in)
	}
	for range 2 { // gas for what the revert took, then the sweep
		c.Tick(1000)
		for _, b := range c.Payments() {
			if o := At(&c.State.Outflows, b.Outflows[0]); o.Kind == OutflowSweep && b.Newest().Ethereum.Sequence != 1 {
				t.Errorf("the second sweep has sequence %d", b.Newest().Ethereum.Sequence)
			}
			c.Pay(b)
		}
	}
	if got := LendingOf(c.State).SupplyShares(id, "usdt.eth"); got != c.LessFees(id, "500000000") {
		t.Errorf("credited %s", got)
	}
}

// A deposit worth less than ten times its sweep waits at its address until
// more arrives, and then all of it is credited.
func TestSweepWaitsForMore(t *testing.T) {
	c := Running(t, UnderRules(min(*InitialVersion, 2))) // TestSweepMinimumCoversTheWholeWay has the later rules
	id := c.Open(ETHWallet(5))
	a := c.InflowTo(id, "usdt.eth", PurposeSupply, "7000000") // ten sweeps cost 7.5 USDT
	c.All(KindInflow, a)
	if c.Tick(60_000); len(c.Payments()) != 0 || c.State.Queue.Len() != 0 || At(&c.State.Inflows, a.ID).State != InflowWaiting {
		t.Fatal("a sweep is planned that costs more than a tenth of what it brings")
	}
	c.Refresh()
	b := c.InflowTo(id, "usdt.eth", PurposeSupply, "900000")
	c.All(KindInflow, b)
	for range 2 {
		c.Tick(1000)
		c.Pay(c.Payment())
	}
	// 0.9 USDT alone is below min_supply: claimable, never lost.
	if got := LendingOf(c.State).SupplyShares(id, "usdt.eth"); got != Num("7000000") {
		t.Errorf("credited %s", got)
	}
	if e := At(&c.State.Suspense, id+"/usdt.eth"); e.Amount != Num("900000") || e.Reason != string(BelowMin) {
		t.Errorf("suspense %+v", e)
	}
}

// The genesis float is booked once, at Q, when all of it is there.
func TestFloats(t *testing.T) {
	c := NewCluster(t)
	c.Tick(1000)
	c.Tick(1000)
	c.Keygen()
	c.Flip()
	hot := c.Hot()
	short := FloatFact{Chain: Ethereum, Address: hot.Address, Amount: Must(fixed.Sub(TenEther, fixed.New(1)))}
	c.All(KindFloat, short)
	f := FloatFact{Chain: Ethereum, Address: hot.Address, Amount: TenEther}
	c.Some(2, KindFloat, f)
	if s := CustodyOf(c.State).Senders.At(hot.Address); s.Booked || !s.Float.IsZero() {
		t.Fatalf("sender %+v", s)
	}
	c.Say(2, KindFloat, f)
	c.All(KindFloat, f)
	if s := CustodyOf(c.State).Senders.At(hot.Address); !s.Booked || s.Float != TenEther {
		t.Errorf("sender %+v", s)
	}
}
