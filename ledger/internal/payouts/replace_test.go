package payouts_test

import (
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// Plants a replacement below what nodes demand: each bump is dearer than every
// attempt ever planned by a quarter, and pays for its own relay on top; anchor
// and payments stay, the pool bears the difference. Seen failing with
// the rate of the newest attempt alone.
func TestFault17_BumpRule(t *testing.T) {
	c, _, o, b := PlannedWithdrawal(t)
	first := b.Newest().Bitcoin
	if c.MineSlowly(Bitcoin, payouts.FirstBumpBlocks-1); c.State.Millis > b.Newest().Deadline {
		t.Fatal("the deadline interferes")
	}
	c.Tick(1000)
	if _, a := c.Newest(b); a.K != 0 {
		t.Fatalf("attempt %d after five blocks", a.K)
	}
	var rates, fees []uint64
	rates, fees = append(rates, b.Newest().FeeRate()), append(fees, first.Fee)
	for i, blocks := range []uint64{1, payouts.NextBumpBlocks, payouts.NextBumpBlocks} {
		c.MineSlowly(Bitcoin, blocks)
		c.Tick(1000)
		now, a := c.Newest(b)
		if a.Kind != AttemptBump || a.Body != uint64(i+1) || len(now.Attempts) != i+2 {
			t.Fatalf("attempt %+v", a)
		}
		tx := a.Bitcoin
		if tx.Inputs[0].Outpoint != b.Anchor || !slices.Equal(tx.Payments(), first.Payments()) {
			t.Fatalf("bump %d pays or spends something else: %+v", i, tx)
		}
		if tx.Rate < slices.Max(rates)*5/4 || tx.Fee < slices.Max(fees)+tx.VSize() {
			t.Errorf("bump %d: %d sats at %d, after %v at %v", i, tx.Fee, tx.Rate, fees, rates)
		}
		rates, fees = append(rates, a.FeeRate()), append(fees, tx.Fee)
	}
	if err := c.State.Check(); err != nil {
		t.Fatal(err)
	}
	// The last one confirms: the client's fee is what he was shown, the rest is a loss.
	was := At(&c.State.Pools, "btc")
	_, a := c.Newest(b)
	c.Pay(At(&c.State.Batches, b.ID))
	got, pool := At(&c.State.Outflows, o.ID), At(&c.State.Pools, "btc")
	if got.State != Paid || got.Net != o.Net {
		t.Fatalf("outflow %+v", got)
	}
	if loss := Must(fixed.Sub(pool.FeeLosses, was.FeeLosses)); loss != Must(fixed.Sub(fixed.New(a.Bitcoin.Fee), o.Fee)) {
		t.Errorf("loss of %s for %d, the client paid %s", loss, a.Bitcoin.Fee, o.Fee)
	}
}

// Plants a market above the cap: the batch waits there, says so once, and goes
// on with the same bytes.
func TestFault14_BumpWaitsAtTheCap(t *testing.T) {
	c, _, _, b := PlannedWithdrawal(t)
	chain, _ := c.State.Chain(Bitcoin)
	stuck := 0
	for range 40 {
		c.FeeRate(Bitcoin, chain.MaxRate, 0)
		c.MineSlowly(Bitcoin, payouts.FirstBumpBlocks)
		c.Tick(1000)
	}
	for _, e := range c.Emitted {
		if e.Name == "batch" && e.Note == "stuck-at-cap" {
			stuck++
		}
	}
	now, a := c.Newest(b)
	if len(now.Attempts) != 2 || a.FeeRate() > chain.MaxRate+1 || now.Stuck == 0 || stuck != 1 {
		t.Errorf("%d transactions at %d of %d, stuck %d, said %d times", len(now.Attempts), a.FeeRate(), chain.MaxRate, now.Stuck, stuck)
	}
}

// Plants a plan whose change cannot pay for a dearer one: a further coin joins,
// and is free again when the first transaction confirms after all.
func TestCrashC08_OldAttemptConfirmsAfterABump(t *testing.T) {
	c, _, w := Lent(t)
	id := AccountOf(c, w)
	c.Deposit(id, "btc", PurposeSupply, "5000000")
	c.MineSlowly(Bitcoin, 6)
	c.Refresh()
	o := c.WithdrawBTC(w, "99999000") // of a coin of 100,000,000
	c.Tick(1000)
	b := c.Payment()
	if len(b.Newest().Bitcoin.Inputs) != 1 {
		t.Fatalf("%+v", b.Newest().Bitcoin)
	}
	c.FeeRate(Bitcoin, 18_000, 0)
	c.MineSlowly(Bitcoin, payouts.FirstBumpBlocks)
	c.Tick(1000)
	now, a := c.Newest(b)
	if a.Kind != AttemptBump || len(a.Bitcoin.Inputs) != 2 || a.Bitcoin.Inputs[0].Outpoint != b.Anchor {
		t.Fatalf("attempt %+v", a.Bitcoin)
	}
	further := a.Bitcoin.Inputs[1].Outpoint
	if k := At(&c.State.Coins, further); k.State != CoinFrozen || k.Batch != b.ID {
		t.Fatalf("further coin %+v", k)
	}
	spends, pays := Reads(c, now)
	if err := c.State.VerifySpend(b.ID, a.K, spends, pays); err != nil {
		t.Fatal(err)
	}
	spends, pays = Reads(c, b)
	if err := c.State.VerifySpend(b.ID, 0, spends, pays); err == nil {
		t.Error("an attempt that is not the newest may be signed")
	}
	c.Pay(b) // body 0
	if got := At(&c.State.Outflows, o.ID); got.State != Paid {
		t.Fatalf("outflow %s", got.State)
	}
	if k := At(&c.State.Coins, further); k.State != CoinAvailable || k.Batch != 0 {
		t.Errorf("the coin of the dead attempt is %+v", k)
	}
	c.All(KindFinal, c.FinalFact(now, OutcomePaid)) // too late, and another transaction
	if At(&c.State.Coins, further).State != CoinAvailable {
		t.Error("a second final fact spent it")
	}
}

// Plants a fall of the price between a plan and its signature: the payment is
// cancelled on the chain and refunded with proof, never before, and the account
// bears what that cost (spec: outflows R-12). Seen failing with a retry in place
// of the cancel.
func TestFault59_GatesFailAfterThePlan(t *testing.T) {
	c, _, w := Lent(t)
	id := AccountOf(c, w)
	c.Accepts(w, c.BorrowUSDT("10000000000"))
	c.Tick(1000)
	c.Pay(c.Payment())
	o := c.WithdrawBTC(w, "70000000")
	c.Tick(1000)
	b := c.Payment()
	price := func(btc string) {
		for asset, v := range map[string]string{"btc": btc, "eth": "200000000000", "usdt.eth": "100000000"} {
			p := At(&c.State.Prices, asset)
			p.Low, p.High, p.Millis, p.Suspect = Num(v), Num(v), c.State.Millis, 0
			LendingOf(c.State).Prices.Put(asset, p)
		}
	}
	over := func() {
		c.State.Millis = At(&c.State.Batches, b.ID).Newest().Deadline
		c.State.LastTick = c.State.Time() / lending.AccrualSeconds
	}
	over()
	price("4000000000000")
	c.FeeRate(Bitcoin, 10_000, 0)
	c.Tick(1000)
	now, a := c.Newest(b)
	if a.Kind != AttemptCancel || At(&c.State.Outflows, o.ID).State != Cancelling {
		t.Fatalf("attempt %+v, outflow %s", a, At(&c.State.Outflows, o.ID).State)
	}
	out := a.Bitcoin.Outputs
	vault, _ := c.State.Vault(Bitcoin, address.RoleMinter)
	if len(out) != 1 || out[0].Heir != o.ID || out[0].Address != vault.Address || out[0].Sats != 100_000_000-a.Bitcoin.Fee {
		t.Fatalf("cancel %+v", a.Bitcoin)
	}
	spends, pays := Reads(c, now)
	if err := c.State.VerifySpend(b.ID, a.K, spends, pays); err != nil {
		t.Fatal(err)
	}
	_, paying := Reads(c, b)
	if err := c.State.VerifySpend(b.ID, a.K, spends, paying); err == nil || !strings.Contains(err.Error(), "neither a payout nor the vault") {
		t.Errorf("the payment passes as a cancel: %v", err)
	}
	// The price recovers, and it stays a cancel: dearer, and the same bytes again.
	over()
	price("10000000000000")
	c.Mine(Bitcoin, payouts.FirstBumpBlocks)
	c.Tick(1000)
	if now, a = c.Newest(b); !a.Cancels() || a.Body != 2 {
		t.Fatalf("attempt %+v", a)
	}
	// Mined and undone: it is being cancelled still.
	spent := c.SpentFact(now)
	c.All(KindSpent, spent)
	if got := At(&c.State.Outflows, o.ID).State; got != Mined {
		t.Fatalf("mined: %s", got)
	}
	c.All(KindUnmined, UnminedFact{Batch: b.ID, Block: spent.Block})
	if got := At(&c.State.Outflows, o.ID).State; got != Cancelling {
		t.Fatalf("unmined: %s", got)
	}
	// Final while the gates fail: refunded, less what it cost.
	price("4000000000000")
	before, pool := LendingOf(c.State).SupplyShares(id, "btc"), At(&c.State.Pools, "btc")
	for i := range 4 {
		if code := c.Say(i, KindFinal, c.FinalFact(now, OutcomePaid)); code != Malformed {
			t.Fatalf("a cancel said to pay: %s", code)
		}
	}
	c.All(KindFinal, c.FinalFact(now, OutcomeSelf))
	got := At(&c.State.Outflows, o.ID)
	if got.State != Refunded || got.Heir != "" {
		t.Fatalf("outflow %+v", got)
	}
	if !before.Less(LendingOf(c.State).SupplyShares(id, "btc")) {
		t.Error("the supply did not come back")
	}
	if loss := Must(fixed.Sub(At(&c.State.Pools, "btc").FeeLosses, pool.FeeLosses)); loss != fixed.New(a.Bitcoin.Fee) {
		t.Errorf("the chain took %d, booked as lost %s", a.Bitcoin.Fee, loss)
	}
	c.Backed()
}

// Plants a cancel of what is still owed: it is paid again on the heir, an output
// of the transaction that spent the old anchor, so that no reorganisation can
// hold both (spec: outflows §3.4). Seen failing with the largest coin as anchor.
func TestFault55_PaidAgainOnTheHeir(t *testing.T) {
	c, w, o, b := PlannedWithdrawal(t)
	c.Deposit(AccountOf(c, w), "btc", PurposeSupply, "900000000")
	c.Mine(Bitcoin, 6)
	c.Refresh()
	if !ExecutionOf(c.State).Replace(b, AttemptCancel) {
		t.Fatal("no cancel")
	}
	b, _ = c.Newest(b)
	c.All(KindSpent, c.SpentFact(b))
	c.All(KindFinal, c.FinalFact(b, OutcomeSelf))
	got := At(&c.State.Outflows, o.ID)
	heir := custody.Outpoint(c.FinalFact(b, OutcomeSelf).TxID, 0)
	if got.State != Queued || got.Binding != 1 || got.Heir != heir || At(&c.State.Coins, heir).State != CoinHeir {
		t.Fatalf("outflow %+v", got)
	}
	c.Backed()
	// Nobody else may have it meanwhile.
	other := c.WithdrawBTC(w, "50000000")
	c.Tick(1000)
	var again, its Batch
	for _, p := range c.Payments() {
		if slices.Contains(p.Outflows, o.ID) {
			again = p
		} else if slices.Contains(p.Outflows, other.ID) {
			its = p
		}
	}
	if again.Anchor != heir || its.ID == 0 || its.Anchor == heir || slices.ContainsFunc(its.Newest().Bitcoin.Inputs, func(in BitcoinIn) bool { return in.Outpoint == heir }) {
		t.Fatalf("paid again by %+v, the other by %+v", again, its)
	}
	if got := At(&c.State.Outflows, o.ID); got.State != Planned || got.Heir != "" {
		t.Errorf("outflow %+v", got)
	}
	c.Pay(again)
	c.Pay(its)
	if At(&c.State.Outflows, o.ID).State != Paid || At(&c.State.Outflows, other.ID).State != Paid {
		t.Error("not both are paid")
	}
	c.Backed()
}

// Plants a market that fell tenfold between plan and signature: f+1 members say
// so, the agreed rate follows, and the payment is planned at today's fee. One
// member alone cannot. Seen failing with a quorum of one.
func TestFault56_FeeAbsurd(t *testing.T) {
	for _, chain := range []string{Bitcoin, Ethereum} {
		c, btc, eth := spending(t)
		b := btc
		if chain == Ethereum {
			b = eth
		}
		body := uint64(0)
		if chain == Bitcoin { // the test's first rate is near the floor
			c.FeeRate(chain, 18_000, 0)
			c.MineSlowly(chain, payouts.FirstBumpBlocks)
			c.Tick(1000)
			body = 1
		}
		_, a := c.Newest(b)
		was := a.FeeRate()
		p, _ := c.State.Chain(chain)
		if a.Body != body || !c.State.FeeIsAbsurd(chain, a, FeeReport{Chain: chain, Rate: p.MinRate, Tip: 1}) && chain == Bitcoin {
			t.Fatalf("%s: %d at %d, and the floor is not absurd", chain, a.Body, was)
		}
		if c.State.FeeIsAbsurd(chain, a, FeeReport{Chain: chain, Rate: was / 2}) {
			t.Errorf("%s: half of it is absurd", chain)
		}
		if chain == Bitcoin {
			c.FeeRate(chain, p.MinRate, 0)
		} else {
			c.FeeRate(chain, 1, 1)
		}
		f := FeeAbsurd{Batch: b.ID, Body: body}
		for range 3 {
			c.Say(0, KindFeeAbsurd, f)
			c.Tick(1)
		}
		if _, a := c.Newest(b); a.Body != body {
			t.Fatalf("%s: one member had it repriced", chain)
		}
		c.Some(2, KindFeeAbsurd, f)
		c.Tick(1)
		now, a := c.Newest(b)
		if chain == Ethereum && c.State.Has(core.GasWindow) {
			if a.Body != body {
				t.Errorf("an EVM transaction was repriced: %+v", a)
			}
			continue
		}
		if a.Body != body+1 || a.FeeRate() >= was || a.Kind != AttemptReprice {
			t.Fatalf("%s: attempt %+v at %d after %d", chain, a, a.FeeRate(), was)
		}
		spends, pays := Reads(c, now)
		if err := c.State.VerifySpend(b.ID, a.K, spends, pays); err != nil {
			t.Error(err)
		}
		c.Pay(now)
		if At(&c.State.Outflows, b.Outflows[0]).State != Paid {
			t.Errorf("%s: not paid", chain)
		}
	}
}

// Plants bumps up to the limit and then a block with the very first of them: PAID
// through either (spec: outflows §10, 31). Ethereum's bump: the same sequence and
// call, both fees at least a tenth above all before, every three minutes, at most
// five times the first (spec: §4.1).
func TestFault31_FirstMinesAfterBumps(t *testing.T) {
	c, _, o, b := Borrowed(t)
	first := *b.Newest().Ethereum
	interval, most := uint64(payouts.BumpMillis), payouts.MaxFeeMultiple*first.FeeCap
	if chain, _ := c.State.Chain(Ethereum); c.State.Has(core.GasWindow) {
		interval, most = 60_000, chain.MaxRate*10/11
	}
	for i := range 40 {
		was, a := c.Newest(b)
		for At(&c.State.Batches, b.ID).Stuck == 0 && len(At(&c.State.Batches, b.ID).Attempts) == len(was.Attempts) {
			if c.State.Millis > was.Planned+2*payouts.BumpMillis {
				t.Fatalf("bump %d is not planned", i)
			}
			c.FeeRate(Ethereum, Gwei, a.Ethereum.Tip+1)
			c.Prices("5000000000000", "250000000000", "100000000")
			c.Tick(5_000)
		}
		now, next := c.Newest(b)
		if now.Stuck != 0 {
			break
		}
		if waited := now.Planned - was.Planned; waited < interval || waited > interval+30_000 {
			t.Fatalf("bump %d after %d ms", i, waited)
		}
		old, tx := a.Ethereum, next.Ethereum
		if next.Body != a.Body+1 || tx.Sequence != first.Sequence || tx.To != first.To || string(tx.Data) != string(first.Data) {
			t.Fatalf("bump %d: %+v", i, next)
		}
		if tx.FeeCap*100 < old.FeeCap*110 || tx.Tip*100 < old.Tip*110 || tx.FeeCap > most {
			t.Errorf("bump %d: %d and %d after %d and %d", i, tx.FeeCap, tx.Tip, old.FeeCap, old.Tip)
		}
	}
	now, a := c.Newest(b)
	if now.Stuck == 0 || a.Ethereum.FeeCap <= most*4/5 {
		t.Fatalf("after %d transactions it is at %d of %d, stuck %d", len(now.Attempts), a.Ethereum.FeeCap, first.FeeCap, now.Stuck)
	}
	// The first mines after all the bumps (spec: outflows §10, 31).
	c.Pay(b)
	if got := At(&c.State.Outflows, o.ID); got.State != Paid || got.TxID == "" {
		t.Errorf("outflow %+v", got)
	}
	if s := CustodyOf(c.State).Senders.At(c.Hot().Address); s.Open != 0 {
		t.Errorf("sender %+v", s)
	}
}

// Plants a lost sequence whose payment has to wait: it is cancelled so that the
// later ones flow, and paid again under the next sequence once the cancel is
// final (spec: outflows §4.2). Seen failing with the outflow queued as soon as the
// cancel was planned.
func TestFault32_GapIsCancelled(t *testing.T) { gap(t, false) }

// Plants a payment that is mined after its cancel was planned: the outcome of the
// anchor at finality decides, and nothing is paid again (spec: outflows §10, 35).
func TestFault35_PaymentBeatsTheCancel(t *testing.T) { gap(t, true) }

func gap(t *testing.T, paymentWins bool) {
	c, _, o, b := Borrowed(t)
	pool := At(&c.State.Pools, "usdt.eth")
	pool.Paused = true
	LendingOf(c.State).Pools.Put("usdt.eth", pool)
	c.Tick(c.State.Params.AttemptMillis + 1000)
	if _, a := c.Newest(b); a.Cancels() {
		t.Fatal("cancelled within one deadline")
	}
	c.FeeRate(Ethereum, Gwei, Gwei)
	c.Tick(c.State.Params.AttemptMillis + 1000)
	now, a := c.Newest(b)
	if !a.Cancels() || a.Ethereum.Gas != payouts.TransferGas || a.Ethereum.Sequence != b.Newest().Ethereum.Sequence {
		t.Fatalf("attempt %+v", a)
	}
	spends, _ := Reads(c, now)
	if err := c.State.VerifySpend(b.ID, a.K, spends, nil); err != nil {
		t.Fatal(err)
	}
	pool = At(&c.State.Pools, "usdt.eth")
	pool.Paused = false
	LendingOf(c.State).Pools.Put("usdt.eth", pool)
	c.Refresh()
	c.FeeRate(Ethereum, Gwei, Gwei)
	c.Tick(1000)
	if got := At(&c.State.Outflows, o.ID); got.State != Cancelling || got.Batch != b.ID {
		t.Fatalf("before proof it is %+v", got)
	}
	if paymentWins {
		c.All(KindFinal, c.FinalFact(b, OutcomePaid))
		if got := At(&c.State.Outflows, o.ID); got.State != Paid {
			t.Errorf("the payment won, and it is %s", got.State)
		}
		return
	}
	c.All(KindFinal, c.FinalFact(now, OutcomeSelf))
	if got := At(&c.State.Outflows, o.ID); got.State != Queued || got.Binding != 1 {
		t.Fatalf("the cancel won, and it is %+v", got)
	}
	c.Refresh()
	c.Tick(1000)
	again := c.Payment()
	if again.Anchor == b.Anchor || !slices.Contains(again.Outflows, o.ID) {
		t.Fatalf("planned again in %+v", again)
	}
	c.Pay(again)
	if got := At(&c.State.Outflows, o.ID); got.State != Paid {
		t.Errorf("it is %s", got.State)
	}
}

// The case in which fee_max decides and not the rate: the dearest attempt had many
// inputs, their deposits were undone, and its successor is so small that a rate a
// quarter higher pays less than what nodes ask of it. A deposit that was undone may
// come back, so the old attempt still has to be outbid. Planted: least = 0. Seen:
// "fee 627 at 3000 for 209 vB, want 1035".
func TestFault17_FeeMaxDecides(t *testing.T) {
	c, _, w := Lent(t)
	for range 4 {
		c.Deposit(AccountOf(c, w), "btc", PurposeSupply, "10000000")
	}
	var fs []InflowFact
	other := c.Open(BTCWallet(7))
	for range 4 {
		fs = append(fs, c.Deposit(other, "btc", PurposeSupply, "12000000"))
	}
	c.FeeRate(Bitcoin, 2_000, 0)
	c.Refresh()
	o := c.WithdrawBTC(w, "139000000")
	c.Tick(1_000)
	b := c.Payment()
	first := b.Newest().Bitcoin
	if len(first.Inputs) != 5 {
		t.Fatalf("%d inputs", len(first.Inputs))
	}
	f := c.InflowTo(c.Open(BTCWallet(8)), "btc", PurposeSupply, "200000000")
	c.All(KindInflow, f)
	for _, f := range fs {
		c.Undo(f)
	}
	c.Tick(1_000)
	_, a := c.Newest(b)
	tx := a.Bitcoin
	if a.Body != 1 || len(tx.Inputs) != 2 || tx.Inputs[0].Outpoint != b.Anchor || At(&c.State.Outflows, o.ID).State != Planned {
		t.Fatalf("attempt %+v", a)
	}
	if want := first.Fee + tx.VSize(); tx.Fee != want || (tx.VSize()*tx.Rate+999)/1000 >= want {
		t.Errorf("fee %d at %d for %d vB, want %d", tx.Fee, tx.Rate, tx.VSize(), want)
	}
	c.Backed()
}

// A batch that was bumped as often as it may be is still cancelled: some of its
// transactions are kept for that. Planted: full without cancelBodies. Seen: "64
// transactions, and no cancel".
func TestCancelAtTheBodyLimit(t *testing.T) {
	c, _, o, b := PlannedWithdrawal(t)
	b = At(&c.State.Batches, b.ID)
	for b.Bodies() < batches.MaxBodies { // as if every bump had found room below the cap
		next := b.Newest()
		next.K, next.Body, next.Kind = next.K+1, next.Body+1, AttemptBump
		if b.Full(false) {
			break
		}
		b.Attempts = append(b.Attempts, next)
	}
	PayoutsOf(c.State).Batches.Put(b.ID, b)
	c.Mine(Bitcoin, payouts.FirstBumpBlocks)
	c.Tick(c.State.Params.AttemptMillis * 4)
	if now, _ := c.Newest(b); now.Bodies() != b.Bodies() {
		t.Fatalf("bumped beyond the limit: %d", now.Bodies())
	}
	c.FeeRate(Bitcoin, 2_000, 0)
	c.Refresh()
	c.Agreed(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VoteRefund})
	now, a := c.Newest(b)
	if !a.Cancels() {
		t.Fatalf("%d transactions, and no cancel", now.Bodies())
	}
	c.All(KindFinal, c.FinalFact(now, OutcomeSelf))
	if got := At(&c.State.Outflows, o.ID).State; got != Refunded {
		t.Errorf("outflow %s", got)
	}
	c.Backed()
}

// Plants fat children upon an attempt: "bump counts them or waits at the cap with
// alarm" (spec: outflows §10, 57; §3.2). A replacement pays what they pay on top of
// what it outbids anyway; f members move nothing, fewer than 2f+1 words are none, and
// old ones neither. Seen failing without the fees in least ("outbids 0"), with the
// largest word in place of the median, with two words enough, and with words of any age.
func TestFault57_DescendantsAreOutbid(t *testing.T) {
	// The next bump's fee when members say this, and how long before.
	bump := func(age uint64, said ...uint64) (fee, vsize uint64, stuck bool) {
		c, _, _, b := PlannedWithdrawal(t)
		for i, sats := range said {
			c.Say(i, KindDescendants, Descendants{Batch: b.ID, Sats: sats})
		}
		c.Tick(age)
		c.FeeRate(Bitcoin, 2_000, 0)
		c.MineSlowly(Bitcoin, payouts.FirstBumpBlocks)
		c.Tick(1000)
		now, a := c.Newest(b)
		if a.Body == 0 {
			return 0, 0, now.Stuck != 0
		}
		for _, p := range a.Bitcoin.Payments() {
			if !slices.Contains(b.Newest().Bitcoin.Payments(), p) {
				t.Errorf("a payee pays: %+v", p)
			}
		}
		return a.Bitcoin.Fee, a.Bitcoin.VSize(), now.Stuck != 0
	}
	plain, vsize, _ := bump(0)
	if plain == 0 {
		t.Fatal("no bump at all")
	}
	_, _, _, b := PlannedWithdrawal(t)
	first := b.Newest().Bitcoin.Fee
	want := func(desc uint64) uint64 { return max(plain, first+desc+vsize) }
	for _, tc := range []struct {
		name string
		age  uint64
		said []uint64
		desc uint64
	}{
		{"all see it", 0, []uint64{1_000, 1_000, 1_000, 1_000}, 1_000},
		{"the upper middle of four", 0, []uint64{0, 900, 1_000, 5_000}, 1_000},
		{"one liar high", 0, []uint64{1_000, 1_000, 1_000, payouts.MaxDescendantSats}, 1_000},
		{"one liar low", 0, []uint64{1_000, 1_000, 1_000, 0}, 1_000},
		{"two words are none", 0, []uint64{1_000, 1_000}, 0},
		{"it was long ago", 601_000, []uint64{1_000, 1_000, 1_000, 1_000}, 0},
	} {
		if got, _, _ := bump(tc.age, tc.said...); tc.age == 0 && got != want(tc.desc) || tc.age > 0 && got >= want(1_000) && got != 0 {
			t.Errorf("%s: %d sats, want %d", tc.name, got, want(tc.desc))
		}
	}
	if fee, _, stuck := bump(0, 100_000, 100_000, 100_000); fee != 0 || !stuck {
		t.Errorf("beyond the cap: %d sats, alarm %v", fee, stuck)
	}
}

// A word is kept of an open batch alone, one of each member, and is gone with it.
func TestDescendantWords(t *testing.T) {
	c, _, _, b := PlannedWithdrawal(t)
	id := IDOf(c.Keys[0])
	some, none := Descendants{Batch: b.ID, Sats: 700}, Descendants{Batch: b.ID, Sats: 0}
	if c.State.WantsDescendants(id, none) || !c.State.WantsDescendants(id, some) || c.State.WantsDescendants(id, Descendants{Batch: b.ID + 1, Sats: 700}) {
		t.Error("what is worth a first word")
	}
	c.Say(0, KindDescendants, some)
	if c.State.WantsDescendants(id, some) || c.State.WantsDescendants(id, none) || !c.State.WantsDescendants(IDOf(c.Keys[1]), none) {
		t.Error("what is worth a second word at once")
	}
	c.Tick(payouts.DescendantsEvery)
	if !c.State.WantsDescendants(id, none) || c.State.WantsDescendants(id, some) {
		t.Error("what is worth a second word later")
	}
	c.Say(0, KindDescendants, none)
	if w := At(&c.State.Children, b.ID); len(w) != 1 || w[0].Sats != 0 {
		t.Errorf("words %+v", w)
	}
	if code := c.Say(0, KindDescendants, Descendants{Batch: b.ID, Sats: payouts.MaxDescendantSats + 1}); code != Malformed {
		t.Errorf("more than there is: %s", code)
	}
	c.Pay(b)
	c.Say(1, KindDescendants, some)
	if c.State.Children.Len() != 0 {
		t.Error("words about a batch that is done")
	}
}
