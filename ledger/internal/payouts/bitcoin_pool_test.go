package payouts_test

import (
	"fmt"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// Exactly 50,000 is boosted, 50,001 is not; the boosted one waits for the mark
// even if it is alone, the standard one does not (spec: outflows §6.2).
func TestFault20_TiersAtTheLimit(t *testing.T) {
	c, w := Tiers(t, 4)
	at, above := c.Small(w, "50000", 1, "10000"), c.Small(w, "50001", 2, "10000")
	if a, b := At(&c.State.Outflows, at), At(&c.State.Outflows, above); !a.Boosted || b.Boosted {
		t.Fatalf("50,000 boosted %v, 50,001 boosted %v", a.Boosted, b.Boosted)
	}
	if c.State.Two.Boost != 50_000 || c.State.Two.Pending != 50_000 {
		t.Errorf("book %+v", c.State.Two)
	}
	c.Tick(1000)
	if a, b := At(&c.State.Outflows, at), At(&c.State.Outflows, above); a.State != Queued || b.State != Planned || c.BatchOf(above).Vault != address.RoleMinter {
		t.Fatalf("at once: %s and %s", a.State, b.State)
	}
	// 50,000 of Boost are not paid back, 50,001 would be: whatever the time.
	c.Tick(payouts.BurnSeconds * 1000)
	if c.State.Two.Boost != 50_000 || c.State.Two.Recoup != 0 {
		t.Errorf("burnt at exactly 50,000: %+v", c.State.Two)
	}
	c.Round()
	b := c.BatchOf(at)
	if At(&c.State.Outflows, at).State != Planned || b.Vault != address.RolePool || len(b.Outflows) != 1 {
		t.Fatalf("after the mark: %+v", At(&c.State.Outflows, at))
	}
	pool, _ := c.State.Vault(Bitcoin, address.RolePool)
	for _, in := range b.Newest().Bitcoin.Inputs {
		if At(&c.State.Coins, in.Outpoint).Address != pool.Address {
			t.Errorf("P pays with a coin of M: %+v", in)
		}
	}
	c.Pay(b)
	if got := c.State.Two; got.Pending != 0 || got.Fronted != 50_000 || got.Gained != payouts.Sats(At(&c.State.Outflows, at).Fee) {
		t.Errorf("book %+v", got)
	}
	c.Small(w, "5100", 3, "4000")
	c.Tick(payouts.BurnSeconds * 1000)
	if c.State.Two.Boost != 0 || c.State.Two.Recoup != 55_100 {
		t.Errorf("not burnt at 55,100: %+v", c.State.Two)
	}
}

// Plants a burn task that runs again and again, with another leader's clock in
// between: one burn, one recoup, one payment, and the book of P fits (spec:
// outflows W8). Seen failing with Boost left as it was after the burn.
func TestFault21_BurnOnce(t *testing.T) {
	c, w := Tiers(t, 4)
	for i := range 3 {
		c.Small(w, "40000", i, "10000")
	}
	recoups := func() (ids []uint64) {
		for id, o := range c.State.Outflows.All() {
			if o.Kind == OutflowRecoup {
				ids = append(ids, id)
			}
		}
		return ids
	}
	c.Tick(payouts.BurnSeconds * 1000)
	for range 5 {
		ExecutionOf(c.State).BurnBoost()
		LendingOf(c.State).Accounts.Fold()
		c.Tick(1000)
	}
	ids := recoups()
	if len(ids) != 1 || At(&c.State.Outflows, ids[0]).Gross != fixed.New(120_000) {
		t.Fatalf("recoups %v", ids)
	}
	b := c.BatchOf(ids[0])
	if b.Vault != address.RoleMinter {
		t.Fatalf("the recoup is paid by %s", b.Vault)
	}
	pool, _ := c.State.Vault(Bitcoin, address.RolePool)
	sum := func() (n uint64) {
		for _, k := range c.State.Coins.All() {
			if k.Address == pool.Address {
				n += k.Sats
			}
		}
		return n
	}
	before := sum()
	c.Pay(b)
	o := At(&c.State.Outflows, ids[0])
	if o.State != Paid || sum() != before+payouts.Sats(o.Net) || c.State.Two.Recoup != 0 {
		t.Errorf("outflow %+v, P went from %d to %d, %+v", o, before, sum(), c.State.Two)
	}
	c.Round()
	for _, b := range c.Payments() {
		c.Pay(b)
	}
	if c.State.Two.Fronted != 120_000 || c.State.Two.Pending != 0 {
		t.Errorf("book %+v", c.State.Two)
	}
	c.Backed()
}

// Plants a hundred and one pending payouts, two of them to one address: two
// transactions of disjoint inputs, every output there, each payout once (spec:
// outflows W5, W6; §10, 22 and 23). Seen failing with outputs merged by address.
func TestFault22_HundredAndOne(t *testing.T) {
	c, w := Tiers(t, 4)
	wallets := []Wallet{w}
	for i := range 6 { // sixteen open payouts to an account
		other := BTCWallet(30 + i)
		c.Deposit(c.Open(other), "btc", PurposeSupply, "2000000")
		wallets = append(wallets, other)
	}
	c.Mine(Bitcoin, 12)
	c.Refresh()
	var ids []uint64
	for i := range 101 {
		ids = append(ids, c.Small(wallets[i%7], "5100", i/2*2, "3000"))
	}
	c.Round()
	var used []string
	paid := map[string]int{}
	batches := c.Payments()
	batches = slices.DeleteFunc(batches, func(b Batch) bool { return b.Vault != address.RolePool })
	if len(batches) != 2 || len(batches[0].Outflows) != payouts.MaxBatchOutflows || len(batches[1].Outflows) != 1 {
		t.Fatalf("%d batches", len(batches))
	}
	for _, b := range batches {
		tx := b.Newest().Bitcoin
		for _, in := range tx.Inputs {
			used = append(used, in.Outpoint)
		}
		var least, most uint64
		for i, out := range tx.Payments() {
			o := At(&c.State.Outflows, out.Outflow)
			if out.Address != o.To || out.Sats != payouts.Sats(o.Net) || b.Outflows[i] != o.ID {
				t.Fatalf("output %+v for %+v", out, o)
			}
			paid[out.Address]++
			fee := payouts.Sats(o.Fee)
			if i == 0 || fee < least {
				least = fee
			}
			most = max(most, fee)
		}
		if most-least >= uint64(len(b.Outflows)) {
			t.Errorf("parts of the fee from %d to %d", least, most)
		}
		spends, pays := Reads(c, b)
		if err := c.State.VerifySpend(b.ID, 0, spends, pays); err != nil {
			t.Fatal(err)
		}
	}
	slices.Sort(used)
	if len(slices.Compact(slices.Clone(used))) != len(used) {
		t.Errorf("inputs %v are not disjoint", used)
	}
	if paid[PayeeBTC(0)] != 2 {
		t.Errorf("the address asked for twice is paid %d times", paid[PayeeBTC(0)])
	}
	for _, b := range batches {
		c.Pay(b)
	}
	for _, id := range ids {
		if At(&c.State.Outflows, id).State != Paid {
			t.Errorf("outflow %d is %s", id, At(&c.State.Outflows, id).State)
		}
	}
	c.Backed()
}

// A fee bump of a batch of five keeps all five outputs, even if a recipient would prefer a refund
// (spec: outflows B3; §10, 4). Seen failing with the last output dropped from a bump.
func TestFault04_BumpKeepsEveryOutput(t *testing.T) {
	c, w := Tiers(t, 4)
	var ids []uint64
	for i := range 5 {
		ids = append(ids, c.Small(w, "30000", i, "5000"))
	}
	c.Round()
	b := c.BatchOf(ids[0])
	if code := c.Ask(w, address.Command{Action: address.ActionCancelOutflow, Outflow: ids[3]}); code == OK {
		t.Error("a planned payout was cancelled")
	}
	c.MineSlowly(Bitcoin, payouts.FirstBumpBlocks)
	c.Tick(1000)
	now, a := c.Newest(b)
	if a.Kind != AttemptBump || !slices.Equal(a.Bitcoin.Payments(), b.Newest().Bitcoin.Payments()) || len(a.Bitcoin.Payments()) != 5 {
		t.Fatalf("attempt %+v", a.Bitcoin)
	}
	c.Pay(now)
	for _, id := range ids {
		if At(&c.State.Outflows, id).State != Paid {
			t.Errorf("outflow %d is %s", id, At(&c.State.Outflows, id).State)
		}
	}
	c.Backed()
}

// Boosted payouts wait and do not fail when the pool is empty or its only coin is frozen. Change is split
// so that this need not happen again (spec: outflows W9, U5; §10, 19).
func TestFault19_PoolWithoutCoins(t *testing.T) {
	c, w := Tiers(t, 0)
	id := c.Small(w, "20000", 1, "5000")
	c.Round()
	c.Round()
	if got := At(&c.State.Outflows, id).State; got != Queued {
		t.Fatalf("with an empty pool it is %s", got)
	}
	c, w = Tiers(t, 1)
	first := c.Small(w, "20000", 1, "5000")
	c.Round()
	second := c.Small(w, "20000", 2, "5000")
	c.Round()
	if a, b := At(&c.State.Outflows, first).State, At(&c.State.Outflows, second).State; a != Planned || b != Queued {
		t.Fatalf("%s and %s", a, b)
	}
	b := c.BatchOf(first)
	if outs := b.Newest().Bitcoin.Outputs; len(outs) != 1+payouts.ChangePartsMost {
		t.Errorf("change of %v", outs)
	}
	c.Pay(b)
	c.Round()
	if got := At(&c.State.Outflows, second).State; got != Planned {
		t.Errorf("with the change final it is %s", got)
	}
}

// A payout whose share of the fee exceeds its signed maximum waits, and does not delay the others
// (spec: outflows W7). A refund takes back what accrued (W10).
func TestBoostedFeeAndRefund(t *testing.T) {
	c, w := Tiers(t, 4)
	dear := c.Small(w, "20000", 1, "560") // enough for the quote, not for what the rate will be
	cheap := c.Small(w, "20000", 2, "5000")
	c.Tick((c.State.Params.BoostSeconds - c.State.Time()%c.State.Params.BoostSeconds - 1) * 1000)
	c.FeeRate(Bitcoin, 8_000, 0)
	c.Tick(1000)
	if a, b := At(&c.State.Outflows, dear).State, At(&c.State.Outflows, cheap).State; a != Queued || b != Planned {
		t.Fatalf("%s and %s", a, b)
	}
	book := c.State.Two
	if code := c.Ask(w, address.Command{Action: address.ActionCancelOutflow, Outflow: dear}); code != OK {
		t.Fatalf("cancel: %s", code)
	}
	if got := c.State.Two; got.Pending != book.Pending-20_000 || got.Boost+book.Over+20_000 != book.Boost+got.Over {
		t.Errorf("book %+v after %+v", got, book)
	}
	c.Pay(c.BatchOf(cheap))
	c.Backed()
}

// When a coin has been frozen for more than twelve hours, coins other than the anchor may serve other
// batches, but the anchor is only bound again. If the old transaction confirms after all, it pays once
// (spec: outflows §3.7; §10, 1). Seen failing with every frozen coin made available.
func TestFault01_TwelveHourCleanup(t *testing.T) {
	c, w := Tiers(t, 4)
	big := c.Small(w, "250000000", 1, "10000") // of three coins of 1 BTC
	c.Tick(1000)
	old := c.BatchOf(big)
	var further []string
	for _, in := range old.Newest().Bitcoin.Inputs[1:] {
		further = append(further, in.Outpoint)
	}
	if len(further) != 2 {
		t.Fatalf("inputs %+v", old.Newest().Bitcoin.Inputs)
	}
	c.State.Millis += 13 * 3_600_000
	c.State.Raw = c.State.Millis
	c.State.LastTick = c.State.Time() / lending.AccrualSeconds
	c.FeeRate(Bitcoin, 2_000, 0)
	ExecutionOf(c.State).ReuseCoins(Bitcoin)
	LendingOf(c.State).Accounts.Fold()
	if err := c.State.Check(); err != nil {
		t.Fatal(err)
	}
	now, a := c.Newest(old)
	if now.Anchor != old.Anchor || a.Body != 1 || a.Bitcoin.Inputs[0].Outpoint != old.Anchor || At(&c.State.Coins, old.Anchor).Frozen != c.State.Millis {
		t.Fatalf("rebound: %+v", a)
	}
	for _, p := range further {
		if k := At(&c.State.Coins, p); k.State != CoinFrozen && k.State != CoinReusable {
			t.Errorf("coin %s of a transaction that may confirm is %+v", p, k)
		}
	}
	// The withheld one confirms: paid once, and its coins are gone for everybody.
	c.Pay(old)
	if got := At(&c.State.Outflows, big); got.State != Paid {
		t.Fatalf("outflow %s", got.State)
	}
	for _, p := range append(further, old.Anchor) {
		if Has(&c.State.Coins, p) {
			t.Errorf("coin %s is still there", p)
		}
	}
	c.Backed()
}

// A coin serves another batch and is then spent by the old transaction. The other batch's anchor is still
// unspent, so that batch is planned again without the coin and paid once (spec: outflows §10, 53).
func TestFault53_AFurtherInputIsSpent(t *testing.T) {
	c, w := Tiers(t, 4)
	c.Deposit(c.Open(BTCWallet(9)), "btc", PurposeSupply, "40000000")
	c.Mine(Bitcoin, 12)
	c.Refresh()
	big := c.Small(w, "250000000", 1, "10000")
	c.Tick(1000)
	old := c.BatchOf(big)
	e := old.Newest().Bitcoin.Inputs[1].Outpoint
	// What the clean-up does to e, and a second payout that needs it.
	k := At(&c.State.Coins, e)
	k.State, k.Batch, k.Frozen = CoinReusable, 0, 0
	CustodyOf(c.State).Coins.Put(e, k)
	second := c.Small(w, "45000000", 2, "10000")
	c.Tick(1000)
	b := c.BatchOf(second)
	if b.Anchor == e {
		t.Fatal("a coin that others may spend is an anchor")
	}
	if !slices.ContainsFunc(b.Newest().Bitcoin.Inputs, func(in BitcoinIn) bool { return in.Outpoint == e }) {
		t.Fatalf("the second payout does not use the coin: %+v", b.Newest().Bitcoin.Inputs)
	}
	c.Pay(old)
	if Has(&c.State.Coins, e) {
		t.Fatal("the coin is still there")
	}
	if got := At(&c.State.Outflows, second); got.State != Planned {
		t.Fatalf("the second payout is %s", got.State)
	}
	spends, pays := Reads(c, At(&c.State.Batches, b.ID))
	if err := c.State.VerifySpend(b.ID, At(&c.State.Batches, b.ID).Newest().K, spends, pays); err == nil {
		t.Error("a transaction of a spent coin may be signed")
	}
	c.FeeRate(Bitcoin, 2_000, 0)
	c.Refresh()
	c.Mine(Bitcoin, payouts.FirstBumpBlocks)
	c.Tick(1000)
	now, a := c.Newest(b)
	if slices.ContainsFunc(a.Bitcoin.Inputs, func(in BitcoinIn) bool { return in.Outpoint == e }) || a.Bitcoin.Inputs[0].Outpoint != b.Anchor {
		t.Fatalf("planned anew: %+v", a.Bitcoin)
	}
	c.Pay(now)
	if got := At(&c.State.Outflows, second); got.State != Paid {
		t.Errorf("the second payout is %s", got.State)
	}
	c.Backed()
}

// An attempt at the cap that can never confirm, since a further input of it is
// final elsewhere, does not have to be outbid. Planted: replaceBitcoin without
// dead. Seen: "stuck behind a dead attempt".
func TestDeadAttemptIsNotOutbid(t *testing.T) {
	c, w := Tiers(t, 4)
	c.Deposit(c.Open(BTCWallet(9)), "btc", PurposeSupply, "40000000")
	c.Mine(Bitcoin, 12)
	c.Refresh()
	big := c.Small(w, "250000000", 1, "10000")
	c.Tick(1000)
	old := c.BatchOf(big)
	e := old.Newest().Bitcoin.Inputs[1].Outpoint
	k := At(&c.State.Coins, e)
	k.State, k.Batch, k.Frozen = CoinReusable, 0, 0
	CustodyOf(c.State).Coins.Put(e, k)
	second := c.Small(w, "45000000", 2, "10000")
	c.Tick(1000)
	b := c.BatchOf(second)
	chain, _ := c.State.Chain(Bitcoin)
	tx := *b.Attempts[0].Bitcoin // as if it had been bumped up to the cap
	tx.Rate = chain.MaxRate
	b.Attempts = slices.Clone(b.Attempts)
	b.Attempts[0].Bitcoin = &tx
	PayoutsOf(c.State).Batches.Put(b.ID, b)
	if PayoutsOf(c.State).Dead(tx) {
		t.Fatal("dead while its input is there")
	}
	c.Pay(old) // takes e
	if !PayoutsOf(c.State).Dead(tx) {
		t.Fatal("not dead")
	}
	c.FeeRate(Bitcoin, 2_000, 0)
	c.Refresh()
	c.Mine(Bitcoin, payouts.FirstBumpBlocks)
	c.Tick(1000)
	now, a := c.Newest(b)
	if a.Body == 0 || a.Bitcoin.Inputs[0].Outpoint != b.Anchor {
		t.Fatalf("stuck behind a dead attempt since %d", now.Stuck)
	}
	c.Pay(now)
	c.Backed()
}

// Plants a payout that would need more than a hundred inputs: it waits, the small
// coins are merged, and then it is paid (spec: outflows U6; §10, 27).
// Seen failing without the limit of inputs.
func TestFault27_ManySmallCoins(t *testing.T) {
	c := Running(t)
	w := BTCWallet(2)
	id := c.Open(w)
	for range 150 {
		c.Some(3, KindInflow, c.InflowTo(id, "btc", PurposeSupply, "10000"))
	}
	c.Mine(Bitcoin, 12)
	c.Refresh()
	o := c.Small(w, "1200000", 1, "100000")
	for range 6 {
		c.Tick(1000)
		for _, b := range c.Payments() {
			if n := len(b.Newest().Bitcoin.Inputs); n > payouts.MaxInputs {
				t.Fatalf("%d inputs", n)
			}
			c.Pay(b)
			c.Backed()
		}
	}
	if got := At(&c.State.Outflows, o); got.State != Paid {
		t.Errorf("outflow %+v", got)
	}
	merges := 0
	for _, o := range c.State.Outflows.All() {
		if o.Kind == OutflowMerge && o.State == Paid {
			merges++
		}
	}
	if merges != 1 {
		t.Errorf("%d merges", merges)
	}
}

// The float is booked once, up to the genesis amount. Coins that strangers send to the vaults are
// unattributed.
func TestPoolFloat(t *testing.T) {
	c, _ := Tiers(t, 2)
	for _, role := range []string{address.RolePool, address.RoleMinter} {
		v, _ := c.State.Vault(Bitcoin, role)
		before := c.State.Coins.Len()
		for i := range 4 {
			c.Say(i, KindInflow, InflowFact{Chain: Bitcoin, ID: custody.Outpoint(fmt.Sprintf("%064x", 9999), 0), Address: v.Address, Asset: "btc", Amount: fixed.New(100_000), Height: 1, Block: "b"})
		}
		if c.State.Coins.Len() != before || c.State.Two.Float != PoolFloat {
			t.Errorf("a stranger's coin at %s is counted: %+v", role, c.State.Two)
		}
	}
}

// "Same address, same number; numbers grow, never reused", also after a snapshot
// (spec: outflows S4).
func TestMappedAddresses(t *testing.T) {
	c, w := Tiers(t, 4, UnderRules(min(*InitialVersion, 2))) // later rules number at the plan: TestCancelledPayoutsLeaveNoTrace
	var ids []uint64
	for _, to := range []int{1, 2, 1, 3} {
		ids = append(ids, c.Small(w, "20000", to, "5000"))
	}
	c.Accepts(w, address.Command{Action: address.ActionCancelOutflow, Outflow: ids[3]})
	c.State = Restored(t, c.State)
	ids = append(ids, c.Small(w, "20000", 4, "5000"), c.Small(w, "20000", 3, "5000"))
	var numbers []uint64
	for _, id := range ids {
		o := At(&c.State.Outflows, id)
		numbers = append(numbers, o.Mapped)
		sub, ok := o.MappedSubaccount()
		raw, err := sub.Encode()
		if !ok || err != nil || raw[0] != 3 || raw[31] != byte(o.Mapped) || At(&c.State.MappedTo, o.Mapped) != o.To {
			t.Errorf("outflow %d to %s: %x of %d", id, o.To, raw, o.Mapped)
		}
	}
	if !slices.Equal(numbers, []uint64{1, 2, 1, 3, 4, 3}) {
		t.Errorf("numbers %v", numbers)
	}
}

// The clean-up after twelve hours plans a payment like every other plan: not while its gates cannot be
// evaluated (spec: outflows R-12). The leader could otherwise hold a plan back for half a day and have it
// signed at an old price.
func TestCleanupAsksTheGates(t *testing.T) {
	c, w := Tiers(t, 4)
	c.Accepts(w, c.Payout(address.ActionWithdraw, "btc", "250000000", PayeeBTC(1), "10000"))
	c.Tick(1000)
	b := c.Payment()
	pool := At(&c.State.Pools, "btc")
	pool.Paused = true
	LendingOf(c.State).Pools.Put("btc", pool)
	c.State.Millis += 13 * 3_600_000
	c.State.Raw, c.State.LastTick = c.State.Millis, c.State.Time()/lending.AccrualSeconds
	c.FeeRate(Bitcoin, 2_000, 0)
	ExecutionOf(c.State).ReuseCoins(Bitcoin)
	LendingOf(c.State).Accounts.Fold()
	if now, a := c.Newest(b); a.Body != 0 || len(now.Attempts) != 1 {
		t.Errorf("while its pool is paused, attempt %+v is planned", a)
	}
	pool.Paused = false
	LendingOf(c.State).Pools.Put("btc", pool)
	c.State.Millis += 13 * 3_600_000
	c.FeeRate(Bitcoin, 2_000, 0)
	ExecutionOf(c.State).ReuseCoins(Bitcoin)
	LendingOf(c.State).Accounts.Fold()
	if _, a := c.Newest(b); a.Kind != AttemptBump {
		t.Errorf("with the gates open, attempt %+v", a)
	}
}

// A merge of coins is anchored by none that an old transaction may still spend,
// and one that is cancelled gives its coins back to the vault.
func TestMergeAnchorAndCancel(t *testing.T) {
	c, _ := Tiers(t, 4)
	minter, _ := c.State.Vault(Bitcoin, address.RoleMinter)
	coins := PayoutsOf(c.State).SpareCoins(minter)
	lent := coins[0]
	lent.State = CoinReusable
	CustodyOf(c.State).Coins.Put(lent.Outpoint, lent)
	if code := ExecutionOf(c.State).Host.Try(func() Code {
		return ExecutionOf(c.State).PlanMerge(minter, PayoutsOf(c.State).SpareCoins(minter))
	}); code != OK {
		t.Fatal(code)
	}
	LendingOf(c.State).Accounts.Fold()
	b := c.Payment()
	if b.Anchor == lent.Outpoint {
		t.Error("a coin that an old transaction may spend is an anchor")
	}
	if !ExecutionOf(c.State).Replace(b, AttemptCancel) {
		t.Fatal("no cancel")
	}
	LendingOf(c.State).Accounts.Fold()
	now, _ := c.Newest(b)
	c.All(KindFinal, c.FinalFact(now, OutcomeSelf))
	if got := At(&c.State.Outflows, b.Outflows[0]); got.State != Refunded || got.Heir != "" {
		t.Errorf("merge %+v", got)
	}
	for p, k := range c.State.Coins.All() {
		if k.State != CoinAvailable {
			t.Errorf("coin %s is in state %d", p, k.State)
		}
	}
	c.Backed()
}

// A hundred payouts whose clients signed too low a fee hold up nobody behind them
// (spec: outflows R-11, W7).
func TestDearPayoutsHoldUpNobody(t *testing.T) {
	c, w := Tiers(t, 4)
	wallets := []Wallet{w}
	for i := range 6 {
		other := BTCWallet(30 + i)
		c.Deposit(c.Open(other), "btc", PurposeSupply, "2000000")
		wallets = append(wallets, other)
	}
	c.Mine(Bitcoin, 12)
	c.Refresh()
	for i := range payouts.MaxBatchOutflows {
		c.Small(wallets[i%7], "5100", i, "560")
	}
	last := c.Small(wallets[6], "5100", 200, "4000")
	c.Tick((c.State.Params.BoostSeconds - c.State.Time()%c.State.Params.BoostSeconds - 1) * 1000)
	c.FeeRate(Bitcoin, 18_000, 0)
	c.Tick(1000)
	if got := At(&c.State.Outflows, last).State; got != Planned {
		t.Errorf("behind a hundred that wait it is %s", got)
	}
}

// A batch that is cancelled gives each payout an heir of its own, from which it is
// paid again, out of the pool (spec: outflows §3.4).
func TestBoostedBatchIsCancelled(t *testing.T) {
	c, w := Tiers(t, 4)
	ids := []uint64{c.Small(w, "30000", 1, "5000"), c.Small(w, "40000", 2, "5000"), c.Small(w, "20000", 3, "5000")}
	c.Round()
	b := c.BatchOf(ids[0])
	if !ExecutionOf(c.State).Replace(b, AttemptCancel) {
		t.Fatal("no cancel")
	}
	LendingOf(c.State).Accounts.Fold()
	now, a := c.Newest(b)
	spends, pays := Reads(c, now)
	if err := c.State.VerifySpend(b.ID, a.K, spends, pays); err != nil {
		t.Fatal(err)
	}
	if len(a.Bitcoin.Outputs) != 3 || len(now.Outflows) != 3 {
		t.Fatalf("cancel %+v", a.Bitcoin)
	}
	c.All(KindFinal, c.FinalFact(now, OutcomeSelf))
	c.Backed()
	c.Round()
	for _, id := range ids {
		o := At(&c.State.Outflows, id)
		again := c.BatchOf(id)
		if o.State != Planned || o.Binding != 1 || again.Vault != address.RolePool || again.Anchor == b.Anchor {
			t.Fatalf("%+v in %+v", o, again)
		}
		c.Pay(again)
		if got := At(&c.State.Outflows, id).State; got != Paid {
			t.Errorf("outflow %d is %s", id, got)
		}
	}
	if c.State.Two.Pending != 0 {
		t.Errorf("book %+v", c.State.Two)
	}
	c.Backed()
}
