package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// A batch leaves HOLD by a vote that names its outcome, and the accounting is consistent after each
// (agreed compares every coin with what is owed). Paid: what the thief's transaction paid is not owed any
// more. Refund: the client has it back. Requeue: it is paid once, from another anchor. Planted: anchorGone
// without lose. Seen: "frozen by batch 13, which is done". Planted: paid without bookFee. Seen: "custody
// holds 90000000 sats and owes 50000000".
func TestLeaveHoldForeign(t *testing.T) {
	for _, how := range []string{VotePaid, VoteRefund, VoteRequeue} {
		t.Run(how, func(t *testing.T) {
			c, w, o, b := ForeignHold(t)
			shares := LendingOf(c.State).SupplyShares(AccountOf(c, w), "btc")
			if d := c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: how, TxID: "thief"}); d.How != DecidedDone {
				t.Fatalf("%+v", d)
			}
			got := At(&c.State.Outflows, o.ID)
			if Has(&c.State.Coins, b.Anchor) || got.TxID != "thief" {
				t.Errorf("the anchor is in custody %v, outflow %+v", Has(&c.State.Coins, b.Anchor), got)
			}
			switch how {
			case VotePaid:
				if got.State != Paid || !At(&c.State.Pools, "btc").Reserved.IsZero() {
					t.Errorf("outflow %s, reserved %s", got.State, At(&c.State.Pools, "btc").Reserved)
				}
			case VoteRefund:
				if got.State != Refunded || !shares.Less(LendingOf(c.State).SupplyShares(AccountOf(c, w), "btc")) {
					t.Errorf("outflow %s", got.State)
				}
			case VoteRequeue:
				if got.State != Queued || got.Binding != 1 {
					t.Fatalf("outflow %s, binding %d", got.State, got.Binding)
				}
				c.Unhalt()
				c.Mine(Bitcoin, 12)
				c.FeeRate(Bitcoin, 2_000, 0)
				c.Tick(1_000)
				next := c.Payment()
				if next.Anchor == b.Anchor || next.ID == b.ID {
					t.Fatal("under the same anchor")
				}
				c.Pay(next)
				if got := At(&c.State.Outflows, o.ID); got.State != Paid {
					t.Errorf("outflow %s", got.State)
				}
				c.Backed()
			}
			if code := c.Propose(0, ActProposal(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: how, TxID: "thief"})); code == OK {
				t.Error("left HOLD a second time")
			}
		})
	}
}

// An outcome that the cause does not allow is refused despite the votes: nothing is refunded or paid again
// while the old transaction may still confirm. Each was seen accepted with its case removed from
// mayLeaveHold ("refund of fork: OK").
func TestLeaveHoldRefusals(t *testing.T) {
	holds := map[string]func(t *testing.T) (*Cluster, Batch){
		"foreign": func(t *testing.T) (*Cluster, Batch) { c, _, _, b := ForeignHold(t); return c, b },
		"fork": func(t *testing.T) (*Cluster, Batch) {
			c, _, _, b := PlannedWithdrawal(t)
			c.All(KindSpent, c.SpentFact(b))
			c.All(KindDeepFork, DeepForkFact{Chain: Bitcoin})
			return c, b
		},
		"unclear": func(t *testing.T) (*Cluster, Batch) {
			c, _, _, b := Borrowed(t)
			c.Some(3, KindFinal, c.FinalFact(b, OutcomeUnclear))
			return c, b
		},
		"none": func(t *testing.T) (*Cluster, Batch) { c, _, _, b := PlannedWithdrawal(t); return c, b },
	}
	for name, allowed := range map[string][]string{
		"foreign": {VotePaid, VoteRefund, VoteRequeue}, "fork": {VotePaid, VoteResume}, "unclear": {VotePaid, VoteRefund, VoteRequeue}, "none": nil,
	} {
		c, b := holds[name](t)
		for _, how := range []string{VotePaid, VoteRefund, VoteRequeue, VoteResume} {
			a := OutflowAct{Batch: b.ID, Outcome: how}
			if how != VoteResume {
				a.TxID = "tx"
			}
			if how == VotePaid && name == "fork" {
				a.Height = At(&c.State.Tips, Bitcoin).Height
			}
			code := CheckProposal(c.State.View(), ActProposal(ProposeLeaveHold, a))
			want := false
			for _, x := range allowed {
				want = want || x == how
			}
			if (code == OK) != want {
				t.Errorf("%s of %s: %s", how, name, code)
			}
		}
	}
	c, b := holds["fork"](t)
	for name, a := range map[string]OutflowAct{
		"a body that is none":   {Batch: b.ID, Outcome: VotePaid, TxID: "tx", Body: 7, Height: 1},
		"a block to come":       {Batch: b.ID, Outcome: VotePaid, TxID: "tx", Height: 1 << 30},
		"another batch":         {Batch: 999, Outcome: VoteResume},
		"an outflow of another": {Batch: b.ID, Outflow: 999, Outcome: VoteResume},
		"a fee on Bitcoin":      {Batch: b.ID, Outcome: VoteResume, Fee: fixed.New(1)},
	} {
		if code := CheckProposal(c.State.View(), ActProposal(ProposeLeaveHold, a)); code == OK {
			t.Errorf("%s: possible", name)
		}
	}
	for name, p := range map[string]Proposal{
		"no act":           {Kind: ProposeCancel, Text: "x"},
		"no txid":          ActProposal(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRefund}),
		"no such outcome":  ActProposal(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: "gone", TxID: "x"}),
		"an amount":        ActProposal(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VoteRefund, Amount: fixed.New(1)}),
		"cancel to paid":   ActProposal(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VotePaid}),
		"nothing":          ActProposal(ProposeTopUp, OutflowAct{}),
		"an act of others": {Kind: ProposeResume, Text: "x", Act: &OutflowAct{Batch: 1}},
	} {
		if p.WellFormed() {
			t.Errorf("%s: well formed", name)
		}
	}
}

// After a chain has forked beyond finality and healed, the batch either continues with its anchor and pays
// once, or members see it as final after all.
func TestLeaveHoldFork(t *testing.T) {
	for _, how := range []string{VoteResume, VotePaid} {
		c, _, o, b := PlannedWithdrawal(t)
		c.All(KindSpent, c.SpentFact(b))
		c.All(KindDeepFork, DeepForkFact{Chain: Bitcoin})
		c.Pass(86_500) // draws of a batch on HOLD are kept
		a := OutflowAct{Batch: b.ID, Outcome: how}
		if how == VotePaid {
			a.TxID, a.Height = c.FinalFact(b, OutcomePaid).TxID, At(&c.State.Tips, Bitcoin).Height
		}
		if d := c.Agreed(ProposeLeaveHold, a); d.How != DecidedDone {
			t.Fatalf("%+v", d)
		}
		if how == VoteResume {
			if got := At(&c.State.Outflows, o.ID).State; got != Mined {
				t.Fatalf("outflow %s", got)
			}
			c.Unhalt()
			c.All(KindFinal, c.FinalFact(b, OutcomePaid))
		}
		if got := At(&c.State.Outflows, o.ID).State; got != Paid {
			t.Errorf("%s: outflow %s", how, got)
		}
		c.Backed()
	}
}

// Success on Ethereum without the transfer's log: whatever members find, the book
// and the sender's float follow.
func TestLeaveHoldUnclear(t *testing.T) {
	for _, how := range []string{VotePaid, VoteRefund, VoteRequeue} {
		c, w, o, b := Borrowed(t)
		c.Some(3, KindFinal, c.FinalFact(b, OutcomeUnclear))
		from := b.Newest().Ethereum.From
		was := CustodyOf(c.State).Senders.At(from)
		debt := At(&c.State.Accounts, AccountOf(c, w)).Position("usdt.eth").Debt
		if d := c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: how, TxID: "tx", Fee: fixed.New(Gwei)}); d.How != DecidedDone {
			t.Fatalf("%+v", d)
		}
		now := CustodyOf(c.State).Senders.At(from)
		if now.Open != was.Open-1 || Must(fixed.Sub(was.Float, now.Float)) != fixed.New(Gwei) {
			t.Errorf("%s: sender %+v, was %+v", how, now, was)
		}
		want := map[string]OutflowState{VotePaid: Paid, VoteRefund: Refunded, VoteRequeue: Queued}[how]
		if got := At(&c.State.Outflows, o.ID).State; got != want {
			t.Errorf("%s: outflow %s", how, got)
		}
		if left := At(&c.State.Accounts, AccountOf(c, w)).Position("usdt.eth").Debt; (how == VoteRefund) != left.Less(fixed.New(100)) || debt.IsZero() { // interest is waived as far as the treasury bears it
			t.Errorf("%s: debt %s of %s", how, left, debt)
		}
	}
}

// A vote on a HOLD books its changes at the block that the HOLD concerns. A balance at an earlier block
// still contains all the funds, and none of them is unattributed. Planted: a booking without a height.
// Seen: "its gas is said to be nobody's"; the next balance would have missed it and halted the chain.
// Found by seed 301 of testnet/sim.
func TestSolvencyAfterAHold(t *testing.T) {
	c, _, _, b := Borrowed(t)
	before := c.State.Books("eth").String()
	f := c.FinalFact(b, OutcomeUnclear) // one above the agreed tip
	c.Some(3, KindFinal, f)
	if d := c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "tx", Fee: fixed.New(Gwei)}); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	k := c.Asked("eth")
	if k.Height >= f.Height || c.State.Books("eth").String() != Less(before, Gwei) {
		t.Fatalf("asked at %d, books %s", k.Height, c.State.Books("eth"))
	}
	if row := c.Counts("eth", k, before); row.Good != k.Asked || !row.Unattributed.IsZero() {
		t.Fatalf("its gas is said to be nobody's: %+v", row)
	}
	c.Mine(Ethereum, 2)
	k = c.Asked("eth")
	if row := c.Counts("eth", k, Less(before, Gwei)); row.Good != k.Asked {
		t.Errorf("a block later: %+v", row)
	}
}

// Row 54 of the fault table: the transaction that made the anchor is undone beyond
// finality and its input spent by another, final. Nothing is decided by itself;
// members name the killer, the payout is proven unpaid, gets another anchor and is
// paid once, and the deposit that never was is taken back. Planted: anchorGone
// that loses the coin instead. Seen: "the deposit is still credited".
func TestFault54_DeadCreator(t *testing.T) {
	c, w, o, b := PlannedWithdrawal(t)
	id := AccountOf(c, w)
	in := At(&c.State.Inflows, b.Anchor)
	c.Deposit(id, "btc", PurposeSupply, "90000000")
	c.Undo(InflowFact{ID: in.ID, Block: At(&c.State.Recent, custody.RecentKey(in.Chain, in.Height, in.ID))})
	if At(&c.State.Outflows, o.ID).State != Hold || At(&c.State.Batches, b.ID).Held != HeldUndone {
		t.Fatalf("outflow %s", At(&c.State.Outflows, o.ID).State)
	}
	supply := LendingOf(c.State).SuppliedIn(id, "btc")
	c.All(KindConflict, c.ConflictFact(b, "killer"))
	if d := c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRequeue, TxID: "killer"}); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	if got := At(&c.State.Inflows, in.ID).State; got != InflowUndone || !LendingOf(c.State).SuppliedIn(id, "btc").Less(supply) {
		t.Errorf("the deposit is still credited: state %d", got)
	}
	if got := At(&c.State.Outflows, o.ID); got.State != Queued || got.Heir != "" {
		t.Fatalf("outflow %+v", got)
	}
	c.Unhalt()
	c.Mine(Bitcoin, 12)
	c.FeeRate(Bitcoin, 2_000, 0)
	c.Refresh()
	c.Tick(1_000)
	if At(&c.State.Outflows, o.ID).State == Refunded {
		return // the account owes now, and its gates decide
	}
	next := c.Payment()
	if next.Anchor == b.Anchor {
		t.Fatal("under the dead anchor")
	}
	c.Pay(next)
	if got := At(&c.State.Outflows, o.ID).State; got != Paid {
		t.Errorf("outflow %s", got)
	}
	c.All(KindFinal, c.FinalFact(b, OutcomePaid)) // the old one can never be; said all the same, it is about nothing
	if got := At(&c.State.Pools, "btc").PaidOut; got != o.Gross {
		t.Errorf("%s paid out of %s", got, o.Gross)
	}
	c.Backed()
}

// A vote spends a batch's anchor back to the cluster and decides the outcome of its payout. A payment that
// confirms first remains valid. Planted: batchGates without Cancel. Seen: "attempt … retry". Planted: a
// payment that is final, given back all the same. Seen: "BROKEN".
func TestVoteCancel(t *testing.T) {
	for _, how := range []string{VoteRefund, VoteRequeue, "paid first"} {
		c, w, o, b := PlannedWithdrawal(t)
		shares := LendingOf(c.State).SupplyShares(AccountOf(c, w), "btc")
		outcome := how
		if how == "paid first" {
			outcome = VoteRefund
		}
		if d := c.Agreed(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: outcome}); d.How != DecidedDone {
			t.Fatalf("%+v", d)
		}
		now, a := c.Newest(b)
		if !a.Cancels() || a.Bitcoin.Inputs[0].Outpoint != b.Anchor || At(&c.State.Outflows, o.ID).State != Cancelling {
			t.Fatalf("attempt %+v", a)
		}
		if code := c.Propose(1, ActProposal(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: outcome})); code != BadParam {
			t.Errorf("cancelled again: %s", code)
		}
		if how == "paid first" {
			c.All(KindFinal, c.FinalFact(b, OutcomePaid))
			if got := At(&c.State.Outflows, o.ID).State; got != Paid {
				t.Errorf("outflow %s", got)
			}
			c.Backed()
			continue
		}
		c.All(KindFinal, c.FinalFact(now, OutcomeSelf))
		got := At(&c.State.Outflows, o.ID)
		switch {
		case how == VoteRefund && (got.State != Refunded || !shares.Less(LendingOf(c.State).SupplyShares(AccountOf(c, w), "btc"))):
			t.Errorf("%s: outflow %s", how, got.State)
		case how == VoteRequeue && (got.State != Queued || got.Heir == ""):
			t.Errorf("%s: outflow %+v", how, got)
		}
		c.Backed()
	}
}

// A cancel that cannot be planned at once is planned as soon as it can, and until
// then nothing that pays is.
func TestVoteCancelWaits(t *testing.T) {
	c, _, _, b := PlannedWithdrawal(t)
	rate := At(&c.State.Rates, Bitcoin)
	PayoutsOf(c.State).Rates.Delete(Bitcoin) // no rate: nothing can be planned
	c.Agreed(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VoteRefund})
	if _, a := c.Newest(b); a.K != 0 {
		t.Fatalf("attempt %+v", a)
	}
	c.Mine(Bitcoin, payouts.FirstBumpBlocks)
	c.Tick(c.State.Params.AttemptMillis + 1_000)
	if _, a := c.Newest(b); a.Body != 0 {
		t.Fatalf("bumped: %+v", a)
	}
	rate.Millis = c.State.Millis
	PayoutsOf(c.State).Rates.Put(Bitcoin, rate)
	c.Tick(1_000)
	if _, a := c.Newest(b); !a.Cancels() {
		t.Errorf("attempt %+v", a)
	}
}

// The minter advances coins to the pool vault: they move between our own vaults,
// what P fronts next is paid back already, and neither book breaks. Planted:
// topUp without Over. Seen: "btc pool: … do not fit its book".
func TestVoteTopUp(t *testing.T) {
	c, w := Tiers(t, 4)
	if code := c.Propose(0, ActProposal(ProposeTopUp, OutflowAct{Amount: Num("100000000000")})); code != NoLiquidity {
		t.Errorf("more than there is: %s", code)
	}
	if code := c.Propose(0, ActProposal(ProposeTopUp, OutflowAct{Amount: Num("50000")})); code != BadParam {
		t.Errorf("less than a recoup: %s", code)
	}
	owed := At(&c.State.Pools, "btc")
	if d := c.Agreed(ProposeTopUp, OutflowAct{Amount: Num("2000000")}); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	c.Tick(1_000)
	b := c.Payment()
	pool, _ := c.State.Vault(Bitcoin, address.RolePool)
	if tx := b.Newest().Bitcoin; b.Vault != address.RoleMinter || tx.Outputs[0].Address != pool.Address {
		t.Fatalf("planned %+v", tx)
	}
	c.Pay(b)
	p := At(&c.State.Pools, "btc")
	if p.SupplyShares != owed.SupplyShares || c.State.Two.Over != 2_000_000 || c.State.Two.Recoup != 0 {
		t.Errorf("pool %+v, book %+v", p, c.State.Two)
	}
	c.Backed()
	c.Small(w, "50000", 1, "40000") // fronted out of the advance
	if c.State.Two.Over != 1_950_000 || c.State.Two.Boost != 0 {
		t.Errorf("book %+v", c.State.Two)
	}
	c.Round()
	c.Pay(c.Payment())
	c.Backed()
}

// Operators' later coins become float, strangers' coins the treasury's: by vote
// and by what a quorum sees, neither of them alone, each coin once, and never one
// of our own. Planted: knownCoin without the live batches. Seen: "our own change
// was let in". Planted: knownCoin without VaultCoins. Seen: "our own
// change of before is not known any more".
func TestVoteCoins(t *testing.T) {
	c, w := Tiers(t, 4)
	f := c.VaultCoin(address.RolePool, 1, "700000")
	c.All(KindInflow, f) // no vote: OK or DUPLICATE, and nothing happens
	if Has(&c.State.Coins, f.ID) {
		t.Fatal("counted without a vote")
	}
	if d := c.Agreed(ProposeBTCFloat, OutflowAct{Coin: f.ID, Amount: f.Amount}); d.How != DecidedDone || Has(&c.State.Coins, f.ID) || !c.State.Wants(f.ID) {
		t.Fatalf("%+v", d)
	}
	other := f
	other.Amount = Num("700001")
	if code := c.Say(0, KindInflow, other); code != NotAllowed {
		t.Errorf("another amount: %s", code)
	}
	c.Some(2, KindInflow, f)
	if Has(&c.State.Coins, f.ID) {
		t.Fatal("two members are no quorum")
	}
	c.Say(2, KindInflow, f)
	if !Has(&c.State.Coins, f.ID) || c.State.Two.Float != PoolFloat+700_000 || c.State.Wants(f.ID) {
		t.Fatalf("float %+v", c.State.Two)
	}
	c.Backed()
	for _, k := range []ProposalKind{ProposeBTCFloat, ProposeBook} {
		if code := c.Propose(0, ActProposal(k, OutflowAct{Coin: f.ID, Amount: f.Amount})); code != DuplicateInflow {
			t.Errorf("a coin that is there: %s", code)
		}
	}
	for i, role := range []string{address.RoleMinter, address.RolePool} {
		g := c.VaultCoin(role, 10+i, "300000")
		before := At(&c.State.Pools, "btc")
		if d := c.Agreed(ProposeBook, OutflowAct{Coin: g.ID, Amount: g.Amount}); d.How != DecidedDone {
			t.Fatalf("%+v", d)
		}
		c.Some(3, KindInflow, g)
		p := At(&c.State.Pools, "btc")
		if Must(fixed.Sub(p.Cash, before.Cash)) != g.Amount || p.TreasuryShares.IsZero() || p.SupplyShares != before.SupplyShares {
			t.Errorf("%s: cash %s, was %s", role, p.Cash, before.Cash)
		}
		c.Backed()
	}
	// What our own transactions leave at a vault: while they are under way, final,
	// and spent again.
	c.Small(w, "50000", 1, "40000")
	c.Round()
	b := c.Payment()
	tx := b.Newest().Bitcoin
	change := custody.Outpoint(tx.TxID(), 1)
	if tx.Outputs[1].Outflow != 0 {
		t.Fatal("no change")
	}
	if code := c.Propose(0, ActProposal(ProposeBTCFloat, OutflowAct{Coin: change, Amount: fixed.New(tx.Outputs[1].Sats)})); code != DuplicateInflow {
		t.Errorf("our own change was let in: %s", code)
	}
	final := c.FinalFact(b, OutcomePaid)
	final.TxID = tx.TxID()
	c.All(KindFinal, final)
	CustodyOf(c.State).Coins.Delete(change) // as if it were spent again
	if !PayoutsOf(c.State).KnownCoin(change) {
		t.Error("our own change of before is not known any more")
	}
}

// Wei that operators bring later is booked by a vote, once members have seen it as a surplus at the
// vaults. The vote books at most that surplus, each wei once, and nothing at an address that is not a
// vault. A later balance covers the liabilities. Planted: a vote that asks nobody, as it once was. Seen:
// "before it has arrived: OK", and then the chain halted. Planted: one that leaves Unattributed as it is.
// Seen: "the same wei twice: OK".
func TestVoteGasFloat(t *testing.T) {
	c := Running(t, Soon)
	hot, _ := c.State.Vault(Ethereum, address.RoleHot)
	was := CustodyOf(c.State).Senders.At(hot.Address).Float
	float := ActProposal(ProposeGasFloat, OutflowAct{Address: hot.Address, Amount: Num("5000")})
	books := c.State.Books("eth").String()
	c.Counts("eth", c.Asked("eth"), More(books, 4_999))
	if code := c.Propose(0, float); code != NotArrived {
		t.Errorf("before it has arrived: %s", code)
	}
	c.Counts("eth", c.Asked("eth"), More(books, 5_000))
	if _, ok := c.Event("unattributed"); !ok || At(&c.State.Solvency, "eth").Unattributed != Num("5000") {
		t.Errorf("row %+v", At(&c.State.Solvency, "eth"))
	}
	if d := c.Agreed(ProposeGasFloat, *float.Act); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	if got := Must(fixed.Sub(CustodyOf(c.State).Senders.At(hot.Address).Float, was)); got != Num("5000") {
		t.Errorf("%s booked", got)
	}
	again := float
	again.Text = "once more"
	if code := c.Propose(0, again); code != NotArrived {
		t.Errorf("the same wei twice: %s", code)
	}
	if row := c.Counts("eth", c.Asked("eth"), More(books, 5_000)); row.Halt != "" || row.Good != row.Newest.Asked || !row.Unattributed.IsZero() {
		t.Errorf("afterwards %+v", row)
	}
	if code := c.Propose(0, ActProposal(ProposeGasFloat, OutflowAct{Address: PayeeETH, Amount: Num("5000")})); code != BadParam {
		t.Errorf("a stranger's address: %s", code)
	}
}

// Members report the unattributed balance of each Ethereum vault, and a vote books it only there: to the
// float of the named vault, or to a pool at the hot address, which makes its payouts. Planted: arrived
// that looks at the sum of both, as it once did. Seen: "wei at the gas address, booked at the hot one: OK"
// and the same of the others.
func TestVoteBooksWhereItLies(t *testing.T) {
	c, _, _ := Lent(t, Soon)
	gas, _ := c.State.Vault(Ethereum, address.RoleGas)
	weigh := func(asset string, atHot, atGas uint64) Solvency {
		t.Helper()
		k := c.Asked(asset)
		float := fixed.Int{}
		if asset == "eth" {
			float = CustodyOf(c.State).Senders.At(gas.Address).Float
		}
		c.Some(3, KindBalance, BalanceFact{
			Asset: asset, Asked: k.Asked, Height: k.Height, Block: "block-s",
			Amount: Must(fixed.Add(c.State.Books(asset), fixed.New(atHot+atGas))), AtGas: Must(fixed.Add(float, fixed.New(atGas))),
		})
		row := At(&c.State.Solvency, asset)
		if row.Halt != "" || row.Good != k.Asked {
			t.Fatalf("%s: %+v", asset, row)
		}
		return row
	}
	if row := weigh("eth", 300, 700); row.Unattributed != Num("1000") || row.AtGas != Num("700") {
		t.Fatalf("%+v", row)
	}
	if row := weigh("usdt.eth", 50, 20); row.Unattributed != Num("70") || row.AtGas != Num("20") {
		t.Fatalf("%+v", row)
	}
	for name, x := range map[string]struct {
		kind ProposalKind
		act  OutflowAct
		code Code
	}{
		"wei at the gas address, booked at the hot one": {ProposeGasFloat, OutflowAct{Address: c.Hot().Address, Amount: Num("301")}, NotArrived},
		"wei at the hot address, booked at the gas one": {ProposeGasFloat, OutflowAct{Address: gas.Address, Amount: Num("701")}, NotArrived},
		"tokens at the gas address":                     {ProposeBook, OutflowAct{Asset: "usdt.eth", Amount: Num("51")}, NotArrived},
		"tokens at the hot address":                     {ProposeBook, OutflowAct{Asset: "usdt.eth", Amount: Num("50")}, OK},
		"wei where it lies":                             {ProposeGasFloat, OutflowAct{Address: gas.Address, Amount: Num("700")}, OK},
	} {
		before := c.State
		c.State = before.View()
		if code := c.Propose(0, ActProposal(x.kind, x.act)); code != x.code {
			t.Errorf("%s: %s", name, code)
		}
		c.State = before
	}
	was := CustodyOf(c.State).Senders.At(gas.Address).Float
	if d := c.Agreed(ProposeGasFloat, OutflowAct{Address: gas.Address, Amount: Num("600")}); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	if row := At(&c.State.Solvency, "eth"); Must(fixed.Sub(CustodyOf(c.State).Senders.At(gas.Address).Float, was)) != Num("600") || row.Unattributed != Num("400") || row.AtGas != Num("100") {
		t.Errorf("%+v", row)
	}
	if row := weigh("eth", 300, 100); row.Unattributed != Num("400") || row.AtGas != Num("100") {
		t.Errorf("afterwards: %+v", row)
	}
	// A gift to the one vault makes up for no theft at the other, not even in one balance:
	// the next one misses it.
	k := c.Asked("usdt.eth")
	f := BalanceFact{Asset: "usdt.eth", Asked: k.Asked, Height: k.Height, Block: "block-s", Amount: Num(More(c.State.Books("usdt.eth").String(), 70)), AtGas: Num("40")}
	c.Some(3, KindBalance, f)
	if row := At(&c.State.Solvency, "usdt.eth"); row.Good != k.Asked || row.Unattributed != Num("90") {
		t.Fatalf("%+v", row)
	}
	k = c.Asked("usdt.eth")
	f.Asked, f.Height = k.Asked, k.Height
	c.Some(3, KindBalance, f)
	if row := At(&c.State.Solvency, "usdt.eth"); row.Halt == "" {
		t.Errorf("a theft at the hot address beside a gift to the gas one: %+v", row)
	}
	for name, g := range map[string]BalanceFact{
		"more apart than there is":     {Asset: "eth", Asked: 1, Block: "b", Amount: Num("3"), Waiting: Num("2"), AtGas: Num("2")},
		"a gas address on Bitcoin":     {Asset: "btc", Asked: 1, Block: "b", Amount: Num("3"), AtGas: Num("2")},
		"strangers' coins on Ethereum": {Asset: "eth", Asked: 1, Block: "b", Amount: Num("3"), Strangers: Num("2")},
	} {
		if code := c.Say(0, KindBalance, g); code != Malformed {
			t.Errorf("%s: %s", name, code)
		}
	}
}
