package ledger

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// reverseAnchor has a reorganization remove the deposit that anchors a batch.
func (c *cluster) reverseAnchor(b Batch) {
	c.t.Helper()
	in := c.s.Inflows.at(b.Anchor)
	c.undo(InflowFact{ID: in.ID, Block: c.s.Recent.at(custody.RecentKey(in.Chain, in.Height, in.ID))})
	if held := c.s.Batches.at(b.ID).Held; held != HeldUndone {
		c.t.Fatalf("the batch has the hold cause %d, want %d", held, HeldUndone)
	}
}

func (c *cluster) conflictFact(b Batch, txid string) ConflictFact {
	return ConflictFact{Batch: b.ID, TxID: txid, Height: c.s.Tips.at(Bitcoin).Height, Block: "other"}
}

// holdVotes checks which outcomes a vote that names a transaction can give a batch.
func (c *cluster) holdVotes(b Batch, txid, want string) {
	c.t.Helper()
	var got []string
	for _, a := range []OutflowAct{
		{Outcome: VotePaid, TxID: txid, Height: c.s.Tips.at(Bitcoin).Height}, {Outcome: VoteRefund, TxID: txid},
		{Outcome: VoteRequeue, TxID: txid}, {Outcome: VoteResume},
	} {
		for _, a.Outflow = range []uint64{0, b.Outflows[0]} {
			if a.Batch = b.ID; c.s.possible(act(ProposeLeaveHold, a)) == OK {
				got = append(got, a.Outcome)
				break
			}
		}
	}
	if strings.Join(got, " ") != want {
		c.t.Errorf("the possible outcomes with the transaction %q are %q, want %q", txid, got, want)
	}
}

// A reversed deposit and its payout can both confirm again, so the payout is neither refunded nor
// requeued before a quorum has attested a conflict.
func TestRequeueNeedsAnAttestedConflict(t *testing.T) {
	c, _, o, b := planned(t)
	c.all(KindConflict, c.conflictFact(b, "early"))
	c.reverseAnchor(b)
	if got := c.s.ReversedAnchors(); len(got) != 1 || got[0].Outpoint != b.Anchor || got[0].Block == "" {
		t.Fatalf("members look for conflicts with %+v", got)
	}
	c.holdVotes(b, "early", "paid resume")
	c.some(2, KindConflict, c.conflictFact(b, "conflict"))
	c.holdVotes(b, "conflict", "paid resume")

	c.all(KindConflict, c.conflictFact(b, "conflict"))
	c.restart()
	c.holdVotes(b, "conflict", "refund requeue")
	c.holdVotes(b, "anything", "")
	if why := c.s.WhyNot(act(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteResume})); !strings.Contains(why, "transaction conflict ") {
		t.Errorf("the explanation %q does not name the conflict", why)
	}
	c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRequeue, TxID: "conflict"})
	if got := c.s.Outflows.at(o.ID).State; got != Queued || c.s.ReversedAnchors() != nil {
		t.Errorf("the payout is %s, and members still look at %+v", got, c.s.ReversedAnchors())
	}
}

// A batch that was resumed can never confirm after a double spend of its anchor, nor can a
// cancellation. The conflict returns it to HOLD, where a vote ends it.
func TestConflictAfterResume(t *testing.T) {
	c, _, o, b := planned(t)
	c.reverseAnchor(b)
	c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteResume})
	c.unhalt()
	c.all(KindConflict, c.conflictFact(b, "conflict"))
	c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "conflict"})
	if got := c.s.Outflows.at(o.ID).State; got != Refunded || c.s.Inflows.at(b.Anchor).State != InflowUndone {
		t.Errorf("the payout is %s, and the deposit is in state %d", got, c.s.Inflows.at(b.Anchor).State)
	}
}

// Members report the transaction of a held batch as a foreign spend when it confirms. Before version 4
// that booked a loss, and left only the votes that pay the payout again.
func TestHeldBatchThatConfirmsIsNotPaidAgain(t *testing.T) {
	for name, hold := range map[string]func(*cluster, Batch){
		"reversed anchor": (*cluster).reverseAnchor,
		"deep fork": func(c *cluster, b Batch) {
			c.all(KindSpent, c.spentFact(b))
			c.all(KindDeepFork, DeepForkFact{Chain: Bitcoin})
		},
	} {
		for _, outcome := range []string{VotePaid, VoteResume} {
			t.Run(name+"/"+outcome, func(t *testing.T) {
				c, _, o, b := planned(t)
				hold(c, b)
				txid, height := b.Newest().Bitcoin.TxID(), c.s.Tips.at(Bitcoin).Height
				c.all(KindForeign, ForeignFact{Chain: Bitcoin, Resource: b.Anchor, TxID: txid, Height: height, Block: "other"})
				c.holdVotes(b, txid, "paid resume")
				c.holdVotes(b, "anything", "resume")
				if !c.s.KnowsSpend(b.Anchor, txid) || !c.s.Coins.has(b.Anchor) {
					t.Fatal("the batch's own transaction was booked as a loss")
				}
				if outcome == VotePaid {
					c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VotePaid, TxID: txid, Height: height})
				} else {
					c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteResume})
				}
				c.all(KindFinal, c.finalFact(b, OutcomePaid))
				if got := c.s.Outflows.at(o.ID).State; got != Paid || c.s.Pools.at("btc").PaidOut != o.Gross {
					t.Errorf("the payout is %s, and the pool has paid %s", got, c.s.Pools.at("btc").PaidOut)
				}
				c.backed()
			})
		}
	}
}

// A reversed deposit comes back, and somebody else spends it. No conflict will ever be attested.
func TestReversedAnchorThatIsStolenEndsItsHold(t *testing.T) {
	for _, version := range []uint64{3, 4} { // under which the theft is attested
		c, _, w := lent(t, soon, underRules(version))
		c.withdrawBTC(w, "40000000")
		c.tick(1_000)
		b := c.payment()
		c.reverseAnchor(b)
		c.all(KindForeign, ForeignFact{Chain: Bitcoin, Resource: b.Anchor, TxID: "theft", Height: c.s.Tips.at(Bitcoin).Height, Block: "other"})
		c.s.Version = 4
		if d := c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "theft"}); d.How != DecidedDone {
			t.Errorf("version %d: %+v", version, d)
		}
	}
}

// Version 3 knows no conflicts. A batch that it put on hold needs one after the upgrade.
func TestConflictsBeginWithVersion4(t *testing.T) {
	c, _, w := lent(t, soon, underRules(3))
	c.withdrawBTC(w, "40000000")
	c.tick(1_000)
	b := c.payment()
	c.reverseAnchor(b)
	if code := c.say(0, KindConflict, c.conflictFact(b, "conflict")); code != Malformed || c.s.ReversedAnchors() != nil || c.s.Batches.at(b.ID).Reversal != nil {
		t.Errorf("version 3 answers a conflict with %s, and has the batch %+v", code, c.s.Batches.at(b.ID))
	}
	c.holdVotes(b, "anything", "paid refund requeue resume")
	c.s.Version = 4
	c.holdVotes(b, "anything", "paid resume")
	c.all(KindConflict, c.conflictFact(b, "conflict"))
	c.holdVotes(b, "conflict", "refund requeue")
}
