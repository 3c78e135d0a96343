package ledger

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

func act(k ProposalKind, a OutflowAct) Proposal {
	return Proposal{Kind: k, Text: "because", Act: &a}
}

// agreed has Q members vote for an act and waits until it takes effect; it
// returns what became of it.
func (c *cluster) agreed(k ProposalKind, a OutflowAct) Decided {
	c.t.Helper()
	p := act(k, a)
	c.carried(p)
	if k == ProposeBook {
		c.tick(6_000)
		for i := range 3 {
			if code := c.yes(i, p); code != OK {
				c.t.Fatalf("second vote: %s", code)
			}
		}
	}
	if c.s.Ballots.has(p.Hash().String()) {
		c.tick(6_000)
	}
	if c.s.Ballots.has(p.Hash().String()) {
		c.t.Fatalf("%+v is still open", a)
	}
	c.backed()
	return c.lastDecided()
}

// unhalt lifts a halt whose cause was looked at.
func (c *cluster) unhalt() {
	c.t.Helper()
	c.carried(Proposal{Kind: ProposeLift, Text: "looked at", Flag: FlagHalt, Halt: c.s.OutflowsHalt})
	c.tick(6_000)
	if c.s.OutflowsHalt != "" {
		c.t.Fatalf("halted: %s", c.s.OutflowsHalt)
	}
}

// foreignHold is a payout whose anchor a final transaction of nobody's consumed.
func foreignHold(t *testing.T) (c *cluster, w wallet, o Outflow, b Batch) {
	c, w, o, b = planned(t)
	c.deposit(accountOf(c, w), "btc", PurposeSupply, "90000000")
	c.all(KindSpent, SpentFact{Batch: b.ID, Foreign: true, Height: c.s.Tips.at(Bitcoin).Height, Block: "block-2"})
	if c.s.Outflows.at(o.ID).State != Hold {
		t.Fatal("no HOLD")
	}
	return c, w, o, c.s.Batches.at(b.ID)
}

// A batch leaves HOLD by a vote that names its outcome, and the books hold after
// each (agreed compares every coin with what is owed). Paid: what the thief's
// transaction paid is not owed any more. Refund: the client has it back. Requeue:
// it is paid once, from another anchor. Planted: anchorGone without lose. Seen:
// "frozen by batch 13, which is done". Planted: paid without bookFee. Seen: "custody
// holds 90000000 sats and owes 50000000".
func TestLeaveHoldForeign(t *testing.T) {
	for _, how := range []string{VotePaid, VoteRefund, VoteRequeue} {
		t.Run(how, func(t *testing.T) {
			c, w, o, b := foreignHold(t)
			shares := lendingOf(c.s).SupplyShares(accountOf(c, w), "btc")
			if d := c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: how, TxID: "thief"}); d.How != DecidedDone {
				t.Fatalf("%+v", d)
			}
			got := c.s.Outflows.at(o.ID)
			if c.s.Coins.has(b.Anchor) || got.TxID != "thief" {
				t.Errorf("the anchor is in custody %v, outflow %+v", c.s.Coins.has(b.Anchor), got)
			}
			switch how {
			case VotePaid:
				if got.State != Paid || !c.s.Pools.at("btc").Reserved.IsZero() {
					t.Errorf("outflow %s, reserved %s", got.State, c.s.Pools.at("btc").Reserved)
				}
			case VoteRefund:
				if got.State != Refunded || !shares.Less(lendingOf(c.s).SupplyShares(accountOf(c, w), "btc")) {
					t.Errorf("outflow %s", got.State)
				}
			case VoteRequeue:
				if got.State != Queued || got.Binding != 1 {
					t.Fatalf("outflow %s, binding %d", got.State, got.Binding)
				}
				c.unhalt()
				c.mine(Bitcoin, 12)
				c.feeRate(Bitcoin, 2_000, 0)
				c.tick(1_000)
				next := c.payment()
				if next.Anchor == b.Anchor || next.ID == b.ID {
					t.Fatal("under the same anchor")
				}
				c.pay(next)
				if got := c.s.Outflows.at(o.ID); got.State != Paid {
					t.Errorf("outflow %s", got.State)
				}
				c.backed()
			}
			if code := c.propose(0, act(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: how, TxID: "thief"})); code == OK {
				t.Error("left HOLD a second time")
			}
		})
	}
}

// What a cause does not allow is refused, whoever votes for it: nothing is given
// back or paid anew while the old transaction may still confirm. Each was seen
// accepted with its case removed from mayLeaveHold ("refund of fork: OK").
func TestLeaveHoldRefusals(t *testing.T) {
	holds := map[string]func(t *testing.T) (*cluster, Batch){
		"foreign": func(t *testing.T) (*cluster, Batch) { c, _, _, b := foreignHold(t); return c, b },
		"fork": func(t *testing.T) (*cluster, Batch) {
			c, _, _, b := planned(t)
			c.all(KindSpent, c.spentFact(b))
			c.all(KindDeepFork, DeepForkFact{Chain: Bitcoin})
			return c, b
		},
		"unclear": func(t *testing.T) (*cluster, Batch) {
			c, _, _, b := borrowed(t)
			c.some(3, KindFinal, c.finalFact(b, OutcomeUnclear))
			return c, b
		},
		"none": func(t *testing.T) (*cluster, Batch) { c, _, _, b := planned(t); return c, b },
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
				a.Height = c.s.Tips.at(Bitcoin).Height
			}
			code := c.s.View().possible(act(ProposeLeaveHold, a))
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
		if code := c.s.View().possible(act(ProposeLeaveHold, a)); code == OK {
			t.Errorf("%s: possible", name)
		}
	}
	for name, p := range map[string]Proposal{
		"no act":           {Kind: ProposeCancel, Text: "x"},
		"no txid":          act(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRefund}),
		"no such outcome":  act(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: "gone", TxID: "x"}),
		"an amount":        act(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VoteRefund, Amount: fixed.New(1)}),
		"cancel to paid":   act(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VotePaid}),
		"nothing":          act(ProposeTopUp, OutflowAct{}),
		"an act of others": {Kind: ProposeResume, Text: "x", Act: &OutflowAct{Batch: 1}},
	} {
		if p.WellFormed() {
			t.Errorf("%s: well formed", name)
		}
	}
}

// A chain that forked beyond finality and healed: the batch goes on under its
// anchor and pays once; or members saw it final after all.
func TestLeaveHoldFork(t *testing.T) {
	for _, how := range []string{VoteResume, VotePaid} {
		c, _, o, b := planned(t)
		c.all(KindSpent, c.spentFact(b))
		c.all(KindDeepFork, DeepForkFact{Chain: Bitcoin})
		c.pass(86_500) // draws of a batch on HOLD are kept
		a := OutflowAct{Batch: b.ID, Outcome: how}
		if how == VotePaid {
			a.TxID, a.Height = c.finalFact(b, OutcomePaid).TxID, c.s.Tips.at(Bitcoin).Height
		}
		if d := c.agreed(ProposeLeaveHold, a); d.How != DecidedDone {
			t.Fatalf("%+v", d)
		}
		if how == VoteResume {
			if got := c.s.Outflows.at(o.ID).State; got != Mined {
				t.Fatalf("outflow %s", got)
			}
			c.unhalt()
			c.all(KindFinal, c.finalFact(b, OutcomePaid))
		}
		if got := c.s.Outflows.at(o.ID).State; got != Paid {
			t.Errorf("%s: outflow %s", how, got)
		}
		c.backed()
	}
}

// Success on Ethereum without the transfer's log: whatever members find, the book
// and the sender's float follow.
func TestLeaveHoldUnclear(t *testing.T) {
	for _, how := range []string{VotePaid, VoteRefund, VoteRequeue} {
		c, w, o, b := borrowed(t)
		c.some(3, KindFinal, c.finalFact(b, OutcomeUnclear))
		from := b.Newest().Ethereum.From
		was := c.s.Senders.at(from)
		debt := c.s.Accounts.at(accountOf(c, w)).Position("usdt.eth").Debt
		if d := c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: how, TxID: "tx", Fee: fixed.New(gweiCore)}); d.How != DecidedDone {
			t.Fatalf("%+v", d)
		}
		now := c.s.Senders.at(from)
		if now.Open != was.Open-1 || must(fixed.Sub(was.Float, now.Float)) != fixed.New(gweiCore) {
			t.Errorf("%s: sender %+v, was %+v", how, now, was)
		}
		want := map[string]OutflowState{VotePaid: Paid, VoteRefund: Refunded, VoteRequeue: Queued}[how]
		if got := c.s.Outflows.at(o.ID).State; got != want {
			t.Errorf("%s: outflow %s", how, got)
		}
		if left := c.s.Accounts.at(accountOf(c, w)).Position("usdt.eth").Debt; (how == VoteRefund) != left.Less(fixed.New(100)) || debt.IsZero() { // interest is waived as far as the treasury bears it
			t.Errorf("%s: debt %s of %s", how, left, debt)
		}
	}
}

// What a vote about a HOLD books happened in the block that the HOLD is about: in a
// balance of a block below it everything is still there, and belongs to nobody else.
// Planted: books that change without a height. Seen: "its gas is said to be nobody's";
// the next balance would have missed it and halted the chain. Found by seed 301 of
// testnet/sim.
func TestSolvencyAfterAHold(t *testing.T) {
	c, _, _, b := borrowed(t)
	before := c.s.Books("eth").String()
	f := c.finalFact(b, OutcomeUnclear) // one above the agreed tip
	c.some(3, KindFinal, f)
	if d := c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "tx", Fee: fixed.New(gweiCore)}); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	k := c.asked("eth")
	if k.Height >= f.Height || c.s.Books("eth").String() != less(before, gweiCore) {
		t.Fatalf("asked at %d, books %s", k.Height, c.s.Books("eth"))
	}
	if row := c.counts("eth", k, before); row.Good != k.Asked || !row.Unattributed.IsZero() {
		t.Fatalf("its gas is said to be nobody's: %+v", row)
	}
	c.mine(Ethereum, 2)
	k = c.asked("eth")
	if row := c.counts("eth", k, less(before, gweiCore)); row.Good != k.Asked {
		t.Errorf("a block later: %+v", row)
	}
}

// Row 54 of the fault table: the transaction that made the anchor is undone beyond
// finality and its input spent by another, final. Nothing is decided by itself;
// members name the killer, the payout is proven unpaid, gets another anchor and is
// paid once, and the deposit that never was is taken back. Planted: anchorGone
// that loses the coin instead. Seen: "the deposit is still credited".
func TestFault54_DeadCreator(t *testing.T) {
	c, w, o, b := planned(t)
	id := accountOf(c, w)
	in := c.s.Inflows.at(b.Anchor)
	c.deposit(id, "btc", PurposeSupply, "90000000")
	c.undo(InflowFact{ID: in.ID, Block: c.s.Recent.at(custody.RecentKey(in.Chain, in.Height, in.ID))})
	if c.s.Outflows.at(o.ID).State != Hold || c.s.Batches.at(b.ID).Held != HeldUndone {
		t.Fatalf("outflow %s", c.s.Outflows.at(o.ID).State)
	}
	supply := lendingOf(c.s).SuppliedIn(id, "btc")
	c.all(KindConflict, c.conflictFact(b, "killer"))
	if d := c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRequeue, TxID: "killer"}); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	if got := c.s.Inflows.at(in.ID).State; got != InflowUndone || !lendingOf(c.s).SuppliedIn(id, "btc").Less(supply) {
		t.Errorf("the deposit is still credited: state %d", got)
	}
	if got := c.s.Outflows.at(o.ID); got.State != Queued || got.Heir != "" {
		t.Fatalf("outflow %+v", got)
	}
	c.unhalt()
	c.mine(Bitcoin, 12)
	c.feeRate(Bitcoin, 2_000, 0)
	c.refresh()
	c.tick(1_000)
	if c.s.Outflows.at(o.ID).State == Refunded {
		return // the account owes now, and its gates decide
	}
	next := c.payment()
	if next.Anchor == b.Anchor {
		t.Fatal("under the dead anchor")
	}
	c.pay(next)
	if got := c.s.Outflows.at(o.ID).State; got != Paid {
		t.Errorf("outflow %s", got)
	}
	c.all(KindFinal, c.finalFact(b, OutcomePaid)) // the old one can never be; said all the same, it is about nothing
	if got := c.s.Pools.at("btc").PaidOut; got != o.Gross {
		t.Errorf("%s paid out of %s", got, o.Gross)
	}
	c.backed()
}

// A vote has a batch's anchor spent back to us; what becomes of its payout is in
// the vote, and a payment that is faster stands. Planted: batchGates without
// Cancel. Seen: "attempt … retry". Planted: a payment that is final, given back all
// the same. Seen: "BROKEN".
func TestVoteCancel(t *testing.T) {
	for _, how := range []string{VoteRefund, VoteRequeue, "paid first"} {
		c, w, o, b := planned(t)
		shares := lendingOf(c.s).SupplyShares(accountOf(c, w), "btc")
		outcome := how
		if how == "paid first" {
			outcome = VoteRefund
		}
		if d := c.agreed(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: outcome}); d.How != DecidedDone {
			t.Fatalf("%+v", d)
		}
		now, a := c.newest(b)
		if !a.Cancels() || a.Bitcoin.Inputs[0].Outpoint != b.Anchor || c.s.Outflows.at(o.ID).State != Cancelling {
			t.Fatalf("attempt %+v", a)
		}
		if code := c.propose(1, act(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: outcome})); code != BadParam {
			t.Errorf("cancelled again: %s", code)
		}
		if how == "paid first" {
			c.all(KindFinal, c.finalFact(b, OutcomePaid))
			if got := c.s.Outflows.at(o.ID).State; got != Paid {
				t.Errorf("outflow %s", got)
			}
			c.backed()
			continue
		}
		c.all(KindFinal, c.finalFact(now, OutcomeSelf))
		got := c.s.Outflows.at(o.ID)
		switch {
		case how == VoteRefund && (got.State != Refunded || !shares.Less(lendingOf(c.s).SupplyShares(accountOf(c, w), "btc"))):
			t.Errorf("%s: outflow %s", how, got.State)
		case how == VoteRequeue && (got.State != Queued || got.Heir == ""):
			t.Errorf("%s: outflow %+v", how, got)
		}
		c.backed()
	}
}

// A cancel that cannot be planned at once is planned as soon as it can, and until
// then nothing that pays is.
func TestVoteCancelWaits(t *testing.T) {
	c, _, _, b := planned(t)
	rate := c.s.Rates.at(Bitcoin)
	c.s.Rates.delete(Bitcoin) // no rate: nothing can be planned
	c.agreed(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VoteRefund})
	if _, a := c.newest(b); a.K != 0 {
		t.Fatalf("attempt %+v", a)
	}
	c.mine(Bitcoin, payouts.FirstBumpBlocks)
	c.tick(c.s.Params.AttemptMillis + 1_000)
	if _, a := c.newest(b); a.Body != 0 {
		t.Fatalf("bumped: %+v", a)
	}
	rate.Millis = c.s.Millis
	c.s.Rates.put(Bitcoin, rate)
	c.tick(1_000)
	if _, a := c.newest(b); !a.Cancels() {
		t.Errorf("attempt %+v", a)
	}
}

// The minter advances coins to the pool vault: they move between our own vaults,
// what P fronts next is paid back already, and neither book breaks. Planted:
// topUp without Over. Seen: "btc pool: … do not fit its book".
func TestVoteTopUp(t *testing.T) {
	c, w := tiers(t, 4)
	if code := c.propose(0, act(ProposeTopUp, OutflowAct{Amount: n("100000000000")})); code != NoLiquidity {
		t.Errorf("more than there is: %s", code)
	}
	if code := c.propose(0, act(ProposeTopUp, OutflowAct{Amount: n("50000")})); code != BadParam {
		t.Errorf("less than a recoup: %s", code)
	}
	owed := c.s.Pools.at("btc")
	if d := c.agreed(ProposeTopUp, OutflowAct{Amount: n("2000000")}); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	c.tick(1_000)
	b := c.payment()
	pool, _ := c.s.Vault(Bitcoin, address.RolePool)
	if tx := b.Newest().Bitcoin; b.Vault != address.RoleMinter || tx.Outputs[0].Address != pool.Address {
		t.Fatalf("planned %+v", tx)
	}
	c.pay(b)
	p := c.s.Pools.at("btc")
	if p.SupplyShares != owed.SupplyShares || c.s.Two.Over != 2_000_000 || c.s.Two.Recoup != 0 {
		t.Errorf("pool %+v, book %+v", p, c.s.Two)
	}
	c.backed()
	c.small(w, "50000", 1, "40000") // fronted out of the advance
	if c.s.Two.Over != 1_950_000 || c.s.Two.Boost != 0 {
		t.Errorf("book %+v", c.s.Two)
	}
	c.round()
	c.pay(c.payment())
	c.backed()
}

// vaultCoin is a coin that somebody sent to a vault.
func (c *cluster) vaultCoin(role string, i int, units string) InflowFact {
	c.t.Helper()
	w, ok := c.s.Vault(Bitcoin, role)
	if !ok {
		c.t.Fatalf("no vault %s", role)
	}
	return InflowFact{
		Chain: Bitcoin, ID: custody.Outpoint(fmt.Sprintf("%064x", 0xbeef00+i), 0), Address: w.Address, Asset: "btc", Amount: n(units), Height: c.s.Tips.at(Bitcoin).Height, Block: "block-v",
	}
}

// Operators' later coins become float, strangers' coins the treasury's: by vote
// and by what a quorum sees, neither of them alone, each coin once, and never one
// of our own. Planted: knownCoin without the live batches. Seen: "our own change
// was let in". Planted: knownCoin without VaultCoins. Seen: "our own
// change of before is not known any more".
func TestVoteCoins(t *testing.T) {
	c, w := tiers(t, 4)
	f := c.vaultCoin(address.RolePool, 1, "700000")
	c.all(KindInflow, f) // no vote: OK or DUPLICATE, and nothing happens
	if c.s.Coins.has(f.ID) {
		t.Fatal("counted without a vote")
	}
	if d := c.agreed(ProposeBTCFloat, OutflowAct{Coin: f.ID, Amount: f.Amount}); d.How != DecidedDone || c.s.Coins.has(f.ID) || !c.s.Wants(f.ID) {
		t.Fatalf("%+v", d)
	}
	other := f
	other.Amount = n("700001")
	if code := c.say(0, KindInflow, other); code != NotAllowed {
		t.Errorf("another amount: %s", code)
	}
	c.some(2, KindInflow, f)
	if c.s.Coins.has(f.ID) {
		t.Fatal("two members are no quorum")
	}
	c.say(2, KindInflow, f)
	if !c.s.Coins.has(f.ID) || c.s.Two.Float != testFloat+700_000 || c.s.Wants(f.ID) {
		t.Fatalf("float %+v", c.s.Two)
	}
	c.backed()
	for _, k := range []ProposalKind{ProposeBTCFloat, ProposeBook} {
		if code := c.propose(0, act(k, OutflowAct{Coin: f.ID, Amount: f.Amount})); code != DuplicateInflow {
			t.Errorf("a coin that is there: %s", code)
		}
	}
	for i, role := range []string{address.RoleMinter, address.RolePool} {
		g := c.vaultCoin(role, 10+i, "300000")
		before := c.s.Pools.at("btc")
		if d := c.agreed(ProposeBook, OutflowAct{Coin: g.ID, Amount: g.Amount}); d.How != DecidedDone {
			t.Fatalf("%+v", d)
		}
		c.some(3, KindInflow, g)
		p := c.s.Pools.at("btc")
		if must(fixed.Sub(p.Cash, before.Cash)) != g.Amount || p.TreasuryShares.IsZero() || p.SupplyShares != before.SupplyShares {
			t.Errorf("%s: cash %s, was %s", role, p.Cash, before.Cash)
		}
		c.backed()
	}
	// What our own transactions leave at a vault: while they are under way, final,
	// and spent again.
	c.small(w, "50000", 1, "40000")
	c.round()
	b := c.payment()
	tx := b.Newest().Bitcoin
	change := custody.Outpoint(tx.TxID(), 1)
	if tx.Outputs[1].Outflow != 0 {
		t.Fatal("no change")
	}
	if code := c.propose(0, act(ProposeBTCFloat, OutflowAct{Coin: change, Amount: fixed.New(tx.Outputs[1].Sats)})); code != DuplicateInflow {
		t.Errorf("our own change was let in: %s", code)
	}
	final := c.finalFact(b, OutcomePaid)
	final.TxID = tx.TxID()
	c.all(KindFinal, final)
	c.s.Coins.delete(change) // as if it were spent again
	if !payoutsOf(c.s).KnownCoin(change) {
		t.Error("our own change of before is not known any more")
	}
}

// Wei that operators bring later is booked by a vote, once members saw it at the
// vaults beyond the books and no more than that, each wei once; of an address that
// is no vault of ours nothing is. A balance afterwards covers the books. Planted: a
// vote that asks nobody, as it once was. Seen: "before it has arrived: OK", and then
// the chain halted. Planted: one that leaves Unattributed as it is. Seen: "the same
// wei twice: OK".
func TestVoteGasFloat(t *testing.T) {
	c := running(t, soon)
	hot, _ := c.s.Vault(Ethereum, address.RoleHot)
	was := c.s.Senders.at(hot.Address).Float
	float := act(ProposeGasFloat, OutflowAct{Address: hot.Address, Amount: n("5000")})
	books := c.s.Books("eth").String()
	c.counts("eth", c.asked("eth"), more(books, 4_999))
	if code := c.propose(0, float); code != NotArrived {
		t.Errorf("before it has arrived: %s", code)
	}
	c.counts("eth", c.asked("eth"), more(books, 5_000))
	if _, ok := c.event("unattributed"); !ok || c.s.Solvency.at("eth").Unattributed != n("5000") {
		t.Errorf("row %+v", c.s.Solvency.at("eth"))
	}
	if d := c.agreed(ProposeGasFloat, *float.Act); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	if got := must(fixed.Sub(c.s.Senders.at(hot.Address).Float, was)); got != n("5000") {
		t.Errorf("%s booked", got)
	}
	again := float
	again.Text = "once more"
	if code := c.propose(0, again); code != NotArrived {
		t.Errorf("the same wei twice: %s", code)
	}
	if row := c.counts("eth", c.asked("eth"), more(books, 5_000)); row.Halt != "" || row.Good != row.Newest.Asked || !row.Unattributed.IsZero() {
		t.Errorf("afterwards %+v", row)
	}
	if code := c.propose(0, act(ProposeGasFloat, OutflowAct{Address: payeeETH, Amount: n("5000")})); code != BadParam {
		t.Errorf("a stranger's address: %s", code)
	}
}

// Of what is nobody's on Ethereum members tell what lies at which vault, and a vote
// books it there and nowhere else: the float of the vault that it names, a pool's at
// the hot address, from where its payouts leave. Planted: arrived that looks at the sum
// of both, as it once did. Seen: "wei at the gas address, booked at the hot one: OK"
// and the same of the others.
func TestVoteBooksWhereItLies(t *testing.T) {
	c, _, _ := lent(t, soon)
	gas, _ := c.s.Vault(Ethereum, address.RoleGas)
	weigh := func(asset string, atHot, atGas uint64) Solvency {
		t.Helper()
		k := c.asked(asset)
		float := fixed.Int{}
		if asset == "eth" {
			float = c.s.Senders.at(gas.Address).Float
		}
		c.some(3, KindBalance, BalanceFact{
			Asset: asset, Asked: k.Asked, Height: k.Height, Block: "block-s",
			Amount: must(fixed.Add(c.s.Books(asset), fixed.New(atHot+atGas))), AtGas: must(fixed.Add(float, fixed.New(atGas))),
		})
		row := c.s.Solvency.at(asset)
		if row.Halt != "" || row.Good != k.Asked {
			t.Fatalf("%s: %+v", asset, row)
		}
		return row
	}
	if row := weigh("eth", 300, 700); row.Unattributed != n("1000") || row.AtGas != n("700") {
		t.Fatalf("%+v", row)
	}
	if row := weigh("usdt.eth", 50, 20); row.Unattributed != n("70") || row.AtGas != n("20") {
		t.Fatalf("%+v", row)
	}
	for name, x := range map[string]struct {
		kind ProposalKind
		act  OutflowAct
		code Code
	}{
		"wei at the gas address, booked at the hot one": {ProposeGasFloat, OutflowAct{Address: c.hot().Address, Amount: n("301")}, NotArrived},
		"wei at the hot address, booked at the gas one": {ProposeGasFloat, OutflowAct{Address: gas.Address, Amount: n("701")}, NotArrived},
		"tokens at the gas address":                     {ProposeBook, OutflowAct{Asset: "usdt.eth", Amount: n("51")}, NotArrived},
		"tokens at the hot address":                     {ProposeBook, OutflowAct{Asset: "usdt.eth", Amount: n("50")}, OK},
		"wei where it lies":                             {ProposeGasFloat, OutflowAct{Address: gas.Address, Amount: n("700")}, OK},
	} {
		before := c.s
		c.s = before.View()
		if code := c.propose(0, act(x.kind, x.act)); code != x.code {
			t.Errorf("%s: %s", name, code)
		}
		c.s = before
	}
	was := c.s.Senders.at(gas.Address).Float
	if d := c.agreed(ProposeGasFloat, OutflowAct{Address: gas.Address, Amount: n("600")}); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	if row := c.s.Solvency.at("eth"); must(fixed.Sub(c.s.Senders.at(gas.Address).Float, was)) != n("600") || row.Unattributed != n("400") || row.AtGas != n("100") {
		t.Errorf("%+v", row)
	}
	if row := weigh("eth", 300, 100); row.Unattributed != n("400") || row.AtGas != n("100") {
		t.Errorf("afterwards: %+v", row)
	}
	// A gift to the one vault makes up for no theft at the other, not even in one balance:
	// the next one misses it.
	k := c.asked("usdt.eth")
	f := BalanceFact{Asset: "usdt.eth", Asked: k.Asked, Height: k.Height, Block: "block-s", Amount: n(more(c.s.Books("usdt.eth").String(), 70)), AtGas: n("40")}
	c.some(3, KindBalance, f)
	if row := c.s.Solvency.at("usdt.eth"); row.Good != k.Asked || row.Unattributed != n("90") {
		t.Fatalf("%+v", row)
	}
	k = c.asked("usdt.eth")
	f.Asked, f.Height = k.Asked, k.Height
	c.some(3, KindBalance, f)
	if row := c.s.Solvency.at("usdt.eth"); row.Halt == "" {
		t.Errorf("a theft at the hot address beside a gift to the gas one: %+v", row)
	}
	for name, g := range map[string]BalanceFact{
		"more apart than there is":     {Asset: "eth", Asked: 1, Block: "b", Amount: n("3"), Waiting: n("2"), AtGas: n("2")},
		"a gas address on Bitcoin":     {Asset: "btc", Asked: 1, Block: "b", Amount: n("3"), AtGas: n("2")},
		"strangers' coins on Ethereum": {Asset: "eth", Asked: 1, Block: "b", Amount: n("3"), Strangers: n("2")},
	} {
		if code := c.say(0, KindBalance, g); code != Malformed {
			t.Errorf("%s: %s", name, code)
		}
	}
}

func more(a string, by uint64) string { return must(fixed.Add(n(a), fixed.New(by))).String() }

// What strangers sent to a vault on Ethereum is told from what is owed by amounts
// alone: it hides no theft once a balance saw it, makes no book until a vote, and
// then it is the treasury's. Planted: Missing without Nobodys, as it once was. Seen:
// "a theft of as much: not halted". Planted: a lift that remembers it. Seen: "after
// the lift".
func TestStrangersOnEthereum(t *testing.T) {
	c, _, _ := lent(t, soon)
	books := c.s.Books("usdt.eth").String()
	weigh := func(units string) Solvency { t.Helper(); return c.counts("usdt.eth", c.asked("usdt.eth"), units) }
	book := act(ProposeBook, OutflowAct{Asset: "usdt.eth", Amount: n("700")})
	if code := c.propose(0, book); code != NotArrived {
		t.Errorf("nothing is there: %s", code)
	}
	for name, a := range map[string]OutflowAct{
		"an asset of Bitcoin": {Asset: "btc", Amount: n("7")}, "no pool": {Asset: "eth", Amount: n("7")}, "no asset": {Asset: "doge", Amount: n("7")},
	} {
		if code := c.propose(0, act(ProposeBook, a)); code != UnknownPool {
			t.Errorf("%s: %s", name, code)
		}
	}
	if act(ProposeBook, OutflowAct{Asset: "usdt.eth", Coin: "x:0", Amount: n("7")}).WellFormed() || act(ProposeBTCFloat, OutflowAct{Asset: "usdt.eth", Amount: n("7")}).WellFormed() {
		t.Error("a coin and an asset, or a float that names one, is well formed")
	}
	if row := weigh(more(books, 1_000)); row.Good != row.Newest.Asked || row.Unattributed != n("1000") || c.s.Books("usdt.eth").String() != books {
		t.Fatalf("%+v", row)
	}
	treasury := c.s.Pools.at("usdt.eth")
	if d := c.agreed(ProposeBook, *book.Act); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	if p := c.s.Pools.at("usdt.eth"); must(fixed.Sub(p.Cash, treasury.Cash)) != n("700") || !treasury.TreasuryShares.Less(p.TreasuryShares) || p.SupplyShares != treasury.SupplyShares {
		t.Errorf("pool %+v", p)
	}
	if row := weigh(more(books, 1_000)); row.Good != row.Newest.Asked || row.Unattributed != n("300") {
		t.Fatalf("300 of 1000 are left: %+v", row)
	}
	row := weigh(more(books, 999))
	if row.Halt == "" || !strings.HasSuffix(row.Halt, " 300 1 0") {
		t.Fatalf("a theft of as much: not halted: %+v", row)
	}
	p := lift("usdt.eth", FlagHalt)
	p.Halt = row.Halt
	c.carried(p)
	c.tick(c.s.Params.LiftSeconds*1000 + 1000)
	if row = weigh(more(books, 700)); row.Halt != "" || row.Good != row.Newest.Asked {
		t.Errorf("after the lift %+v", row)
	}
}

// What a balance must not take for a stranger's: a sweep that has arrived and is not
// final here, what came in above its block, a genesis float that is not booked, and
// what lies at deposit addresses, which is counted up to what is owed there and no
// further. Planted, one each: beyondBooks without the sweeps under way ("a sweep that
// arrived"), without Booked ("a genesis float"), Beyond left out of Missing ("a deposit
// hides a theft").
func TestWhatIsNoStrangers(t *testing.T) {
	c, _, w := lent(t)
	id := accountOf(c, w)
	books := c.s.Books("usdt.eth").String()
	none := func(what string, row Solvency) {
		t.Helper()
		if row.Halt != "" || row.Good != row.Newest.Asked || !row.Unattributed.IsZero() {
			t.Errorf("%s: %+v", what, row)
		}
	}
	c.s.Rates.delete(Ethereum) // no sweep is planned yet
	f := c.inflowTo(id, "usdt.eth", PurposeSupply, "500000000")
	f.Height = c.s.Tips.at(Ethereum).Height
	c.all(KindInflow, f)
	k := c.asked("usdt.eth")
	if len(k.At) == 0 || k.Owed != n("500000000") {
		t.Fatalf("asked %+v", k)
	}
	say := func(k Check, units, waiting string) Solvency {
		t.Helper()
		c.some(3, KindBalance, BalanceFact{Asset: "usdt.eth", Asked: k.Asked, Height: k.Height, Block: "block-s", Amount: n(units), Waiting: n(waiting)})
		return c.s.Solvency.at("usdt.eth")
	}
	none("a deposit that waits", say(k, more(books, 500_000_000), "500000000"))
	fresh, err := DecodeState(Marshal(c.s))
	if err != nil {
		t.Fatal(err)
	}
	k = c.asked("usdt.eth")
	if row := say(k, more(books, 500_000_000), "500000001"); row.Halt == "" || row.Newest.Beyond != n("1") {
		t.Errorf("a deposit hides a theft: %+v", row)
	}
	c.s = fresh
	c.feeRate(Ethereum, gweiCore, gweiCore)
	c.refresh()
	c.tick(1000)
	for range 3 { // gas, then the sweep
		for _, b := range c.payments() {
			if o := c.s.Outflows.at(b.Outflows[0]); o.Kind == OutflowSweep {
				none("a sweep that arrived", c.counts("usdt.eth", c.asked("usdt.eth"), more(books, 500_000_000)))
			}
			c.pay(b)
		}
		c.tick(1000)
	}
	if got := c.s.Books("usdt.eth").String(); got != more(books, 500_000_000) {
		t.Fatalf("books %s", got)
	}
	none("swept", c.counts("usdt.eth", c.asked("usdt.eth"), more(books, 500_000_000)))
	gas, _ := c.s.Vault(Ethereum, address.RoleGas)
	v := c.s.Senders.at(gas.Address)
	v.Booked = false
	c.s.Senders.put(gas.Address, v)
	none("a genesis float", c.counts("eth", c.asked("eth"), more(c.s.Books("eth").String(), 5_000)))
	if code := c.say(0, KindBalance, BalanceFact{Asset: "eth", Asked: 1, Block: "b", Amount: n("1"), Waiting: n("2")}); code != Malformed {
		t.Errorf("more waits than there is: %s", code)
	}
}

// A coin that a vote let in and that lies above a balance's block is in no book of that
// block: members that answer late, as after an outage, do not halt the asset. Seen
// failing without the move ("insolvent: … 700000 missing").
func TestVoteCoinAboveABalance(t *testing.T) {
	c, _ := tiers(t, 4)
	k := c.asked("btc")
	books := c.s.Books("btc").String()
	c.mine(Bitcoin, 12)
	for _, kind := range []ProposalKind{ProposeBTCFloat, ProposeBook} {
		f := c.vaultCoin(address.RolePool, int(kind), "700000")
		if d := c.agreed(kind, OutflowAct{Coin: f.ID, Amount: f.Amount}); d.How != DecidedDone {
			t.Fatalf("%+v", d)
		}
		row := c.s.Solvency.at("btc")
		row.Open = &k // the votes took longer than a minute
		c.s.Solvency.put("btc", row)
		c.all(KindInflow, f)
		if row := c.counts("btc", k, books); row.Halt != "" || row.Newest.Books.String() != books {
			t.Errorf("%+v", row)
		}
	}
}
