package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A Bitcoin payout is on hold because its chain forked, and the new branch spends its anchor in a
// transaction that was never planned. Before rules version 3, no vote could end that hold.
func TestForkHoldEndsAfterUnplannedSpend(t *testing.T) {
	c, _, user := Lent(t, Soon)
	c.Accepts(user, c.Payout(address.ActionWithdraw, custody.BtcAsset, "1000000", PayeeBTC(1), "10000"))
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
