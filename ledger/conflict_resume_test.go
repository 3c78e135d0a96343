package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

// Under version 3, a quorum attests that the held batch's own transaction is final.
func TestRequeueCannotNameTheTransactionThatPaid(t *testing.T) {
	c, _, w := lent(t, soon, underRules(3))
	c.withdrawBTC(w, "40000000")
	c.tick(1_000)
	b := c.payment()
	c.reverseAnchor(b)
	txid := b.Newest().Bitcoin.TxID()
	c.all(KindForeign, ForeignFact{Chain: Bitcoin, Resource: b.Anchor, TxID: txid, Height: c.s.Tips.at(Bitcoin).Height, Block: "other"})
	c.s.Version = 4
	if c.s.possible(act(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRequeue, TxID: txid})) == OK {
		t.Error("a vote can requeue the payout, and name its own final transaction as the reason")
	}
}

// A deposit anchors another user's payout and leaves the chain. As the runbook says, the members vote
// resume. The depositor withdraws the deposit from other coins, and only then spends its input again.
func TestReversedAnchorCannotBeWithdrawn(t *testing.T) {
	c := running(t, soon)
	ws := map[AccountID]wallet{}
	for i := range 4 {
		w := btcWallet(10 + i)
		id := c.open(w)
		ws[id] = w
		c.deposit(id, "btc", PurposeSupply, decimal(uint64(50_000_000+i*10_000_000)))
	}
	c.refresh()
	c.withdrawBTC(btcWallet(13), "40000000")
	c.tick(1_000)
	b := c.payment()
	in := c.s.Inflows.at(b.Anchor)
	if in.Account == accountOf(c, btcWallet(13)) {
		t.Fatal("the payout is anchored by its own account's deposit")
	}
	c.reverseAnchor(b)
	c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteResume})
	c.unhalt()
	c.refresh()
	c.accepts(ws[in.Account], c.payout(address.ActionWithdraw, "btc", in.Amount.String(), payeeBTC(2), "10000"))
	c.tick(1_000)
	for _, other := range c.payments() {
		if other.ID != b.ID {
			c.pay(other)
		}
	}
	c.all(KindConflict, c.conflictFact(b, "conflict"))
	c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "conflict"})
	c.mine(Bitcoin, 80)
	c.refresh()
	if p := c.s.Pools.at("btc"); !p.Treasury.Losses.IsZero() {
		t.Errorf("a deposit of %s sat was withdrawn after a quorum attested its reversal: %s sat are booked, and the index is %s", in.Amount, p.Treasury.Losses, p.SupplyIndex)
	}
}

// The search for a conflict needs the height of the deposit's block.
func TestSecondHoldKeepsTheAnchorsHeight(t *testing.T) {
	c, _, _, b := planned(t)
	c.reverseAnchor(b)
	want := c.s.ReversedAnchors()[0]
	c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteResume})
	c.unhalt()
	c.mine(Bitcoin, 3)
	c.all(KindSpent, c.spentFact(c.s.Batches.at(b.ID)))
	c.all(KindDeepFork, DeepForkFact{Chain: Bitcoin})
	c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteResume})
	if got := c.s.ReversedAnchors(); len(got) != 1 || got[0] != want {
		t.Errorf("members search from %+v, want %+v", got, want)
	}
}
