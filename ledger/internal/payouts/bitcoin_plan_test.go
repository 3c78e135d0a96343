package payouts_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// The plan fixes the transaction to the byte: anchor first, everything in is
// out or fee, change comes back to the vault (spec: outflows §2.2, §3.1).
func TestBitcoinPlan(t *testing.T) {
	c, w, o, b := PlannedWithdrawal(t)
	a := b.Newest()
	tx := a.Bitcoin
	vault, _ := c.State.Vault(Bitcoin, address.RoleMinter)
	if o.State != Planned || o.Batch != b.ID || b.Key != KeyECDSA1 || a.K != 0 || a.Kind != AttemptFirst || a.Height != c.State.PlannedAt {
		t.Fatalf("outflow %+v in batch %+v", o, b)
	}
	if len(tx.Inputs) != 1 || b.Anchor != tx.Inputs[0].Outpoint || tx.Inputs[0].Sats != 100_000_000 || len(tx.Outputs) != 2 {
		t.Fatalf("transaction %+v", tx)
	}
	if tx.Outputs[0] != (BitcoinOut{Address: PayeeBTC(1), Sats: 40_000_000 - tx.Fee, Outflow: o.ID}) {
		t.Errorf("payment %+v", tx.Outputs[0])
	}
	if tx.Outputs[1] != (BitcoinOut{Address: vault.Address, Sats: 60_000_000}) {
		t.Errorf("change %+v", tx.Outputs[1])
	}
	if o.Fee != fixed.New(tx.Fee) || o.Net != fixed.New(40_000_000-tx.Fee) || tx.Fee < 200 || tx.Fee > 400 {
		t.Errorf("fee %d at %d sat/kvB, booked %s and %s", tx.Fee, tx.Rate, o.Fee, o.Net)
	}
	if k := At(&c.State.Coins, b.Anchor); k.State != CoinFrozen || k.Batch != b.ID {
		t.Errorf("coin %+v", k)
	}
	child := Must(address.Derive(address.KeyECDSA, KeyECDSA1, c.ECDSA.PubKey().SerializeCompressed(), tx.Inputs[0].Path))
	if string(child.Pub) != string(tx.Inputs[0].Pub) {
		t.Error("the input's key is not the one its path derives")
	}
	if len(a.Roster) != 4 || a.M != 3 || a.Epoch != 1 || a.Deadline != a.Millis+c.State.Params.AttemptMillis {
		t.Errorf("attempt %+v", a)
	}
	// The only coin is frozen: what comes next waits, and fails nothing.
	next := c.WithdrawBTC(w, "1000000")
	c.Tick(10_000)
	if o := At(&c.State.Outflows, next.ID); o.State != Queued || len(c.Payments()) != 1 {
		t.Errorf("second outflow %s, %d payments", o.State, len(c.Payments()))
	}
	c.Pay(b)
	c.Tick(1000)
	if o := At(&c.State.Outflows, next.ID); o.State != Planned {
		t.Errorf("with the change final the second outflow is %s", o.State)
	}
}

// Plants a coin that a reorganisation can still take away as the only one there
// is: "a coin with < F_btc is never chosen as anchor" (spec: outflows §10, 54).
func TestFault54_AnchorDepth(t *testing.T) {
	c := Running(t)
	w := BTCWallet(2)
	id := c.Open(w)
	f := c.InflowTo(id, "btc", PurposeSupply, "100000000")
	c.Some(3, KindInflow, f)
	o := c.WithdrawBTC(w, "40000000")
	for depth := uint64(1); depth < 6; depth++ {
		if c.Tick(1000); At(&c.State.Outflows, o.ID).State != Queued {
			t.Fatalf("planned on a coin of %d confirmations", depth)
		}
		c.Mine(Bitcoin, 1)
	}
	c.Tick(1000)
	if got := At(&c.State.Outflows, o.ID).State; got != Planned {
		t.Errorf("with six confirmations it is %s", got)
	}
}

// Plants five committees after each other for the first outflow of a fresh vault,
// none of which is heard of again: "same bytes, next committee, new deadline", so
// it does not matter which of them signed (spec: outflows §10, 3). The deadline
// doubles up to an hour, and only the newest attempt is stored.
func TestFault03_RetryHasTheSameBytes(t *testing.T) {
	c, _, o, b := PlannedWithdrawal(t)
	first := b.Newest()
	body := Marshal(first.Bitcoin)
	span := c.State.Params.AttemptMillis
	moved := false
	for k := uint64(1); k <= 5; k++ {
		was := At(&c.State.Batches, b.ID).Newest()
		if c.Tick(was.Deadline - c.State.Millis); At(&c.State.Batches, b.ID).Newest().K != was.K {
			t.Fatalf("attempt %d before the deadline of %d", k, was.K)
		}
		c.Tick(1000)
		now := At(&c.State.Batches, b.ID)
		a := now.Newest()
		span = min(2*span, committee.MaxAttemptMillis)
		if a.K != k || a.Kind != AttemptRetry || a.Body != first.Body || len(now.Attempts) != 1 {
			t.Fatalf("attempt %d: %+v", k, a)
		}
		if string(Marshal(a.Bitcoin)) != string(body) || now.Anchor != b.Anchor {
			t.Fatalf("attempt %d has other bytes or another anchor", k)
		}
		if a.Deadline != a.Millis+span {
			t.Errorf("attempt %d: %d ms, want %d", k, a.Deadline-a.Millis, span)
		}
		if a.At == was.At || a.Height != c.State.PlannedAt {
			t.Errorf("attempt %d stands where the last one stood", k)
		}
		moved = moved || !slices.Equal(a.Roster, was.Roster) // each by itself may come out the same
	}
	if !moved {
		t.Error("five attempts, one roster")
	}
	if got := At(&c.State.Outflows, o.ID); got.State != Planned || got.Binding != 0 {
		t.Errorf("outflow %+v", got)
	}
}

// "GaveUp from f+1 members plans the next attempt": one member, however often,
// is not enough, and culprits come last.
func TestGaveUp(t *testing.T) {
	c, _, _, b := PlannedWithdrawal(t)
	word := GaveUp{Batch: b.ID, Attempt: 0}
	for range 3 {
		if code := c.Say(0, KindGaveUp, word); code != OK || At(&c.State.Batches, b.ID).Newest().K != 0 {
			t.Fatalf("%s: one member ended an attempt", code)
		}
	}
	for name, w := range map[string]GaveUp{"an attempt to come": {Batch: b.ID, Attempt: 1}, "a batch to come": {Batch: b.ID + 9}} {
		if code := c.Say(1, KindGaveUp, w); code != OK || len(At(&c.State.Batches, b.ID).Newest().Gave) != 1 {
			t.Errorf("%s: %s", name, code)
		}
	}
	if code := c.Say(1, KindGaveUp, GaveUp{Batch: b.ID, Blamed: make([]MemberID, core.MaxReports+1)}); code != Malformed {
		t.Errorf("blaming everybody: %s", code)
	}
	c.Say(1, KindGaveUp, word)
	a := At(&c.State.Batches, b.ID).Newest()
	if a.K != 1 || a.Kind != AttemptRetry || len(a.Gave) != 0 || string(Marshal(a.Bitcoin)) != string(Marshal(b.Newest().Bitcoin)) {
		t.Fatalf("after f+1 words %+v", a)
	}
	end := []MemberID{a.Roster[2], a.Roster[3]}
	if !slices.Contains(end, IDOf(c.Keys[0])) || !slices.Contains(end, IDOf(c.Keys[1])) {
		t.Error("those who gave up do not come last")
	}
	// Words about attempt 0 come too late.
	c.Say(2, KindGaveUp, word)
	c.Say(3, KindGaveUp, word)
	if At(&c.State.Batches, b.ID).Newest().K != 1 {
		t.Error("late words ended the next attempt")
	}
}

// Plants a reorganisation below F under an outflow: PLANNED → MINED at Q, back at
// Q words that the block left, never by less; nothing is released, and what is
// mined again elsewhere pays once (spec: outflows §10, 10).
func TestFault10_MinedAndUnmined(t *testing.T) {
	c, _, o, b := PlannedWithdrawal(t)
	state := func() OutflowState { return At(&c.State.Outflows, o.ID).State }
	f := c.SpentFact(b)
	c.Some(2, KindSpent, f)
	other := f
	other.Block = "block-2b"
	c.Say(2, KindSpent, other)
	c.Say(3, KindSpent, other)
	if state() != Planned {
		t.Fatal("mined by fewer than Q with one block hash")
	}
	c.Say(2, KindSpent, f)
	if got := At(&c.State.Batches, b.ID); state() != Mined || got.Spent == nil || got.Spent.Block != f.Block {
		t.Fatalf("outflow %s, %+v", state(), got.Spent)
	}
	// While it is mined nothing is tried again.
	c.Tick(c.State.Params.AttemptMillis + 2000)
	c.Say(0, KindGaveUp, GaveUp{Batch: b.ID})
	c.Say(1, KindGaveUp, GaveUp{Batch: b.ID})
	if At(&c.State.Batches, b.ID).Newest().K != 0 {
		t.Fatal("a mined batch was planned again")
	}
	left := UnminedFact{Batch: b.ID, Block: f.Block}
	for i := range 4 { // of another block: nothing to say
		c.Say(i, KindUnmined, UnminedFact{Batch: b.ID, Block: "block-7"})
	}
	c.Some(2, KindUnmined, left)
	if state() != Mined {
		t.Fatal("unmined by fewer than Q")
	}
	c.Say(3, KindUnmined, left)
	if got := At(&c.State.Batches, b.ID); state() != Planned || got.Spent != nil {
		t.Fatalf("outflow %s, %+v", state(), got.Spent)
	}
	c.Tick(1000) // its deadline passed meanwhile: the same bytes again
	again := At(&c.State.Batches, b.ID)
	if a := again.Newest(); a.K != 1 || a.Body != 0 || again.Anchor != b.Anchor || string(Marshal(a.Bitcoin)) != string(Marshal(b.Newest().Bitcoin)) {
		t.Fatalf("after the reorganisation %+v", a)
	}
	if k := At(&c.State.Coins, b.Anchor); k.State != CoinFrozen {
		t.Error("the anchor was released by a reorganisation")
	}
	// Mined again elsewhere and final there: paid once.
	f.Block, f.Height = "block-3", f.Height+1
	c.Some(3, KindSpent, f)
	final := c.FinalFact(again, OutcomePaid)
	final.Block = f.Block
	c.Some(3, KindFinal, final)
	if state() != Paid {
		t.Errorf("outflow %s", state())
	}
}

// Plants every fact about a final spend a second time, and another story with it:
// it settles once, inputs burnt, change credited, fee booked, reservation closed,
// and said again it changes nothing (spec: outflows §10, 49).
func TestFault49_FinalPaysOnce(t *testing.T) {
	c, w, o, b := PlannedWithdrawal(t)
	id := AccountOf(c, w)
	tx := b.Newest().Bitcoin
	pool := At(&c.State.Pools, "btc")
	if pool.Reserved != Num("40000000") {
		t.Fatalf("reserved %s", pool.Reserved)
	}
	c.All(KindSpent, c.SpentFact(b))
	f := c.FinalFact(b, OutcomePaid)
	liar := f
	liar.Outcome = OutcomeReverted
	c.Some(2, KindFinal, f)
	c.Say(2, KindFinal, liar)
	c.Say(3, KindFinal, liar)
	if At(&c.State.Outflows, o.ID).State != Mined {
		t.Fatal("settled by fewer than Q with one story")
	}
	c.Say(2, KindFinal, f)
	got := At(&c.State.Outflows, o.ID)
	if got.State != Paid || got.TxID != f.TxID || got.Closed != c.State.Millis || At(&c.State.Accounts, id).Outflows != 0 {
		t.Fatalf("outflow %+v", got)
	}
	if Has(&c.State.Coins, b.Anchor) {
		t.Error("the spent coin is still ours")
	}
	change := At(&c.State.Coins, f.TxID+":1")
	if change.Sats != tx.Outputs[1].Sats || change.State != CoinAvailable || change.Height != f.Height {
		t.Errorf("change %+v", change)
	}
	after := At(&c.State.Pools, "btc")
	if !after.Reserved.IsZero() || after.Cash != Num("60000000") || after.TreasuryShares != pool.TreasuryShares {
		t.Errorf("pool %+v", after)
	}
	before := Frame(c.State)
	for i := range c.Keys {
		if code := c.Say(i, KindFinal, f); code != OK {
			t.Error(code)
		}
		c.Say(i, KindSpent, c.SpentFact(b))
		c.Say(i, KindFinal, liar)
	}
	if Frame(c.State) != before {
		t.Error("facts about a settled batch changed something")
	}
	for i := range c.Keys {
		if code := c.Say(i, KindFinal, FinalFact{Batch: b.ID + 1, Outcome: OutcomeSelf}); code != OK {
			t.Errorf("a fact about no batch: %s", code)
		}
	}
}

// Only a planned transaction settles: an outcome this release never plans, or a
// body it does not know, moves nothing.
func TestFinalOfWhatIsNotPlanned(t *testing.T) {
	c, _, o, b := PlannedWithdrawal(t)
	self := c.FinalFact(b, OutcomeSelf)
	unknown := c.FinalFact(b, OutcomePaid)
	unknown.Body = 7
	for i := range c.Keys {
		if code := c.Say(i, KindFinal, self); code != Malformed {
			t.Errorf("a cancel nobody planned: %s", code)
		}
		if code := c.Say(i, KindFinal, unknown); code != OK {
			t.Errorf("an unknown body: %s", code)
		}
	}
	if At(&c.State.Outflows, o.ID).State != Planned {
		t.Errorf("outflow %s", At(&c.State.Outflows, o.ID).State)
	}
}

// "unknown tx spends a pool coin: signing on the vault halts" (spec: outflows
// §10, 28): HOLD, and nothing leaves it by itself.
func TestForeignSpendHolds(t *testing.T) {
	c, w, o, b := PlannedWithdrawal(t)
	f := SpentFact{Batch: b.ID, Foreign: true, Height: At(&c.State.Tips, Bitcoin).Height, Block: "block-2"}
	c.Some(2, KindSpent, f)
	if c.State.OutflowsHalt != "" {
		t.Fatal("two members halted everything")
	}
	c.Say(3, KindSpent, f)
	if At(&c.State.Outflows, o.ID).State != Hold || c.State.OutflowsHalt == "" || !At(&c.State.Batches, b.ID).Done {
		t.Fatalf("outflow %s, halt %q", At(&c.State.Outflows, o.ID).State, c.State.OutflowsHalt)
	}
	if code := c.Ask(w, c.Payout(address.ActionWithdraw, "btc", "1000000", PayeeBTC(2), "10000")); code != Halted {
		t.Errorf("a withdrawal while halted: %s", code)
	}
	// Time advances and deposits are credited, but the held outflow does not change state by itself.
	c.Deposit(AccountOf(c, w), "btc", PurposeSupply, "5000000")
	c.Tick(700_000)
	for i := range c.Keys {
		c.Say(i, KindFinal, c.FinalFact(b, OutcomePaid))
		c.Say(i, KindGaveUp, GaveUp{Batch: b.ID})
	}
	if At(&c.State.Outflows, o.ID).State != Hold || len(c.Payments()) != 0 || At(&c.State.Pools, "btc").Reserved != Num("40000000") {
		t.Errorf("outflow %s, %d payments", At(&c.State.Outflows, o.ID).State, len(c.Payments()))
	}
	if err := c.State.VerifySpend(b.ID, 0, []string{b.Anchor}, nil); err == nil {
		t.Error("a held batch may be signed")
	}
}

// A deposit below min_supply is claimable and not lost; one below min_coin is
// worth less than its spending and counts nowhere.
func TestFault29_SmallDeposits(t *testing.T) {
	c, _, w := Lent(t)
	id := AccountOf(c, w)
	dust := c.InflowTo(id, "btc", PurposeSupply, "545")
	c.All(KindInflow, dust)
	if in := At(&c.State.Inflows, dust.ID); in.State != InflowSmall || Has(&c.State.Coins, dust.ID) || c.State.Suspense.Len() != 0 {
		t.Errorf("dust %+v", in)
	}
	small := c.InflowTo(id, "btc", PurposeSupply, "5099")
	shares := LendingOf(c.State).SupplyShares(id, "btc")
	c.All(KindInflow, small)
	c.Mine(Bitcoin, 12)
	in := At(&c.State.Inflows, small.ID)
	if in.State != InflowSuspense || in.Reason != string(BelowMin) || LendingOf(c.State).SupplyShares(id, "btc") != shares {
		t.Fatalf("small deposit %+v", in)
	}
	if e := At(&c.State.Suspense, id+"/btc"); e.Amount != Num("5099") || e.Reason != string(BelowMin) {
		t.Fatalf("suspense %+v", e)
	}
	claim := func(maxFee string) address.Command {
		cmd := c.Payout(address.ActionClaim, "btc", "0", PayeeBTC(3), maxFee)
		cmd.Amount = address.Amount{}
		return cmd
	}
	if code := c.Ask(w, claim("4600")); code != BelowMin {
		t.Errorf("a claim that would leave dust: %s", code)
	}
	if e := At(&c.State.Suspense, id+"/btc"); e.Amount != Num("5099") {
		t.Fatalf("a refused claim left %s", e.Amount)
	}
	oid := c.State.NextOutflow
	c.Accepts(w, claim("4000"))
	if Has(&c.State.Suspense, id+"/btc") {
		t.Error("claimed and still in suspense")
	}
	if code := c.Ask(w, claim("4000")); code != InsufficientBalance {
		t.Errorf("claimed twice: %s", code)
	}
	c.Tick(1000)
	c.Pay(c.Payment())
	if o := At(&c.State.Outflows, oid); o.State != Paid || o.Kind != OutflowRefund || o.Gross != Num("5099") {
		t.Errorf("claim %+v", o)
	}
}

// A user withdraws slightly less than their own coin. Before rules version 3 the change went to
// the miners at the pool's cost, which froze a small pool and drained a large one.
func TestSmallChangeCostsThePoolNothing(t *testing.T) {
	const coin = 200_000
	for _, otherCoin := range []bool{false, true} {
		for _, change := range []uint64{0, 1, 3, core.DustSats - 1, core.DustSats, core.DustSats + 100} {
			c, user := Running(t), BTCWallet(1)
			c.Deposit(c.Open(user), Bitcoin, PurposeSupply, Decimal(coin))
			if otherCoin {
				c.Deposit(c.Open(BTCWallet(2)), Bitcoin, PurposeSupply, "10000")
			}
			amount := fixed.New(coin - change)
			quoted, maxFee, _ := c.State.Quote(Bitcoin, PayeeBTC(1), amount)
			c.Accepts(user, c.Payout(address.ActionWithdraw, Bitcoin, amount.String(), PayeeBTC(1), maxFee.String()))
			c.Tick(1_000)
			b := c.Payment()
			c.Pay(b)

			if p := At(&c.State.Pools, Bitcoin); !p.FeeLosses.IsZero() || p.Frozen {
				t.Errorf("change %d, other coin %v: the pool lost %s sat; frozen: %v", change, otherCoin, p.FeeLosses, p.Frozen)
			}
			if fee := At(&c.State.Outflows, b.Outflows[0]).Fee; fee != quoted {
				t.Errorf("change %d: the user paid %s sat, and was quoted %s", change, fee, quoted)
			}
			var held uint64
			for _, k := range c.State.Coins.All() {
				if held += k.Sats; k.Sats < core.DustSats {
					t.Errorf("change %d, other coin %v: an output of %d sat is not relayed", change, otherCoin, k.Sats)
				}
			}
			if books := c.State.Books(Bitcoin); books != fixed.New(held) {
				t.Errorf("change %d, other coin %v: custody holds %d sat, the books say %s", change, otherCoin, held, books)
			}
		}
	}
}

// A stranger leaves a coin just above a round amount, and many coins that cost more to spend than they are worth.
func TestDustCoinsDoNotRaiseTheFeeOfAnotherPayout(t *testing.T) {
	c, _, w := Lent(t, func(g *Genesis) { g.Chains[0].MaxRate = 200_000 })
	c.FeeRate(Bitcoin, 70_000, 0)
	_, maxFee, _ := c.State.Quote(Bitcoin, PayeeBTC(1), Num("1000000"))
	stranger := c.Open(BTCWallet(9))
	c.Deposit(stranger, Bitcoin, PurposeSupply, "1000001")
	for range 20 {
		c.Deposit(stranger, Bitcoin, PurposeSupply, "546")
	}
	c.FeeRate(Bitcoin, 70_000, 0)

	out := c.State.NextOutflow
	c.Accepts(w, c.Payout(address.ActionWithdraw, Bitcoin, "1000000", PayeeBTC(1), maxFee.String()))
	c.Tick(1_000)
	if o := At(&c.State.Outflows, out); o.State != Planned {
		t.Errorf("the payout is %s with stall %d", o.State, o.Stall)
	}
}
