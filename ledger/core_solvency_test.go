package ledger_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Each minute every asset's balance is asked for, at the attested tip of its chain.
// It counts when Q members say the same of the same block, each once. Seen failing
// with two words enough ("counted after 2 words"), and with a member's second word
// in the place of its first ("a member changed its word").
func TestSolvencyIsAskedForEachMinute(t *testing.T) {
	c, _, _ := Lent(t)
	k := c.Asked("btc")
	for asset, chain := range map[string]string{"btc": Bitcoin, "eth": Ethereum, "usdt.eth": Ethereum} {
		if open := At(&c.State.Solvency, asset).Open; open == nil || open.Height != At(&c.State.Tips, chain).Height || open.Asked != k.Asked {
			t.Fatalf("%s: asked for %+v", asset, open)
		}
		if CustodyOf(c.State).UnprovenAsset(asset) == "" {
			t.Errorf("%s: proven before any word", asset)
		}
	}
	good := BalanceFact{Asset: "btc", Asked: k.Asked, Height: k.Height, Block: "b", Amount: Num("100000000")}
	other, fork, early, doge, askless := good, good, good, good, good
	other.Amount, fork.Block, early.Asked, doge.Asset, askless.Block = Num("100000001"), "fork", k.Asked-1, "doge", ""
	c.Say(0, KindBalance, good)
	c.Say(0, KindBalance, other) // its first word stays
	if w := At(&c.State.Solvency, "btc").Open.Words; len(w) != 1 || w[0].Amount != good.Amount {
		t.Fatalf("a member changed its word: %+v", w)
	}
	c.Say(1, KindBalance, fork)
	c.Say(2, KindBalance, good)
	if At(&c.State.Solvency, "btc").Open == nil {
		t.Fatal("counted after 2 words")
	}
	for name, tc := range map[string]struct {
		f    BalanceFact
		code Code
	}{"an unknown asset": {doge, UnknownPool}, "no block": {askless, Malformed}, "another check": {early, OK}} {
		before := Frame(c.State)
		if code := c.Say(3, KindBalance, tc.f); code != tc.code || Frame(c.State) != before {
			t.Errorf("%s: %s", name, code)
		}
	}
	c.Say(3, KindBalance, good)
	row := At(&c.State.Solvency, "btc")
	if row.Open != nil || row.Good != k.Asked || row.Newest.Amount != good.Amount || row.Newest.Books != good.Amount || CustodyOf(c.State).UnprovenAsset("btc") != "" {
		t.Fatalf("after Q words: %+v, %s", row, CustodyOf(c.State).UnprovenAsset("btc"))
	}
	again, err := DecodeState(Marshal(c.State))
	if err != nil || string(Marshal(again)) != string(Marshal(c.State)) {
		t.Fatalf("restored: %v", err)
	}
	// Ten minutes are ledger time from when it was asked for.
	c.Tick(k.Asked + SolvencySeconds*1000 - c.State.Millis)
	if why := CustodyOf(c.State).UnprovenAsset("btc"); why != "" {
		t.Errorf("after ten minutes: %s", why)
	}
	c.Tick(1000)
	if why := CustodyOf(c.State).UnprovenAsset("btc"); !strings.Contains(why, "601 s old, but the limit is 600") {
		t.Errorf("older than ten minutes: %q", why)
	}
}

// A member may ask at any time; what is asked for already is not asked for again
// within ten seconds.
func TestSolvencyOnDemand(t *testing.T) {
	c, _, _ := Lent(t)
	k := c.Asked("btc")
	c.Tick(5_000)
	c.Say(0, KindBalance, BalanceFact{Asset: "btc"})
	if At(&c.State.Solvency, "btc").Open.Asked != k.Asked {
		t.Error("asked again after five seconds")
	}
	c.Tick(5_000)
	c.Say(0, KindBalance, BalanceFact{Asset: "btc"})
	if got := At(&c.State.Solvency, "btc").Open.Asked; got != c.State.Millis {
		t.Errorf("asked at %d, want %d", got, c.State.Millis)
	}
	if got := At(&c.State.Solvency, "eth").Open.Asked; got != k.Asked {
		t.Errorf("another asset is asked for too")
	}
}

// Plants a satoshi that is gone from custody. The asset is halted with the numbers:
// no request for it, no plan, no session; deposits are recorded, debt is repaid, and
// the other assets go on. A vote that names the cause lifts it; members sign again
// after the next balance that covers the books. Seen failing with what is unsure held
// to be missing less ("nothing is halted"), without the gates in again ("planned while
// halted"), VerifySpend ("it may be signed") and payOut ("a withdrawal: BELOW_MIN").
func TestSolvencyBreachHaltsTheAsset(t *testing.T) {
	c, lender, w := Lent(t)
	id := AccountOf(c, w)
	o := c.WithdrawBTC(w, "10000000")
	c.Counts("btc", c.Asked("btc"), "100000000")
	c.Tick(1000)
	b := c.Payment()
	row := c.Counts("btc", c.Asked("btc"), Less("100000000", 10_000_001))
	if row.Halt == "" {
		t.Fatal("nothing is halted")
	}
	for _, number := range []string{"short-of-its-book", " 89999999 ", " 100000000 ", " 10000001 10000000"} {
		if !strings.Contains(row.Halt, number) {
			t.Errorf("%q does not say %s", row.Halt, number)
		}
	}
	if e, ok := c.Event("insolvent"); !ok || e.Asset != "btc" || e.Amount != "10000001" {
		t.Errorf("event %+v", e)
	}
	spends, pays := Reads(c, b)
	if err := c.State.VerifySpend(b.ID, b.Newest().K, spends, pays); err == nil || !strings.Contains(err.Error(), "insolvent") {
		t.Errorf("it may be signed: %v", err)
	}
	if c.State.Unproven(b) == "" || c.State.HaltOf("btc") == "" || c.State.HaltOf("usdt.eth") != "" {
		t.Error("HaltOf")
	}
	if code := c.Ask(w, c.Payout(address.ActionWithdraw, "btc", "5100", PayeeBTC(1), "5000")); code != Halted {
		t.Errorf("a withdrawal: %s", code)
	}
	k := b.Newest().K
	c.Tick(2 * c.State.Params.AttemptMillis)
	if now := At(&c.State.Batches, b.ID); now.Newest().K != k {
		t.Error("planned while halted")
	}
	c.Deposit(id, "btc", PurposeRepay, "200000")
	if got := LendingOf(c.State).SupplyShares(id, "btc"); got != Num("90200000") {
		t.Errorf("a deposit is not recorded: %s", got)
	}
	c.FeeRate(Ethereum, Gwei, Gwei)
	c.Refresh()
	if code := c.Ask(lender, c.Payout(address.ActionWithdraw, "usdt.eth", "10000000", PayeeETH, "5000000")); code != OK {
		t.Fatalf("another asset: %s", code)
	}
	c.Tick(1000)
	if len(c.Payments()) != 2 {
		t.Error("another asset is not planned")
	}
	// A covered balance alone lifts nothing.
	row = c.Counts("btc", c.Asked("btc"), "100200000")
	if row.Halt == "" || row.Good != 0 {
		t.Fatalf("lifted by itself: %+v", row)
	}
	wrong := LiftProposal("btc", FlagHalt)
	wrong.Halt = "another cause"
	if code := c.Propose(0, wrong); code != BadParam {
		t.Errorf("a lift of another cause: %s", code)
	}
	right := wrong
	right.Halt, right.Text = row.Halt, "the node's index was wrong"
	c.Carried(right)
	c.Tick(c.State.Params.LiftSeconds*1000 + 1000)
	if c.State.HaltOf("btc") != "" || c.LastDecided().How != DecidedDone {
		t.Fatalf("not lifted: %q, %+v", c.State.HaltOf("btc"), c.LastDecided())
	}
	if c.State.Unproven(b) == "" {
		t.Error("proven right after the lift")
	}
	c.Counts("btc", c.Asked("btc"), "100200000")
	if why := CustodyOf(c.State).UnprovenAsset("btc"); why != "" {
		t.Errorf("after a good balance: %s", why)
	}
	if At(&c.State.Outflows, o.ID).State != Planned {
		t.Errorf("the payout is %s", At(&c.State.Outflows, o.ID).State)
	}
}

// Whatever waits for a plan when its asset is halted waits on: payouts of both tiers,
// merges, sweeps. What was planned is not planned anew. Seen failing without the gate of
// each: plan, planBoosted, planSweep ("planned: batch 11 of outflows [2]").
func TestSolvencyHaltStopsEveryPlan(t *testing.T) {
	c, w := Tiers(t, 4)
	in := c.InflowTo(AccountOf(c, w), "usdt.eth", PurposeSupply, "900000000")
	c.All(KindInflow, in)
	c.Small(w, "40000", 1, "10000")
	c.Small(w, "70000", 2, "10000") // not asked for in a tick: both wait
	free := c.State.View()
	for _, s := range []*State{c.State, free} {
		if c.State = s; s != free {
			CustodyOf(s).SetHalt("btc", "a test")
			CustodyOf(s).SetHalt("usdt.eth", "a test")
		}
		c.Round()
		c.FeeRate(Ethereum, Gwei, Gwei)
		c.Tick(1000)
		bs := c.Payments()
		if s == free && len(bs) < 3 {
			t.Errorf("without a halt only %d batches are planned", len(bs))
		}
		if s != free && len(bs) > 0 {
			t.Errorf("planned: batch %d of outflows %v", bs[0].ID, bs[0].Outflows)
		}
	}
}

// A balance that is short after a lift halts again: nothing but coins covers books.
// Seen failing with a vote's halt that left Good as it was ("halted by "vote: because",
// good at 1700003760000").
func TestSolvencyLiftDoesNotMakeCoins(t *testing.T) {
	c, _, _ := Lent(t)
	row := c.Counts("btc", c.Asked("btc"), "1")
	p := LiftProposal("btc", FlagHalt)
	p.Halt = row.Halt
	c.Carried(p)
	c.Tick(c.State.Params.LiftSeconds*1000 + 1000)
	if c.State.HaltOf("btc") != "" {
		t.Fatal("not lifted")
	}
	if row = c.Counts("btc", c.Asked("btc"), "1"); row.Halt == "" {
		t.Error("not halted again")
	}
	// Members halt an asset by vote as well; what was good before does not last.
	c.Counts("usdt.eth", c.Asked("usdt.eth"), "100000000000")
	q := StopProposal("usdt.eth", FlagHalt)
	c.Carried(q)
	if got := c.State.HaltOf("usdt.eth"); got != "usdt.eth: vote: because" {
		t.Errorf("halted by vote: %q", got)
	}
}

// A payment that left its block's custody while the books still have it is no
// theft: exactly what it took may be missing once its spend is attested, and not a
// satoshi more. Before that it is not known, so the balance is neither good nor a
// breach, for five minutes at most. Seen failing with the fee left out of `taken`
// ("exactly what left"), with Spent above the block counted ("mined above the block"),
// and with no end to what is unclear ("five minutes").
func TestSolvencyWhileAPaymentConfirms(t *testing.T) {
	c, _, _, b := PlannedWithdrawal(t)
	const have, took = "100000000", 40_000_000
	k := c.Asked("btc")
	row := c.Counts("btc", k, have)
	if row.Good != k.Asked || row.Newest.Leaving != (fixed.Int{}) {
		t.Fatalf("planned only: %+v", row)
	}
	good := row.Good
	row = c.Counts("btc", c.Asked("btc"), Less(have, took))
	if row.Halt != "" || row.Good != good || row.Short == 0 {
		t.Fatalf("mined and not attested: %+v", row)
	}
	if _, ok := c.Event("short"); !ok {
		t.Error("nobody is told")
	}
	fresh, err := DecodeState(Marshal(c.State))
	if err != nil {
		t.Fatal(err)
	}
	c.Mine(Bitcoin, 1)
	spent := c.SpentFact(b)
	spent.Height--
	c.All(KindSpent, spent)
	k = c.Asked("btc")
	row = c.Counts("btc", k, Less(have, took))
	if row.Good != k.Asked || row.Short != 0 || row.Newest.Leaving != fixed.New(took) {
		t.Fatalf("exactly what left: %+v", row)
	}
	row = c.Counts("btc", c.Asked("btc"), Less(have, took+1))
	if row.Halt == "" {
		t.Fatal("a satoshi more")
	}
	// The same without the fact: five minutes later it is a breach.
	c.State = fresh
	for row = At(&c.State.Solvency, "btc"); c.State.Millis < row.Short+ShortMillis-BalanceIntervalSeconds*1000; {
		if row = c.Counts("btc", c.Asked("btc"), Less(have, took)); row.Halt != "" {
			t.Fatalf("too early: %+v", row)
		}
	}
	if row = c.Counts("btc", c.Asked("btc"), Less(have, took)); row.Halt == "" {
		t.Errorf("five minutes: %+v", row)
	}
}

// A payment mined above the block of a balance is still in it.
func TestSolvencyPaymentAboveTheBlock(t *testing.T) {
	c, _, _, b := PlannedWithdrawal(t)
	k := c.Asked("btc")
	c.All(KindSpent, c.SpentFact(b)) // at the height after k's
	row := c.Counts("btc", k, Less("100000000", 40_000_000))
	if row.Short == 0 || !row.Newest.Leaving.IsZero() {
		t.Errorf("mined above the block: %+v", row)
	}
	// Final by the time the balance counts: the books of then are the ones to cover.
	k = c.Asked("btc")
	c.Mine(Bitcoin, 12)
	f := c.FinalFact(b, OutcomePaid)
	f.Height = k.Height + 1
	c.All(KindFinal, f)
	if got := c.State.Books("btc"); got != Num("60000000") {
		t.Fatalf("books %s", got)
	}
	row = c.Counts("btc", k, "100000000")
	if row.Good != k.Asked || row.Newest.Books != Num("100000000") {
		t.Errorf("books of the block: %+v", row)
	}
	k = c.Asked("btc")
	if row = c.Counts("btc", k, "60000000"); row.Good != k.Asked {
		t.Errorf("afterwards: %+v", row)
	}
	if c.State.Moves.Len() > 1 {
		t.Errorf("%d moves are kept", c.State.Moves.Len())
	}
}

// A deposit above the block is not missed in it; one below the block that a member
// may not have known, or that another branch may lack, is not held against custody
// either, and a final one is. Seen failing without Moves ("above the block"), without
// Late ("counted while members looked") and with Late as unsure ("hides as much").
func TestSolvencyOfDeposits(t *testing.T) {
	c, _, w := Lent(t)
	id := AccountOf(c, w)
	c.Mine(Bitcoin, 20)
	k := c.Asked("btc")
	above := c.InflowTo(id, "btc", PurposeSupply, "70000000")
	above.Height = k.Height + 1
	c.All(KindInflow, above)
	row := c.Counts("btc", k, "100000000")
	if row.Good != k.Asked {
		t.Fatalf("above the block: %+v", row)
	}
	c.Mine(Bitcoin, 20)
	k = c.Asked("btc")
	late := c.InflowTo(id, "btc", PurposeSupply, "30000000")
	late.Height = k.Height - 19
	c.All(KindInflow, late)
	before := c.State.View()
	if row = c.Counts("btc", k, "170000000"); row.Good != k.Asked || row.Newest.Books != Num("170000000") {
		t.Fatalf("counted while members looked: %+v", row)
	}
	c.State = before.View() // as much is gone beside it
	if row = c.Counts("btc", k, "140000000"); row.Halt == "" {
		t.Fatalf("what was counted while members looked hides as much: %+v", row)
	}
	c.State = before
	k = c.Asked("btc")
	if row = c.Counts("btc", k, "200000000"); row.Good != k.Asked || row.Short != 0 {
		t.Fatalf("a minute later: %+v", row)
	}
	fresh := c.InflowTo(id, "btc", PurposeSupply, "5000000")
	c.All(KindInflow, fresh)
	row = c.Counts("btc", c.Asked("btc"), "200000000")
	if row.Halt != "" || row.Short == 0 {
		t.Fatalf("another branch: %+v", row)
	}
	c.All(KindReversed, ReversedFact{ID: fresh.ID, Block: fresh.Block})
	k = c.Asked("btc")
	if row = c.Counts("btc", k, "200000000"); row.Good != k.Asked {
		t.Fatalf("taken back: %+v", row)
	}
	if row = c.Counts("btc", c.Asked("btc"), "170000000"); row.Halt == "" {
		t.Error("a final deposit is gone")
	}
}

// The pool vault's float is reserve once it is booked, boosted payouts and what the
// minter owes for them included.
func TestSolvencyOfTheFloat(t *testing.T) {
	c, w := Tiers(t, 4)
	k := c.Asked("btc")
	row := c.Counts("btc", k, "301000000")
	if row.Good != k.Asked || row.Newest.Books != Num("301000000") {
		t.Fatalf("%+v", row)
	}
	at := c.Small(w, "40000", 1, "10000")
	c.Round()
	b := c.BatchOf(at)
	spent := c.SpentFact(b)
	spent.Height--
	c.All(KindSpent, spent)
	k = c.Asked("btc")
	if row = c.Counts("btc", k, "300960000"); row.Good != k.Asked || row.Newest.Leaving != Num("40000") {
		t.Fatalf("fronted: %+v", row)
	}
	if row = c.Counts("btc", c.Asked("btc"), "300959999"); row.Halt == "" {
		t.Errorf("a satoshi of the float: %+v", row)
	}
}

// Tokens that wait at deposit addresses are looked at there, as many addresses as one
// balance may name, the others in the following minutes. Seen failing with the
// deposits left out of Owed ("gone from its deposit address").
func TestSolvencyOfDepositsThatWait(t *testing.T) {
	c, _, w := Lent(t)
	id := AccountOf(c, w)
	f := c.InflowTo(id, "usdt.eth", PurposeSupply, "500000") // not worth a sweep
	c.All(KindInflow, f)
	c.Tick(1000)
	k := c.Asked("usdt.eth")
	if !slices.Equal(k.At, []string{f.Address}) || k.Owed != Num("500000") {
		t.Fatalf("asked for %+v", k)
	}
	if row := c.Counts("usdt.eth", k, "100000500000"); row.Good != k.Asked || row.Newest.Books != Num("100000500000") {
		t.Fatalf("%+v", row)
	}
	if at := c.Asked("btc").At; len(at) != 0 {
		t.Errorf("Bitcoin is asked for %v", at)
	}
	if row := c.Counts("usdt.eth", *At(&c.State.Solvency, "usdt.eth").Open, "100000000000"); row.Halt == "" {
		t.Error("gone from its deposit address")
	}
	if c.State.HaltOf("eth") != "" || c.State.HaltOf("btc") != "" {
		t.Error("another asset is halted")
	}

	x := NewExecution(c.State.View())
	for i := range 2*MaxSolvencyAt + 10 {
		in := Inflow{ID: fmt.Sprint("many", i), Amount: fixed.New(uint64(i + 1)), Height: 1}
		CustodyOf(x.State()).Inflows.Put(in.ID, in)
		PayoutsOf(x.State()).Waiting.Put(fmt.Sprintf("0xmany%04d/usdt.eth", i), []string{in.ID})
		PayoutsOf(x.State()).Waiting.Put(fmt.Sprintf("0xmany%04d/other", i), []string{in.ID})
	}
	seen, last := map[string]int{}, ""
	for range 4 {
		k := Check{Height: 1000}
		last = x.State().WaitingAt(AssetParam{ID: "usdt.eth"}, &k, last)
		if len(k.At) > MaxSolvencyAt || !slices.IsSorted(k.At) {
			t.Fatalf("%d addresses", len(k.At))
		}
		for _, a := range k.At {
			seen[a]++
		}
		if last == "" {
			break
		}
	}
	if len(seen) != 2*MaxSolvencyAt+11 || last != "" {
		t.Errorf("%d addresses were looked at in turn, then from %q", len(seen), last)
	}
	for a, n := range seen {
		if n != 1 {
			t.Errorf("%s was looked at %d times", a, n)
		}
	}
}

// Tokens that a sweep or a payout moved are looked for in the block in which they
// were. Ether is what hot and gas must hold; a breach of it halts every asset of its
// chain, since all pay their fees with it, and no other chain's.
func TestSolvencyOfEthereum(t *testing.T) {
	c, w, o, b := Borrowed(t)
	const have = "100000000000"
	k := c.Asked("usdt.eth")
	if row := c.Counts("usdt.eth", k, have); row.Good != k.Asked {
		t.Fatalf("%+v", row)
	}
	k = c.Asked("usdt.eth")
	if row := c.Counts("usdt.eth", k, Must(fixed.Sub(Num(have), o.Net)).String()); row.Halt != "" || row.Short == 0 {
		t.Fatalf("mined, its end not known: %+v", row)
	}
	k = c.Asked("usdt.eth")
	ether := *At(&c.State.Solvency, "eth").Open
	before := c.State.Books("eth")
	f := c.FinalFact(b, OutcomePaid)
	f.Height = k.Height // in the block itself
	c.All(KindFinal, f)
	if got := c.State.Books("eth"); Must(fixed.Sub(before, got)) != f.Fee {
		t.Fatalf("ether %s, was %s", got, before)
	}
	if row := c.Counts("usdt.eth", k, Must(fixed.Sub(Num(have), o.Net)).String()); row.Good != k.Asked || row.Short != 0 {
		t.Fatalf("paid: %+v", row)
	}
	if row := c.Counts("eth", ether, Must(fixed.Sub(before, f.Fee)).String()); row.Good != ether.Asked {
		t.Fatalf("ether: %+v", row)
	}
	// A deposit whose sweep is final above the block is not at hot in it.
	in := c.InflowTo(AccountOf(c, w), "usdt.eth", PurposeRepay, "600000000")
	c.FeeRate(Ethereum, Gwei, Gwei)
	c.Refresh()
	c.All(KindInflow, in)
	k = c.Asked("usdt.eth")
	for range 3 {
		c.Tick(1000)
		for _, b := range c.Payments() {
			c.Pay(b)
		}
	}
	if At(&c.State.Inflows, in.ID).State != InflowCredited {
		t.Fatalf("inflow %+v", At(&c.State.Inflows, in.ID))
	}
	if row := c.Counts("usdt.eth", k, Must(fixed.Sub(Num(have), o.Net)).String()); row.Good != k.Asked {
		t.Fatalf("swept above the block: %+v", row)
	}
	k = c.Asked("eth")
	if row := c.Counts("eth", k, Must(fixed.Sub(c.State.Books("eth"), fixed.New(1))).String()); row.Halt == "" {
		t.Fatalf("a wei is gone: %+v", row)
	}
	if c.State.HaltOf("usdt.eth") == "" || c.State.HaltOf("btc") != "" {
		t.Errorf("halted: usdt %q, btc %q", c.State.HaltOf("usdt.eth"), c.State.HaltOf("btc"))
	}
}

// A member whose own chain shows less than what counted, and too little, does not
// approve (spec: consensus R3). Only of the same block, and only then.
func TestSolvencyDisputed(t *testing.T) {
	c, _, _ := Lent(t)
	k := c.Asked("btc")
	c.Counts("btc", k, "100000001")
	own := BalanceFact{Asset: "btc", Asked: k.Asked, Height: k.Height, Block: "block-s", Amount: Num("99999999")}
	if !c.State.Disputed(own) {
		t.Error("less than the books")
	}
	for name, f := range map[string]func(*BalanceFact){
		"covers":        func(f *BalanceFact) { f.Amount = Num("100000000") },
		"more":          func(f *BalanceFact) { f.Amount = Num("100000002") },
		"another block": func(f *BalanceFact) { f.Block = "other" },
		"another check": func(f *BalanceFact) { f.Asked-- },
		"another asset": func(f *BalanceFact) { f.Asset = "eth" },
	} {
		g := own
		f(&g)
		if c.State.Disputed(g) {
			t.Errorf("%s: disputed", name)
		}
	}
}

// What is checked of the tables, each broken once.
func TestSolvencyInvariants(t *testing.T) {
	c, _, _ := Lent(t)
	c.Asked("btc")
	c.Say(0, KindBalance, BalanceFact{Asset: "btc", Asked: c.State.Millis, Height: At(&c.State.Tips, Bitcoin).Height, Block: "b"})
	c.Say(1, KindBalance, BalanceFact{Asset: "btc", Asked: c.State.Millis, Height: At(&c.State.Tips, Bitcoin).Height, Block: "b"})
	row := At(&c.State.Solvency, "btc")
	put := func(f func(*Solvency)) func(*State) {
		return func(s *State) { r := row; k := *row.Open; r.Open = &k; f(&r); CustodyOf(s).Solvency.Put("btc", r) }
	}
	for name, spoil := range map[string]func(*State){
		"no asset":         func(s *State) { CustodyOf(s).Solvency.Put("doge", Solvency{}) },
		"halted and good":  put(func(r *Solvency) { r.Halt, r.Good, r.Newest.Asked = "x", 1, 1 }),
		"good, none asked": put(func(r *Solvency) { r.Good = r.Newest.Asked + 1 }),
		"short to come":    put(func(r *Solvency) { r.Short = c.State.Millis + 1 }),
		"asked to come":    put(func(r *Solvency) { r.Open.Asked = c.State.Millis + 1 }),
		"words doubled":    put(func(r *Solvency) { r.Open.Words = append(slices.Clone(r.Open.Words), r.Open.Words[1]) }),
		"words unsorted": put(func(r *Solvency) {
			r.Open.Words = slices.Clone(r.Open.Words)
			slices.Reverse(r.Open.Words)
		}),
		"addresses unsorted": put(func(r *Solvency) { r.Open.At = []string{"b", "a"} }),
		"an empty move":      func(s *State) { CustodyOf(s).Moves.Put(custody.MoveKey("btc", 7), Move{}) },
		"a move of nothing":  func(s *State) { CustodyOf(s).Moves.Put("btc/7", Move{In: fixed.New(1)}) },
	} {
		v := c.State.View()
		spoil(v)
		if v.Check() == nil {
			t.Errorf("%s: not found", name)
		}
	}
}

// A payout on HOLD has halted every payment already, and its contradiction is for
// people to read: what its transactions may have taken counts as left, so that the
// asset is not halted for the same coins a second time; a satoshi more is a breach.
// Once the vote names the outcome, the books tell it. Seen failing without OnHold
// in leaving ("halted for what is on HOLD").
func TestSolvencyOfAHold(t *testing.T) {
	c, _, _, b := ForeignHold(t)
	taken := PayoutsOf(c.State).Taken(b.Newest(), must2(c.State.Asset("btc")))
	books := c.State.Books("btc")
	left := Must(fixed.Sub(books, taken))
	k := c.Asked("btc")
	row := c.Counts("btc", k, left.String())
	if row.Halt != "" || row.Good != k.Asked || row.Newest.Leaving != taken {
		t.Fatalf("halted for what is on HOLD: %+v", row)
	}
	before := c.State.View()
	if row = c.Counts("btc", c.Asked("btc"), Less(left.String(), 1)); row.Halt == "" {
		t.Errorf("a satoshi more: %+v", row)
	}
	c.State = before
	c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VotePaid, TxID: "thief"})
	if c.State.OnHold.Len() != 0 {
		t.Fatalf("%d batches on HOLD", c.State.OnHold.Len())
	}
	// Its input was booked as lost, change and all; what chains show has to cover no more.
	k = c.Asked("btc")
	if row = c.Counts("btc", k, c.State.Books("btc").String()); row.Good != k.Asked || !row.Newest.Leaving.IsZero() {
		t.Errorf("after the vote: %+v", row)
	}
}

func must2[T any](v T, ok bool) T {
	if !ok {
		panic("not there")
	}
	return v
}

// A payment that waits for a balance has one asked for at once, and not more often
// than every ten seconds; nobody asks for what is halted, good, or being looked at.
// Seen failing without the ten seconds ("asked again at once") and without the halt
// ("of a halted asset").
func TestSolvencyBalanceWanted(t *testing.T) {
	c, _, _, _ := PlannedWithdrawal(t)
	row := func() Solvency { return At(&c.State.Solvency, "btc") }
	wanted := func(what string, want bool) {
		t.Helper()
		if got := c.State.BalanceWanted("btc"); got != want {
			t.Fatalf("%s: wanted %v, %+v at %d", what, got, row(), c.State.Millis)
		}
	}
	s := row()
	s.Open = nil
	CustodyOf(c.State).Solvency.Put("btc", s)
	wanted("nothing was ever asked for", true)
	if c.State.BalanceWanted("usdt.eth") || c.State.BalanceWanted("doge") {
		t.Error("of an asset that nothing waits for")
	}
	c.Say(0, KindBalance, BalanceFact{Asset: "btc"})
	k := *row().Open
	wanted("it is asked for", false)
	c.Tick(11_000)
	wanted("members have not answered yet", false)
	k = *row().Open // a minute may have begun
	c.Tick(11_000 - min(c.State.Millis-k.Asked, 11_000))
	k = *row().Open
	for i := range 3 {
		c.Say(i, KindBalance, BalanceFact{Asset: "btc", Asked: k.Asked, Height: k.Height, Block: fmt.Sprint("fork ", i), Amount: Num("1")})
	}
	wanted("they disagree", true)
	c.Say(0, KindBalance, BalanceFact{Asset: "btc"})
	c.Counts("btc", *row().Open, Less("100000000", 30_000_000)) // may be under way
	wanted("asked again at once", false)
	c.Tick(11_000)
	if row().Open == nil {
		wanted("ten seconds later", true)
	}
	c.Say(0, KindBalance, BalanceFact{Asset: "btc"})
	c.Counts("btc", *row().Open, "100000000")
	c.Tick(11_000)
	wanted("good", false)
	CustodyOf(c.State).SetHalt("btc", "a test")
	wanted("of a halted asset", false)
}

// A float is booked by a fact without a height, and members may have seen it above
// the agreed tip: custody at the tip is not held to it. Nor may a traitor push it out
// of the books by a height that is none. Seen failing with the float held to lie
// below every block ("custody is held to what came later"), which halted the chain of
// a new cluster, and with the highest height of all ("a traitor's height").
func TestSolvencyOfAFloatAboveTheTip(t *testing.T) {
	c := NewCluster(t)
	c.Tick(1000)
	c.Tick(1000)
	c.Keygen()
	c.Flip()
	c.Some(3, KindHeight, []HeightReport{{Chain: Ethereum, Height: 100, Hash: "e"}})
	for i := range 2 {
		c.Say(i, KindHeight, []HeightReport{{Chain: Ethereum, Height: 103, Hash: "f"}})
	}
	c.Say(3, KindHeight, []HeightReport{{Chain: Ethereum, Height: 1 << 40, Hash: "x"}})
	if tip := At(&c.State.Tips, Ethereum).Height; tip != 103 {
		t.Fatalf("tip %d", tip)
	}
	c.Say(2, KindHeight, []HeightReport{{Chain: Ethereum, Height: 108, Hash: "g"}})
	k := c.Asked("eth")
	if k.Height != 103 {
		t.Fatalf("asked at %d", k.Height)
	}
	c.Some(3, KindFloat, FloatFact{Chain: Ethereum, Address: c.Hot().Address, Amount: TenEther})
	before := c.State.View()
	if row := c.Counts("eth", k, "0"); row.Halt != "" || row.Good != k.Asked {
		t.Fatalf("custody is held to what came later: %+v", row)
	}
	c.State = before
	for i := range 3 {
		c.Say(i, KindHeight, []HeightReport{{Chain: Ethereum, Height: 109, Hash: "h"}})
	}
	if row := c.Counts("eth", c.Asked("eth"), Less(TenEther.String(), 1)); row.Halt == "" {
		t.Errorf("a traitor's height keeps the float out of the books: %+v", row)
	}
}

// A sweep stays in custody but for its gas, which native coins at a deposit address
// are missing while its end is not known. Seen failing with no gas of sweeps ("takes 0
// of eth"): a check between a sweep's block and the fact of it would have halted the
// chain.
func TestSolvencyOfASweepsGas(t *testing.T) {
	c, _, w := Lent(t)
	in := c.InflowTo(AccountOf(c, w), "usdt.eth", PurposeSupply, "600000000")
	at := Attempt{Ethereum: &EthereumTx{From: in.Address, To: c.Hot().Address, Gas: 21_000, FeeCap: 3, Value: Num("7")}}
	for asset, want := range map[string]string{"eth": "63000", "usdt.eth": "0"} {
		if got := PayoutsOf(c.State).Taken(at, must2(c.State.Asset(asset))); got != Num(want) {
			t.Errorf("takes %s of %s, want %s", got, asset, want)
		}
	}
}
