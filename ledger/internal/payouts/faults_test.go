package payouts_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// Rows of the fault table (spec: outflows §10) that no other file has by number.

// Plants a traitor who offers the third transaction of A{u1} → A′{u1,u2} → A″{u2}:
// it replaces A′ by the chain's rules and lets A confirm beside it. A″ spends what
// the batch holds and pays what is owed; it lacks the anchor, and is refused for
// that alone. Seen failing with VerifySpend not asking for the anchor.
func TestFault02_ReplacementWithoutTheAnchor(t *testing.T) {
	c, _, w := Lent(t)
	id := AccountOf(c, w)
	c.WithdrawBTC(w, "99999000") // of a coin of 100,000,000
	c.Tick(1000)
	b := c.Payment()
	c.Deposit(id, "btc", PurposeSupply, "300000000")
	c.Refresh()
	c.FeeRate(Bitcoin, 18_000, 0)
	c.MineSlowly(Bitcoin, payouts.FirstBumpBlocks)
	c.Tick(1000)
	now, a := c.Newest(b)
	if len(b.Newest().Bitcoin.Inputs) != 1 || len(a.Bitcoin.Inputs) != 2 || a.Bitcoin.Inputs[0].Outpoint != b.Anchor {
		t.Fatalf("A %+v, A′ %+v", b.Newest().Bitcoin, a.Bitcoin)
	}
	u2 := a.Bitcoin.Inputs[1]
	vault, _ := c.State.Vault(Bitcoin, address.RoleMinter)
	owed := a.Bitcoin.Payments()[0]
	pays := []Payment{
		{Asset: "btc", To: owed.Address, Amount: fixed.New(owed.Sats)},
		{Asset: "btc", To: vault.Address, Amount: fixed.New(u2.Sats - owed.Sats - 2*a.Bitcoin.Fee)},
	}
	err := c.State.VerifySpend(b.ID, a.K, []string{u2.Outpoint}, pays)
	if err == nil || !strings.Contains(err.Error(), "does not consume its anchor "+b.Anchor) {
		t.Errorf("A″: %v", err)
	}
	spends, pays := Reads(c, now)
	if err := c.State.VerifySpend(b.ID, a.K, spends, pays); err != nil {
		t.Errorf("A′: %v", err)
	}
}

// Plants an estimator that says 0.142 sat/vB to everybody: the floor applies to
// the plan, and a later bump works. Seen failing without the floor of the agreed
// rate.
func TestFault16_RateBelowTheFloor(t *testing.T) {
	c, _, w := Lent(t)
	for range 4 {
		c.Tick(600_001)
		c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 142}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
	}
	chain, _ := c.State.Chain(Bitcoin)
	if got := At(&c.State.Rates, Bitcoin).Rate; got != chain.MinRate {
		t.Fatalf("agreed on %d sat/kvB", got)
	}
	c.Refresh()
	o := c.WithdrawBTC(w, "40000000")
	c.Tick(1000)
	b := c.Payment()
	if got := b.Newest().FeeRate(); got < chain.MinRate {
		t.Fatalf("planned at %d sat/kvB", got)
	}
	c.MineSlowly(Bitcoin, payouts.FirstBumpBlocks)
	c.Tick(1000)
	now, a := c.Newest(b)
	if a.Kind != AttemptBump || a.FeeRate() < chain.MinRate*5/4 {
		t.Fatalf("attempt %+v at %d", a, a.FeeRate())
	}
	c.Pay(now)
	if got := At(&c.State.Outflows, o.ID).State; got != Paid {
		t.Errorf("outflow %s", got)
	}
}

// Plants a parent that is mined, taken back and mined bumped, with a second
// payout waiting for a coin all the while: change is no coin before its
// transaction is final, so nothing is ever built on the parent that loses. Seen
// failing with the change credited when the spend was attested.
func TestFault18_NothingIsBuiltOnUnconfirmedChange(t *testing.T) {
	c, w, _, b := PlannedWithdrawal(t)
	next := c.WithdrawBTC(w, "1000000")
	waits := func(when string) {
		t.Helper()
		c.Tick(1000)
		if got := At(&c.State.Outflows, next.ID); got.State != Queued {
			t.Fatalf("%s the second payout is %s in %+v", when, got.State, c.BatchOf(next.ID).Newest().Bitcoin)
		}
		for _, k := range c.State.Coins.All() {
			if k.Outpoint != b.Anchor {
				t.Fatalf("%s there is a coin %+v", when, k)
			}
		}
	}
	waits("planned:")
	first := c.SpentFact(b)
	c.All(KindSpent, first)
	waits("mined:")
	c.All(KindUnmined, UnminedFact{Batch: b.ID, Block: first.Block})
	waits("taken back:")
	c.MineSlowly(Bitcoin, payouts.FirstBumpBlocks)
	c.Tick(1000)
	now, a := c.Newest(b)
	if a.Kind != AttemptBump {
		t.Fatalf("attempt %+v", a)
	}
	again := c.SpentFact(now)
	again.Block = "block-3"
	c.All(KindSpent, again)
	waits("mined, bumped:")
	f := c.FinalFact(now, OutcomePaid)
	f.Block = again.Block
	c.All(KindFinal, f)
	c.MineSlowly(Bitcoin, 6)
	c.Tick(1000)
	child := c.BatchOf(next.ID)
	if child.ID == 0 {
		t.Fatal("with the bump final the second payout is not planned")
	}
	for _, in := range child.Newest().Bitcoin.Inputs {
		if !strings.HasPrefix(in.Outpoint, f.TxID) {
			t.Errorf("it spends %s, the final change is of %s", in.Outpoint, f.TxID)
		}
	}
}

// Plants two payouts of one amount to one address in one batch: two outputs, and
// a transaction with one of them, or with their sum, is refused. Seen failing
// with VerifySpend finding both payouts in one output.
func TestFault23_SameAddressTwice(t *testing.T) {
	c, w := Tiers(t, 4)
	ids := []uint64{c.Small(w, "30000", 1, "5000"), c.Small(w, "30000", 1, "5000")}
	c.Round()
	b := c.BatchOf(ids[0])
	if c.BatchOf(ids[1]).ID != b.ID || len(b.Newest().Bitcoin.Payments()) != 2 {
		t.Fatalf("payments %+v", b.Newest().Bitcoin.Payments())
	}
	spends, pays := Reads(c, b)
	if err := c.State.VerifySpend(b.ID, 0, spends, pays); err != nil {
		t.Fatal(err)
	}
	sum := Must(fixed.Add(pays[0].Amount, pays[1].Amount))
	kept := slices.Clone(pays[1:]) // and what the other would have had with the change
	kept[len(kept)-1].Amount = Must(fixed.Add(kept[len(kept)-1].Amount, pays[0].Amount))
	for name, ps := range map[string][]Payment{
		"one of them": kept,
		"their sum":   append([]Payment{{Asset: "btc", To: PayeeBTC(1), Amount: sum}}, pays[2:]...),
	} {
		if c.State.VerifySpend(b.ID, 0, spends, ps) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	c.Pay(b)
	for _, id := range ids {
		if got := At(&c.State.Outflows, id).State; got != Paid {
			t.Errorf("outflow %d is %s", id, got)
		}
	}
	c.Backed()
}

// refusedPayouts asks for payouts that must be refused before anything moves: no
// outflow, no debit, nothing accrued.
func refusedPayouts(t *testing.T, c *Cluster, w Wallet, want Code, asks map[string]address.Command) {
	t.Helper()
	id := AccountOf(c, w)
	for name, cmd := range asks {
		before := Frame(c.State, ApartFrom(id))
		if code := c.Ask(w, cmd); code != want {
			t.Errorf("%s: %s, want %s", name, code, want)
		}
		if Frame(c.State, ApartFrom(id)) != before {
			t.Errorf("%s: the refusal moved something", name)
		}
	}
}

// Plants every address of ours as a destination. Seen failing without the look at
// the addresses that the ledger watches.
func TestFault24_PayoutToOurselves(t *testing.T) {
	c, w := Tiers(t, 4)
	id := AccountOf(c, w)
	other := c.Open(ETHWallet(41))
	asks := map[string]address.Command{}
	for who, account := range map[string]AccountID{"own": id, "another's": other} {
		for _, p := range []Purpose{PurposeSupply, PurposeRepay} {
			a, ok := c.State.AddressOf(account, Bitcoin, p)
			if !ok {
				t.Fatal("no address")
			}
			asks[fmt.Sprint(who, " ", p)] = c.Payout(address.ActionWithdraw, "btc", "1000000", a.Address, "10000")
		}
	}
	for _, role := range []string{address.RoleMinter, address.RolePool} {
		v, ok := c.State.Vault(Bitcoin, role)
		if !ok {
			t.Fatalf("no %s", role)
		}
		asks[role] = c.Payout(address.ActionWithdraw, "btc", "1000000", v.Address, "10000")
	}
	refusedPayouts(t, c, w, DestinationRefused, asks)
}

// Plants destinations of another network and of witness programs nobody can spend
// from. Seen failing with payOut not minding what the address check said.
func TestFault25_WrongNetworkOrWitnessVersion(t *testing.T) {
	c, w := Tiers(t, 4)
	asks := map[string]address.Command{}
	for name, to := range map[string]string{
		"main network":        "bc1q9vza2e8x573nczrlzms0wvx3gsqjx7vavgkx0l",
		"witness version 2":   "bcrt1z0xlxvlhemja6c4dqv22uapctqupfhlxm9h8z3k2e72q4k9hcz7vqs635n3",
		"version 1, 20 bytes": "bcrt1pw508d6qejxtdg4y5r3zarvary0c5xw7k62vg0x",
		"version 0, 16 bytes": "bcrt1qw508d6qejxtdg4y5r3zarvaryv9c64yu",
		"a key of no point":   "bcrt1pam775nxmvam4pfpqlm5q06k0y84e3x9w0xuhdpmxuna2qj3dfg6qfntxll",
	} {
		asks[name] = c.Payout(address.ActionWithdraw, "btc", "1000000", to, "10000")
	}
	refusedPayouts(t, c, w, DestinationRefused, asks)
}

// Plants payouts of both tiers whose net at the signed Max fee is one satoshi
// below what a chain relays: refused, and nothing is burnt or accrued; one more
// satoshi and it is accepted. Seen failing with a limit of one satoshi less.
func TestFault26_DustAfterTheFee(t *testing.T) {
	c, w := Tiers(t, 4)
	refusedPayouts(t, c, w, BelowMin, map[string]address.Command{
		"boosted":  c.Payout(address.ActionWithdraw, "btc", "10000", PayeeBTC(1), "9455"),
		"standard": c.Payout(address.ActionWithdraw, "btc", "60000", PayeeBTC(1), "59455"),
	})
	if c.State.Two.Boost != 0 || c.State.Two.Pending != 0 {
		t.Errorf("book %+v", c.State.Two)
	}
	c.Small(w, "10000", 1, "9454")
	c.Small(w, "60000", 1, "59454")
}

// Plants ten thousand deposits of one satoshi: none is a coin, a balance or an
// open question, so none is ever spent or planned for. Seen failing with the limit
// of min_coin at 1.
func TestFault29_TenThousandDepositsOfOneSat(t *testing.T) {
	series.LongTest(t, "makes 10,000 transfers")
	c, w := Tiers(t, 0)
	id := AccountOf(c, w)
	f := c.InflowTo(id, "btc", PurposeSupply, "1")
	coins, shares, cash := c.State.Coins.Len(), LendingOf(c.State).SupplyShares(id, "btc"), At(&c.State.Pools, "btc").Cash
	for i := range 10_000 {
		f.ID = custody.Outpoint(fmt.Sprintf("%064x", i), 0)
		for m := range 3 { // through Apply, without fold and checks: it is the bounds that are looked at
			c.Seq++
			if code := c.State.Apply(Command{Attestation: NewAttestation(c.Keys[m], c.State.Cluster, c.Seq, KindInflow, f)}); code != OK {
				t.Fatalf("deposit %d: %s", i, code)
			}
		}
	}
	c.Mine(Bitcoin, 12)
	c.Tick(1000)
	if c.State.Coins.Len() != coins || LendingOf(c.State).SupplyShares(id, "btc") != shares || At(&c.State.Pools, "btc").Cash != cash || c.State.Suspense.Len() != 0 {
		t.Errorf("%d coins, were %d; %d in suspense", c.State.Coins.Len(), coins, c.State.Suspense.Len())
	}
	if c.State.Tally.Len() != 0 || c.State.Seen.Len() != 0 || c.State.Queue.Len() != 0 || len(c.Payments()) != 0 {
		t.Errorf("%d tallies, %d seen, %d queued", c.State.Tally.Len(), c.State.Seen.Len(), c.State.Queue.Len())
	}
}

// Plants a hundred reverts in a row, each at another address: each is refunded
// once, gross less gas, no treasury pays for it, and every sequence is consumed.
// Seen failing with all of it refunded.
func TestFault33_HundredReverts(t *testing.T) {
	c, _, w := Lent(t, UnderFirstRules)
	id := AccountOf(c, w)
	before := At(&c.State.Pools, "usdt.eth")
	for i := range 100 {
		if i%10 == 0 {
			c.FeeRate(Ethereum, Gwei, Gwei)
			c.Refresh()
		}
		o := c.State.NextOutflow
		to := ETHWallet(500 + i).ID.Address
		if code := c.Ask(w, c.Payout(address.ActionBorrow, "usdt.eth", "100000000", to, "10000000")); code != OK {
			t.Fatalf("borrow %d: %s", i, code)
		}
		c.Tick(1000)
		b := c.Payment()
		if got := b.Newest().Ethereum.Sequence; got != uint64(i) {
			t.Fatalf("sequence %d, want %d", got, i)
		}
		c.Some(3, KindFinal, c.FinalFact(b, OutcomeReverted))
		if got := At(&c.State.Outflows, o); got.State != Refunded || got.Binding != 0 {
			t.Fatalf("outflow %+v", got)
		}
	}
	after := At(&c.State.Pools, "usdt.eth")
	if after.TreasuryShares.Less(before.TreasuryShares) || !after.Deficit.IsZero() || !after.Reserved.IsZero() {
		t.Errorf("pool %+v, was %+v", after, before)
	}
	// A hundred times 50,000 gwei at 2,500 USD, and a little interest.
	debt := At(&c.State.Accounts, id).Position("usdt.eth").Debt
	if debt.Less(Num("12490000")) || Num("12510000").Less(debt) || At(&c.State.Accounts, id).Outflows != 0 {
		t.Errorf("debt %s, %d open", debt, At(&c.State.Accounts, id).Outflows)
	}
}

// Plants a chain whose finality stalls, over a payment that is mined and one that
// is not: however long it takes nothing is PAID, nothing has another anchor or
// attempt once it is mined, and what is not mined is bumped as ever. Seen failing
// with the retry of what is seen spent.
func TestFault37_FinalityStalls(t *testing.T) {
	c, w, first, mined := Borrowed(t)
	c.Accepts(w, c.BorrowUSDT("100000000"))
	c.Tick(1000)
	open := c.Payments()[1]
	second := open.Outflows[0]
	c.All(KindSpent, c.SpentFact(mined))
	bumps := 0
	for range 12 {
		c.FeeRate(Ethereum, Gwei, c.BatchOf(second).Newest().Ethereum.Tip+1)
		c.Refresh()
		c.Tick(c.State.Params.AttemptMillis)
		bumps = len(At(&c.State.Batches, open.ID).Attempts) - 1
	}
	a, b := At(&c.State.Outflows, first.ID), At(&c.State.Outflows, second)
	if a.State != Mined || a.Binding != 0 || At(&c.State.Batches, mined.ID).Anchor != mined.Anchor || At(&c.State.Batches, mined.ID).Newest().K != 0 {
		t.Errorf("what is mined became %+v", a)
	}
	if b.State != Planned || b.Binding != 0 || At(&c.State.Batches, open.ID).Anchor != open.Anchor || bumps < 3 {
		t.Errorf("what is not mined became %+v with %d bumps", b, bumps)
	}
	if s := CustodyOf(c.State).Senders.At(c.Hot().Address); s.Next != 2 || s.Open != 2 || len(c.Payments()) != 2 {
		t.Errorf("sender %+v, %d payments", s, len(c.Payments()))
	}
	c.All(KindFinal, c.FinalFact(mined, OutcomePaid))
	if got := At(&c.State.Outflows, first.ID).State; got != Paid {
		t.Errorf("with finality back it is %s", got)
	}
}

// Plants one payout that fits no transaction in front of a hundred others: it
// waits, and the hundred are paid, in the order in which they were asked for. Seen
// failing with the planner giving up at the first that waits.
func TestFault58_OneThatNeverFits(t *testing.T) {
	c, w := Tiers(t, 4)
	wallets := []Wallet{w}
	for i := range 6 { // sixteen open payouts to an account
		other := BTCWallet(30 + i)
		c.Deposit(c.Open(other), "btc", PurposeSupply, "2000000")
		wallets = append(wallets, other)
	}
	c.Mine(Bitcoin, 12)
	c.Refresh()
	stuck := c.Small(w, "5100", 900, "560") // enough for the quote, not for what the rate will be
	var ids []uint64
	for i := range 100 {
		ids = append(ids, c.Small(wallets[(i+1)%7], "5100", i, "4500"))
	}
	c.Tick((c.State.Params.BoostSeconds - c.State.Time()%c.State.Params.BoostSeconds - 1) * 1000)
	c.FeeRate(Bitcoin, 20_000, 0)
	c.Tick(1000)
	batches := slices.DeleteFunc(c.Payments(), func(b Batch) bool { return b.Vault != address.RolePool })
	var planned []uint64
	for _, b := range batches {
		planned = append(planned, b.Outflows...)
	}
	if got := At(&c.State.Outflows, stuck).State; got != Queued || !slices.Equal(planned, ids) {
		t.Fatalf("the one in front is %s, planned %v for %v", got, planned, ids)
	}
	for _, b := range batches {
		c.Pay(b)
	}
	for _, id := range ids {
		if got := At(&c.State.Outflows, id).State; got != Paid {
			t.Errorf("outflow %d is %s", id, got)
		}
	}
	c.Backed()
}

// Plants a crash in the command that brings a final spend to its quorum, and one
// after it: the replica comes back from a snapshot of before, applies what the log
// has, and stands byte by byte where the others stand; the fact counts once. Seen
// failing with open tallies left out of the snapshot.
func TestCrashC07_QuorumReachedAgainAtReplay(t *testing.T) {
	c, _, o, b := PlannedWithdrawal(t)
	f := c.FinalFact(b, OutcomePaid)
	c.All(KindSpent, c.SpentFact(b))
	c.Some(2, KindFinal, f)
	var file bytes.Buffer
	if err := c.State.Encode(&file); err != nil {
		t.Fatal(err)
	}
	behind := len(c.Log)
	c.Say(2, KindFinal, f) // Q
	c.Say(3, KindFinal, f)
	c.Raw(c.Log[behind]) // raft may bring a command twice
	if got := At(&c.State.Outflows, o.ID).State; got != Paid {
		t.Fatalf("outflow %s", got)
	}
	r, err := ReadState(&file)
	if err != nil {
		t.Fatal(err)
	}
	if got := At(&r.Outflows, o.ID).State; got != Mined {
		t.Fatalf("before the replay it is %s", got)
	}
	paid := 0
	for _, raw := range c.Log[behind:] {
		for _, e := range r.Execute(raw).Events {
			if e.Name == "outflow-state" && e.Note == Paid.String() {
				paid++
			}
		}
	}
	if paid != 1 || !bytes.Equal(Marshal(r), Marshal(c.State)) || r.Head != c.State.Head {
		t.Errorf("paid %d times, heads %x and %x", paid, r.Head[:4], c.State.Head[:4])
	}
	if err := r.Check(); err != nil {
		t.Error(err)
	}
}
