package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Under version 3, a quorum attests that the held batch's own transaction is final.
func TestRequeueCannotNameTheTransactionThatPaid(t *testing.T) {
	c, _, w := Lent(t, Soon, UnderRules(3))
	c.WithdrawBTC(w, "40000000")
	c.Tick(1_000)
	b := c.Payment()
	c.ReverseAnchor(b)
	txid := b.Newest().Bitcoin.TxID()
	c.All(KindForeign, ForeignFact{Chain: Bitcoin, Resource: b.Anchor, TxID: txid, Height: At(&c.State.Tips, Bitcoin).Height, Block: "other"})
	c.State.Version = 4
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
