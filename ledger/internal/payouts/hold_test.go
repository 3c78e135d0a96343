package payouts_test

import (
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// holdVotes checks which outcomes a vote that names a transaction can give a batch.
func holdVotes(c *Cluster, b Batch, txid, want string) {
	c.T.Helper()
	var got []string
	for _, a := range []OutflowAct{
		{Outcome: VotePaid, TxID: txid, Height: At(&c.State.Tips, Bitcoin).Height}, {Outcome: VoteRefund, TxID: txid},
		{Outcome: VoteRequeue, TxID: txid}, {Outcome: VoteResume},
	} {
		for _, a.Outflow = range []uint64{0, b.Outflows[0]} {
			if a.Batch = b.ID; CheckProposal(c.State, ActProposal(ProposeLeaveHold, a)) == OK {
				got = append(got, a.Outcome)
				break
			}
		}
	}
	if strings.Join(got, " ") != want {
		c.T.Errorf("the possible outcomes with the transaction %q are %q, want %q", txid, got, want)
	}
}

// A reversed deposit and its payout can both confirm again, so the payout is neither refunded nor
// requeued before a quorum has attested a conflict.
func TestRequeueNeedsAnAttestedConflict(t *testing.T) {
	c, _, o, b := PlannedWithdrawal(t)
	c.All(KindConflict, c.ConflictFact(b, "early"))
	c.ReverseAnchor(b)
	if got := c.State.ReversedAnchors(); len(got) != 1 || got[0].Outpoint != b.Anchor || got[0].Block == "" {
		t.Fatalf("members look for conflicts with %+v", got)
	}
	holdVotes(c, b, "early", "paid resume")
	c.Some(2, KindConflict, c.ConflictFact(b, "conflict"))
	holdVotes(c, b, "conflict", "paid resume")

	c.All(KindConflict, c.ConflictFact(b, "conflict"))
	c.Restart()
	holdVotes(c, b, "conflict", "refund requeue")
	holdVotes(c, b, "anything", "")
	if why := c.State.WhyNot(ActProposal(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteResume})); !strings.Contains(why, "transaction conflict ") {
		t.Errorf("the explanation %q does not name the conflict", why)
	}
	c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRequeue, TxID: "conflict"})
	if got := At(&c.State.Outflows, o.ID).State; got != Queued || c.State.ReversedAnchors() != nil {
		t.Errorf("the payout is %s, and members still look at %+v", got, c.State.ReversedAnchors())
	}
}

// A batch that was resumed can never confirm after a double spend of its anchor, nor can a
// cancellation. The conflict returns it to HOLD, where a vote ends it.
func TestConflictAfterResume(t *testing.T) {
	c, _, o, b := PlannedWithdrawal(t)
	c.ReverseAnchor(b)
	c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteResume})
	c.Unhalt()
	c.All(KindConflict, c.ConflictFact(b, "conflict"))
	c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "conflict"})
	if got := At(&c.State.Outflows, o.ID).State; got != Refunded || At(&c.State.Inflows, b.Anchor).State != InflowUndone {
		t.Errorf("the payout is %s, and the deposit is in state %d", got, At(&c.State.Inflows, b.Anchor).State)
	}
}

// Members report the transaction of a held batch as a foreign spend when it confirms. Before version 4
// that booked a loss, and left only the votes that pay the payout again.
func TestHeldBatchThatConfirmsIsNotPaidAgain(t *testing.T) {
	for name, hold := range map[string]func(*Cluster, Batch){
		"reversed anchor": (*Cluster).ReverseAnchor,
		"deep fork": func(c *Cluster, b Batch) {
			c.All(KindSpent, c.SpentFact(b))
			c.All(KindDeepFork, DeepForkFact{Chain: Bitcoin})
		},
	} {
		for _, outcome := range []string{VotePaid, VoteResume} {
			t.Run(name+"/"+outcome, func(t *testing.T) {
				c, _, o, b := PlannedWithdrawal(t)
				hold(c, b)
				txid, height := b.Newest().Bitcoin.TxID(), At(&c.State.Tips, Bitcoin).Height
				c.All(KindForeign, ForeignFact{Chain: Bitcoin, Resource: b.Anchor, TxID: txid, Height: height, Block: "other"})
				holdVotes(c, b, txid, "paid resume")
				holdVotes(c, b, "anything", "resume")
				if !c.State.KnowsSpend(b.Anchor, txid) || !Has(&c.State.Coins, b.Anchor) {
					t.Fatal("the batch's own transaction was booked as a loss")
				}
				if outcome == VotePaid {
					c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VotePaid, TxID: txid, Height: height})
				} else {
					c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteResume})
				}
				c.All(KindFinal, c.FinalFact(b, OutcomePaid))
				if got := At(&c.State.Outflows, o.ID).State; got != Paid || At(&c.State.Pools, "btc").PaidOut != o.Gross {
					t.Errorf("the payout is %s, and the pool has paid %s", got, At(&c.State.Pools, "btc").PaidOut)
				}
				c.Backed()
			})
		}
	}
}

// A reversed deposit comes back, and somebody else spends it. No conflict will ever be attested.
func TestReversedAnchorThatIsStolenEndsItsHold(t *testing.T) {
	for _, version := range []uint64{3, NewestRules} { // under which the theft is attested
		c, _, w := Lent(t, Soon, UnderRules(version))
		c.WithdrawBTC(w, "40000000")
		c.Tick(1_000)
		b := c.Payment()
		c.ReverseAnchor(b)
		c.All(KindForeign, ForeignFact{Chain: Bitcoin, Resource: b.Anchor, TxID: "theft", Height: At(&c.State.Tips, Bitcoin).Height, Block: "other"})
		c.State.Version = LatestRules()
		if d := c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "theft"}); d.How != DecidedDone {
			t.Errorf("version %d: %+v", version, d)
		}
	}
}

// Version 3 knows no conflicts. A batch that it put on hold needs one after the upgrade.
func TestConflictsBeginWithVersion4(t *testing.T) {
	c, _, w := Lent(t, Soon, UnderRules(3))
	c.WithdrawBTC(w, "40000000")
	c.Tick(1_000)
	b := c.Payment()
	c.ReverseAnchor(b)
	if code := c.Say(0, KindConflict, c.ConflictFact(b, "conflict")); code != Malformed || c.State.ReversedAnchors() != nil || At(&c.State.Batches, b.ID).Reversal != nil {
		t.Errorf("version 3 answers a conflict with %s, and has the batch %+v", code, At(&c.State.Batches, b.ID))
	}
	holdVotes(c, b, "anything", "paid refund requeue resume")
	c.State.Version = LatestRules()
	holdVotes(c, b, "anything", "paid resume")
	c.All(KindConflict, c.ConflictFact(b, "conflict"))
	holdVotes(c, b, "conflict", "refund requeue")
}

// Under version 3, a quorum attests that the held batch's own transaction is final.
func TestRequeueCannotNameTheTransactionThatPaid(t *testing.T) {
	c, _, w := Lent(t, Soon, UnderRules(3))
	c.WithdrawBTC(w, "40000000")
	c.Tick(1_000)
	b := c.Payment()
	c.ReverseAnchor(b)
	txid := b.Newest().Bitcoin.TxID()
	c.All(KindForeign, ForeignFact{Chain: Bitcoin, Resource: b.Anchor, TxID: txid, Height: At(&c.State.Tips, Bitcoin).Height, Block: "other"})
	c.State.Version = LatestRules()
	if CheckProposal(c.State, ActProposal(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRequeue, TxID: txid})) == OK {
		t.Error("a vote can requeue the payout, and name its own final transaction as the reason")
	}
}

// A deposit anchors another user's payout and leaves the chain. As the runbook says, the members vote
// resume. The depositor withdraws the deposit from other coins, and only then spends its input again.
func TestReversedAnchorCannotBeWithdrawn(t *testing.T) {
	c := Running(t, Soon)
	ws := map[AccountID]Wallet{}
	for i := range 4 {
		w := BTCWallet(10 + i)
		id := c.Open(w)
		ws[id] = w
		c.Deposit(id, "btc", PurposeSupply, Decimal(uint64(50_000_000+i*10_000_000)))
	}
	c.Refresh()
	c.WithdrawBTC(BTCWallet(13), "40000000")
	c.Tick(1_000)
	b := c.Payment()
	in := At(&c.State.Inflows, b.Anchor)
	if in.Account == AccountOf(c, BTCWallet(13)) {
		t.Fatal("the payout is anchored by its own account's deposit")
	}
	c.ReverseAnchor(b)
	c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteResume})
	c.Unhalt()
	c.Refresh()
	c.Accepts(ws[in.Account], c.Payout(address.ActionWithdraw, "btc", in.Amount.String(), PayeeBTC(2), "10000"))
	c.Tick(1_000)
	for _, other := range c.Payments() {
		if other.ID != b.ID {
			c.Pay(other)
		}
	}
	c.All(KindConflict, c.ConflictFact(b, "conflict"))
	c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "conflict"})
	c.Mine(Bitcoin, 80)
	c.Refresh()
	if p := At(&c.State.Pools, "btc"); !p.Treasury.Losses.IsZero() {
		t.Errorf("a deposit of %s sat was withdrawn after a quorum attested its reversal: %s sat are booked, and the index is %s", in.Amount, p.Treasury.Losses, p.SupplyIndex)
	}
}

// The search for a conflict needs the height of the deposit's block.
func TestSecondHoldKeepsTheAnchorsHeight(t *testing.T) {
	c, _, _, b := PlannedWithdrawal(t)
	c.ReverseAnchor(b)
	want := c.State.ReversedAnchors()[0]
	c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteResume})
	c.Unhalt()
	c.Mine(Bitcoin, 3)
	c.All(KindSpent, c.SpentFact(At(&c.State.Batches, b.ID)))
	c.All(KindDeepFork, DeepForkFact{Chain: Bitcoin})
	c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteResume})
	if got := c.State.ReversedAnchors(); len(got) != 1 || got[0] != want {
		t.Errorf("members search from %+v, want %+v", got, want)
	}
}

// A Bitcoin payout is on hold because its chain forked, and the new branch spends its anchor in a
// transaction that was never planned. Before rules version 3, no vote could end that hold.
func TestForkHoldEndsAfterUnplannedSpend(t *testing.T) {
	c, _, user := Lent(t, Soon)
	c.Accepts(user, c.Payout(address.ActionWithdraw, Bitcoin, "1000000", PayeeBTC(1), "10000"))
	c.Tick(1_000)
	b := c.Payment()
	c.All(KindSpent, c.SpentFact(b))
	c.Some(3, KindDeepFork, DeepForkFact{Chain: Bitcoin})
	c.Some(3, KindForeign, ForeignFact{Chain: Bitcoin, Resource: b.Anchor, TxID: "unplanned", Height: At(&c.State.Tips, Bitcoin).Height, Block: "other"})

	refund := OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "unplanned"}
	if code := PayoutsOf(c.State).OutflowPossible(ProposeLeaveHold, refund); code != OK {
		t.Fatalf("a vote to refund the payout is rejected with %s", code)
	}
	c.Voted(Proposal{Kind: ProposeLeaveHold, Text: "its anchor is gone", Act: &refund})
	if o := At(&c.State.Outflows, b.Outflows[0]); o.State != Refunded {
		t.Errorf("the payout is %s, want %s", o.State, Refunded)
	}
}

// A vote refunds a payout on the Internet Computer whose number was used by an unplanned
// transaction. Before rules version 3 the payout kept its slot at the vault for ever, and sixteen
// such payouts stopped the chain.
func TestLeavingHoldFreesNumberedSlot(t *testing.T) {
	x := OnFourChains(t)
	user := ETHWallet(5)
	x.Supplied(user, "icp", "1000000000", ICPFee)
	x.Withdraws(user, "icp", "100000000", PayeeICP, "50000")
	b := x.Payment()
	x.Some(3, KindSpent, SpentFact{Batch: b.ID, Foreign: true, Height: x.Block, Block: "other"})
	x.Voted(Proposal{Kind: ProposeLeaveHold, Text: "its number is used", Act: &OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "unplanned"}})

	hot, _ := x.State.Vault(ICP, address.RoleHot)
	if o, open := At(&x.State.Outflows, b.Outflows[0]), CustodyOf(x.State).Senders.At(hot.Address).Open; o.State != Refunded || open != 0 {
		t.Errorf("the payout is %s and the vault has %d open transactions, want %s and 0", o.State, open, Refunded)
	}
}

// The gas for a sweep is mined and then held for a fork, and a vote says that it was paid. Before
// rules version 3 the gas was booked twice, and the state failed its checks once the sweep was final.
func TestHeldGasIsBookedOnce(t *testing.T) {
	c := Running(t, Soon)
	f := c.InflowTo(c.Open(ETHWallet(1)), "usdt.eth", PurposeSupply, "1000000000")
	c.All(KindInflow, f)
	c.Tick(1_000)
	b := c.Payment()
	gas := At(&c.State.Outflows, b.Outflows[0])
	if gas.Kind != OutflowGas {
		t.Fatalf("the first payment is a %s, want gas", gas.Kind)
	}
	c.All(KindSpent, c.SpentFact(b))
	c.Some(3, KindDeepFork, DeepForkFact{Chain: Ethereum})
	c.Voted(Proposal{Kind: ProposeLeaveHold, Text: "it arrived", Act: &OutflowAct{Batch: b.ID, Outcome: VotePaid, TxID: "gas"}})

	if o, float := At(&c.State.Outflows, gas.ID), CustodyOf(c.State).Senders.At(f.Address).Float; o.State != Paid || float != gas.Net {
		t.Errorf("the gas is %s and %s wei are booked, want %s and %s", o.State, float, Paid, gas.Net)
	}
}
