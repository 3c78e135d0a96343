package payouts_test

import (
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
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
	for _, version := range []uint64{3, 4} { // under which the theft is attested
		c, _, w := Lent(t, Soon, UnderRules(version))
		c.WithdrawBTC(w, "40000000")
		c.Tick(1_000)
		b := c.Payment()
		c.ReverseAnchor(b)
		c.All(KindForeign, ForeignFact{Chain: Bitcoin, Resource: b.Anchor, TxID: "theft", Height: At(&c.State.Tips, Bitcoin).Height, Block: "other"})
		c.State.Version = 4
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
	c.State.Version = 4
	holdVotes(c, b, "anything", "paid resume")
	c.All(KindConflict, c.ConflictFact(b, "conflict"))
	holdVotes(c, b, "conflict", "refund requeue")
}
