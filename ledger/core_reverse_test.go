package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// deposited is a cluster with an account that was credited 0.5 BTC beside its 1
// BTC, by a block that may still go.
func deposited(t testing.TB, purpose Purpose) (c *Cluster, w Wallet, f InflowFact) {
	t.Helper()
	c, _, w = Lent(t)
	f = c.InflowTo(AccountOf(c, w), "btc", purpose, "50000000")
	c.All(KindInflow, f)
	if At(&c.State.Inflows, f.ID).State != InflowCredited || c.State.Recent.Len() == 0 {
		t.Fatalf("inflow %+v", At(&c.State.Inflows, f.ID))
	}
	return c, w, f
}

// Plants a credited deposit that is reorganised away and spent twice: it is taken
// back from the supply, in the open, and custody holds what it owes. Two members
// are not enough; a block that it was not counted from is not either. Seen
// failing with the coin left in custody.
func TestFault12_CreditedDepositIsUndone(t *testing.T) {
	c, w, f := deposited(t, PurposeSupply)
	id := AccountOf(c, w)
	had := LendingOf(c.State).SupplyShares(id, "btc")
	c.Some(2, KindReversed, ReversedFact{ID: f.ID, Block: f.Block})
	c.All(KindReversed, ReversedFact{ID: f.ID, Block: "another"})
	if LendingOf(c.State).SupplyShares(id, "btc") != had || !Has(&c.State.Coins, f.ID) {
		t.Fatal("taken back without a quorum")
	}
	c.Undo(f)
	if got := LendingOf(c.State).SupplyShares(id, "btc"); got != Num("100000000") || Has(&c.State.Coins, f.ID) || c.State.Counted(f.ID) || At(&c.State.Inflows, f.ID).State != InflowUndone {
		t.Fatalf("shares %s, coin %v", got, At(&c.State.Coins, f.ID))
	}
	if p := At(&c.State.Pools, "btc"); !p.Deficit.IsZero() {
		t.Errorf("a loss of %s", p.Deficit)
	}
	said := false
	for _, e := range c.Emitted {
		said = said || e.Name == "reversed" && e.Account == id && e.Amount == "50000000"
	}
	if !said {
		t.Error("nobody was told")
	}
	c.Backed()
	// Mined again in another block: the same outpoint, credited once (13).
	again := f
	again.Block, again.Height = "block-again", At(&c.State.Tips, Bitcoin).Height
	c.All(KindInflow, again)
	if got := LendingOf(c.State).SupplyShares(id, "btc"); got != Num("150000000") {
		t.Errorf("shares after it came again: %s", got)
	}
	for i := range 4 {
		if code := c.Say(i, KindInflow, again); code != DuplicateInflow {
			t.Errorf("a third time: %s", code)
		}
	}
	c.Undo(f) // the old block says nothing about the new one
	if !Has(&c.State.Coins, f.ID) {
		t.Error("taken back by its old block")
	}
	c.Backed()
}

// What the account spent meanwhile it owes: its debt holds up its payouts like any
// other. A repayment that vanishes is treated alike.
func TestUndoneDepositBecomesDebt(t *testing.T) {
	for _, purpose := range []Purpose{PurposeSupply, PurposeRepay} {
		c, w, f := deposited(t, purpose)
		id := AccountOf(c, w)
		c.Mine(Bitcoin, 6)
		o := c.WithdrawBTC(w, "140000000") // of 150,000,000
		c.Tick(1000)
		b := c.Payment()
		if len(b.Newest().Bitcoin.Inputs) != 2 || b.Anchor == f.ID {
			t.Fatalf("batch %+v", b.Newest().Bitcoin)
		}
		c.Undo(f)
		at := At(&c.State.Accounts, id).Position("btc")
		p := At(&c.State.Pools, "btc")
		if !at.Supply.IsZero() || at.Debt != Num("40000000") || p.Missing != Num("40000000") || !p.Cash.IsZero() || !p.Deficit.IsZero() {
			t.Fatalf("position %+v, pool %+v", at, p)
		}
		c.Backed()
		spends, pays := Reads(c, b)
		if c.State.VerifySpend(b.ID, 0, spends, pays) == nil {
			t.Error("a transaction of an undone coin may be signed")
		}
		// His payout is cancelled on its anchor and given back, and pays his debt.
		c.Mine(Bitcoin, payouts.FirstBumpBlocks)
		c.Refresh()
		c.Tick(1000)
		now, a := c.Newest(b)
		if !a.Cancels() || len(a.Bitcoin.Inputs) != 1 {
			t.Fatalf("attempt %+v", a.Bitcoin)
		}
		c.All(KindFinal, c.FinalFact(now, OutcomeSelf))
		if got := At(&c.State.Outflows, o.ID).State; got != Refunded {
			t.Fatalf("his payout is %s", got)
		}
		if p := At(&c.State.Pools, "btc"); !p.Missing.IsZero() || !p.Deficit.IsZero() {
			t.Errorf("pool %+v", p)
		}
		c.Backed()
	}
}

// In suspense it is taken from there, and what was claimed meanwhile is owed.
func TestUndoneSuspense(t *testing.T) {
	c, _, w := Lent(t)
	id := AccountOf(c, w)
	f := c.InflowTo(id, "btc", PurposeSupply, "3000") // below the pool's minimum
	c.All(KindInflow, f)
	if At(&c.State.Suspense, id+"/btc").Amount != Num("3000") {
		t.Fatalf("suspense %+v", At(&c.State.Suspense, id+"/btc"))
	}
	had := LendingOf(c.State).SupplyShares(id, "btc")
	c.Undo(f)
	if Has(&c.State.Suspense, id+"/btc") || LendingOf(c.State).SupplyShares(id, "btc") != had {
		t.Errorf("suspense %+v, shares %s", At(&c.State.Suspense, id+"/btc"), LendingOf(c.State).SupplyShares(id, "btc"))
	}
	c.Backed()
}

// Deep enough, nothing is remembered to be undone.
func TestRecentIsForgotten(t *testing.T) {
	c, _, f := deposited(t, PurposeSupply)
	c.Mine(Bitcoin, core.ReversalWindow+20)
	c.Tick(20_000)
	if got := c.State.RecentInflows(Bitcoin); len(got) != 0 {
		t.Errorf("%+v", got)
	}
	c.Undo(f)
	if !Has(&c.State.Coins, f.ID) {
		t.Error("undone at a depth that nothing may undo")
	}
}

// Plants a reorganisation beyond finality: a quorum's word stops every signature
// and holds what is mined; nothing is taken back by itself (spec: outflows §3.8).
func TestFault11_DeepFork(t *testing.T) {
	c, _, o, b := PlannedWithdrawal(t)
	c.All(KindSpent, c.SpentFact(b))
	c.Some(2, KindDeepFork, DeepForkFact{Chain: Bitcoin})
	if c.State.HaltCause("") != "" {
		t.Fatal("two members stopped everything")
	}
	c.All(KindDeepFork, DeepForkFact{Chain: Bitcoin})
	if got := At(&c.State.Outflows, o.ID).State; c.State.HaltCause("") == "" || got != Hold {
		t.Errorf("halt %q, outflow %s", c.State.HaltCause(""), got)
	}
	spends, pays := Reads(c, b)
	if c.State.VerifySpend(b.ID, 0, spends, pays) == nil {
		t.Error("it may be signed")
	}
}

// Plants a thief with the key: signing stops, and the loss is in the books (spec:
// outflows §8.1; §10, 28). Seen failing with the coin left in custody.
func TestFault28_UnknownSpendOfOurCoin(t *testing.T) {
	c, w, _ := deposited(t, PurposeSupply)
	_ = w
	var coin Coin
	for _, k := range c.State.Coins.All() {
		if k.Sats == 50_000_000 {
			coin = k
		}
	}
	f := ForeignFact{Chain: Bitcoin, Resource: coin.Outpoint, TxID: "t", Height: At(&c.State.Tips, Bitcoin).Height, Block: "b"}
	c.Some(2, KindForeign, f)
	if c.State.OutflowsHalt != "" {
		t.Fatal("two members stopped everything")
	}
	was := At(&c.State.Pools, "btc")
	c.All(KindForeign, f)
	p := At(&c.State.Pools, "btc")
	if c.State.OutflowsHalt == "" || Has(&c.State.Coins, coin.Outpoint) || p.Deficit.IsZero() || Must(fixed.Sub(p.FeeLosses, was.FeeLosses)) != Num("50000000") {
		t.Errorf("halt %q, deficit %s", c.State.OutflowsHalt, p.Deficit)
	}
	c.Backed()
}

// Plants a deposit that is undone after a payout was built on it, and a branch that
// brings back both: the payout is final before the deposit counts again. It pays
// once, the deposit is credited once, and its coin, which is spent, is nobody's.
func TestUndoneDepositComesBackSpent(t *testing.T) {
	c, w, f := deposited(t, PurposeSupply)
	id := AccountOf(c, w)
	c.Mine(Bitcoin, 6)
	o := c.WithdrawBTC(w, "140000000")
	c.Tick(1000)
	b := c.Payment()
	c.Undo(f)
	if Has(&c.State.Coins, f.ID) {
		t.Fatal("not undone")
	}
	c.All(KindFinal, c.FinalFact(b, OutcomePaid))
	if got := At(&c.State.Outflows, o.ID).State; got != Paid {
		t.Fatalf("the payout is %s", got)
	}
	if err := c.State.Check(); err != nil {
		t.Fatal(err)
	}
	for i := range 4 { // its spend is known: nobody stole it
		c.Say(i, KindForeign, ForeignFact{Chain: Bitcoin, Resource: f.ID, TxID: "t", Height: 1, Block: "b"})
	}
	if c.State.HaltCause("") != "" {
		t.Fatalf("halted: %s", c.State.HaltCause(""))
	}
	again := f
	again.Block, again.Height = "block-again", At(&c.State.Tips, Bitcoin).Height
	c.All(KindInflow, again)
	if Has(&c.State.Coins, f.ID) {
		t.Errorf("a spent coin is in custody: %+v", At(&c.State.Coins, f.ID))
	}
	if a := At(&c.State.Accounts, id).Position("btc"); a.Supply.IsZero() && !a.Debt.IsZero() {
		t.Errorf("position %+v", a)
	}
	if p := At(&c.State.Pools, "btc"); !p.Missing.IsZero() || !p.Deficit.IsZero() {
		t.Errorf("pool %+v", p)
	}
	c.Backed()
}

// A repayment left something in suspense, for the pool takes no supply, and its block is
// undone: nothing of it may be claimed any more, or coins that never came would be paid.
func TestUndoneRepaymentLeavesNothingToClaim(t *testing.T) {
	c, lender, _ := Lent(t)
	id := AccountOf(c, lender)
	c.Accepts(lender, c.Payout(address.ActionBorrow, "btc", "10000000", PayeeBTC(1), "10000"))
	c.Tick(1000)
	c.Pay(c.Payment())
	p := At(&c.State.Pools, "btc")
	p.Frozen = true
	LendingOf(c.State).Pools.Put("btc", p)
	f := c.InflowTo(id, "btc", PurposeRepay, "50000000")
	c.All(KindInflow, f)
	if in, left := At(&c.State.Inflows, f.ID), At(&c.State.Suspense, id+"/btc").Amount; in.State != InflowCredited || left.IsZero() {
		t.Fatalf("%+v, %s in suspense", in, left)
	}
	c.Undo(f)
	if left := At(&c.State.Suspense, id+"/btc").Amount; At(&c.State.Inflows, f.ID).State != InflowUndone || !left.IsZero() {
		t.Errorf("%s of a deposit that is gone can be claimed", left)
	}
}
