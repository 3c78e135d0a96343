package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// A Bitcoin payout is on hold because its chain forked, and the new branch spends its anchor in a
// transaction that was never planned. Before rules version 3, no vote could end that hold.
func TestForkHoldEndsAfterUnplannedSpend(t *testing.T) {
	c, _, user := lent(t, soon)
	c.accepts(user, c.payout(address.ActionWithdraw, custody.BtcAsset, "1000000", payeeBTC(1), "10000"))
	c.tick(1_000)
	b := c.payment()
	c.all(KindSpent, c.spentFact(b))
	c.some(3, KindDeepFork, DeepForkFact{Chain: Bitcoin})
	c.some(3, KindForeign, ForeignFact{Chain: Bitcoin, Resource: b.Anchor, TxID: "unplanned", Height: c.s.Tips.at(Bitcoin).Height, Block: "other"})

	refund := OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "unplanned"}
	if code := payoutsOf(c.s).OutflowPossible(ProposeLeaveHold, refund); code != OK {
		t.Fatalf("a vote to refund the payout is rejected with %s", code)
	}
	c.voted(Proposal{Kind: ProposeLeaveHold, Text: "its anchor is gone", Act: &refund})
	if o := c.s.Outflows.at(b.Outflows[0]); o.State != Refunded {
		t.Errorf("the payout is %s, want %s", o.State, Refunded)
	}
}

// A vote refunds a payout on the Internet Computer whose number was used by an unplanned
// transaction. Before rules version 3 the payout kept its slot at the vault for ever, and sixteen
// such payouts stopped the chain.
func TestLeavingHoldFreesNumberedSlot(t *testing.T) {
	x := onFourChains(t)
	user := ethWallet(5)
	x.supplied(user, "icp", "1000000000", icpFee)
	x.withdraws(user, "icp", "100000000", payeeICP, "50000")
	b := x.payment()
	x.some(3, KindSpent, SpentFact{Batch: b.ID, Foreign: true, Height: x.block, Block: "other"})
	x.voted(Proposal{Kind: ProposeLeaveHold, Text: "its number is used", Act: &OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "unplanned"}})

	hot, _ := x.s.Vault(ICP, address.RoleHot)
	if o, open := x.s.Outflows.at(b.Outflows[0]), x.s.Senders.at(hot.Address).Open; o.State != Refunded || open != 0 {
		t.Errorf("the payout is %s and the vault has %d open transactions, want %s and 0", o.State, open, Refunded)
	}
}

// The gas for a sweep is mined and then held for a fork, and a vote says that it was paid. Before
// rules version 3 the gas was booked twice, and the state failed its checks once the sweep was final.
func TestHeldGasIsBookedOnce(t *testing.T) {
	c := running(t, soon)
	f := c.inflowTo(c.open(ethWallet(1)), "usdt.eth", PurposeSupply, "1000000000")
	c.all(KindInflow, f)
	c.tick(1_000)
	b := c.payment()
	gas := c.s.Outflows.at(b.Outflows[0])
	if gas.Kind != OutflowGas {
		t.Fatalf("the first payment is a %s, want gas", gas.Kind)
	}
	c.all(KindSpent, c.spentFact(b))
	c.some(3, KindDeepFork, DeepForkFact{Chain: Ethereum})
	c.voted(Proposal{Kind: ProposeLeaveHold, Text: "it arrived", Act: &OutflowAct{Batch: b.ID, Outcome: VotePaid, TxID: "gas"}})

	if o, float := c.s.Outflows.at(gas.ID), c.s.Senders.at(f.Address).Float; o.State != Paid || float != gas.Net {
		t.Errorf("the gas is %s and %s wei are booked, want %s and %s", o.State, float, Paid, gas.Net)
	}
}
