package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// lostWithdrawal is a cluster in a disaster recovery, with a queued withdrawal of 0.1 BTC that the lost
// history may have paid from a coin of 0.9 BTC.
type lostWithdrawal struct {
	*seats
	user   wallet
	payout Outflow
	coin   string
}

func withLostWithdrawal(t *testing.T, change ...func(*Genesis)) lostWithdrawal {
	c := lostWithdrawal{seats: seated(t, append(change, soon)...), user: btcWallet(2)}
	id := c.open(c.user)
	c.coin = c.deposit(id, "btc", PurposeSupply, "90000000").ID
	c.deposit(id, "btc", PurposeSupply, "50000000")
	c.refresh()
	c.payout = c.withdrawBTC(c.user, "10000000")
	c.quenched()
	c.refreshed()
	return c
}

// lostTransaction attests the spend of the coin, and its change after a payout of 0.1 BTC.
func (c lostWithdrawal) lostTransaction() {
	c.all(KindForeign, ForeignFact{Chain: Bitcoin, Resource: c.coin, TxID: "lost", Height: c.s.Tips.at(Bitcoin).Height, Block: "b"})
	c.some(3, KindInflow, c.vaultCoin(address.RoleMinter, 1, "80000000"))
	for _, id := range c.s.OnHold.keys() {
		c.agreed(ProposeLeaveHold, OutflowAct{Batch: id, Outcome: VoteRequeue, TxID: "lost"})
	}
}

// lostByPool is the pool's deficit less what its treasury holds.
func (c lostWithdrawal) lostByPool() int64 {
	p := c.s.Pools.at("btc")
	deficit, _ := p.Deficit.Uint64()
	treasury, _ := p.TreasuryShares.Uint64()
	return int64(deficit) - int64(treasury)
}

func recordPaid(o Outflow) OutflowAct {
	return OutflowAct{Outflow: o.ID, Outcome: VotePaid, TxID: "lost"}
}

// debited carries a debit through both of its votes.
func (c *cluster) debited(a OutflowAct) {
	c.t.Helper()
	p := act(ProposeDebit, a)
	c.carried(p)
	c.tick(6_000)
	for i := range 3 {
		c.yes(i, p)
	}
	c.tick(6_000)
	if d := c.lastDecided(); d.How != DecidedDone || d.Proposal.Kind != ProposeDebit {
		c.t.Fatalf("%+v", d)
	}
	c.backed()
}

func TestQueuedPayoutOfALostHistoryIsPaidOnce(t *testing.T) {
	for _, voteFirst := range []bool{false, true} {
		c := withLostWithdrawal(t)
		if !voteFirst {
			c.lostTransaction()
		}
		c.agreed(ProposeLeaveHold, recordPaid(c.payout))
		if voteFirst {
			c.lostTransaction()
		}
		c.restart()
		if o := c.s.Outflows.at(c.payout.ID); o.State != Paid || o.TxID != "lost" || c.lostByPool() != 0 || c.s.Books("btc").String() != "130000000" {
			t.Errorf("vote first: %v: the payout is %s, the pool lost %d, and its books have %s", voteFirst, o.State, c.lostByPool(), c.s.Books("btc"))
		}
		if code := c.propose(0, act(ProposeLeaveHold, recordPaid(c.payout))); code != BadParam {
			t.Errorf("a second vote: %s", code)
		}
		c.unhalt()
		if paid := c.settled(); len(paid) != 0 {
			t.Errorf("paid again: %+v", paid)
		}
	}
}

// A vote of f+1 members that is still open when the recovery ends keeps its payout from being planned, canceled or
// expired. The payout continues when one of them withdraws.
func TestPayoutWaitsForTheVoteOnIt(t *testing.T) {
	c := withLostWithdrawal(t, func(g *Genesis) { g.Params.QueueSeconds = 3_600 })
	p := act(ProposeLeaveHold, recordPaid(c.payout))
	c.propose(0, p)
	c.yes(1, p)
	c.endRecovery()
	c.cluster.wait(7_200)
	cancel := address.Command{Action: address.ActionCancelOutflow, Outflow: c.payout.ID}
	if code := c.ask(c.user, cancel); code != Halted || c.s.Outflows.at(c.payout.ID).State != Queued || c.s.OutflowsHalt != "" {
		t.Fatalf("the cancellation got %s, the payout is %s, and the halt is %q", code, c.s.Outflows.at(c.payout.ID).State, c.s.OutflowsHalt)
	}
	c.say(0, KindVote, Vote{Hash: p.Hash()})
	if c.tick(1_000); c.s.Outflows.at(c.payout.ID).State == Queued {
		t.Error("the payout still waits")
	}
}

// endRecovery confirms the cluster's transfers to itself until the recovery is over.
func (c *seats) endRecovery() {
	c.t.Helper()
	for round := 0; c.s.quenching(); round++ {
		if round == 60 {
			c.t.Fatalf("the recovery does not end: %+v, halt %q", c.s.Quenched, c.s.OutflowsHalt)
		}
		for _, b := range c.payments() {
			how := OutcomePaid
			if b.Newest().Cancels() {
				how = OutcomeSelf
			}
			final := c.finalFact(b, how)
			c.mine(b.Chain, 12)
			c.all(KindFinal, final)
		}
		c.mine(Bitcoin, 1)
		c.all(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: gweiCore, Tip: gweiCore}})
		c.refresh()
	}
}

// On the chains whose assets stay halted after the recovery, a queued payout waits for that halt to
// be lifted. Recording it removes its amount from the books.
func TestLostPayoutOnANumberedChain(t *testing.T) {
	x := onFourChains(t, soon, func(g *Genesis) { g.Params.QueueSeconds = 3_600 })
	c := &seats{x.cluster, seated(t).known}
	user := ethWallet(5)
	x.supplied(user, "icp", "1000000000", icpFee)
	withdraw := x.payout(address.ActionWithdraw, "icp", "100000000", payeeETH, "50000")
	withdraw.To = must(address.SplitCAIP10(c.s.Grammar().Pools["icp"].Chain + ":" + payeeICP))
	c.accepts(user, withdraw)
	o := c.s.Outflows.at(c.s.NextOutflow - 1)
	c.quenched()
	c.refreshed()
	c.endRecovery()
	c.cluster.wait(7_200)
	if code := c.ask(user, address.Command{Action: address.ActionCancelOutflow, Outflow: o.ID}); code != Halted || c.s.Outflows.at(o.ID).State != Queued {
		t.Fatalf("the cancellation got %s, and the payout is %s", code, c.s.Outflows.at(o.ID).State)
	}
	books := c.s.Books("icp").String()
	c.agreed(ProposeLeaveHold, recordPaid(o))
	if got := c.s.Books("icp").String(); c.s.Outflows.at(o.ID).State != Paid || got != less(books, 100_000_000) {
		t.Errorf("the payout is %s, and the books went from %s to %s", c.s.Outflows.at(o.ID).State, books, got)
	}
	debit := OutflowAct{Account: o.Account, Asset: "icp", Amount: o.Gross, TxID: "LOST"}
	if code := c.propose(0, act(ProposeDebit, debit)); code != BadParam {
		t.Errorf("a debit for the same transaction: %s", code)
	}
	debit.TxID = "another"
	c.debited(debit)
	if got := c.s.Books("icp").String(); got != less(books, 200_000_000) {
		t.Errorf("after a debit, the books went from %s to %s", books, got)
	}
}

func TestDebitForALostRequest(t *testing.T) {
	for _, voteFirst := range []bool{false, true} {
		c := withLostWithdrawal(t)
		id := c.payout.Account
		debit := OutflowAct{Account: id, Asset: "btc", Amount: fixed.New(10_000_000), TxID: "ab"}
		if !voteFirst {
			c.lostTransaction()
		}
		c.debited(debit)
		if voteFirst {
			c.lostTransaction()
		}
		c.restart()
		if supply := lendingOf(c.s).SuppliedIn(id, "btc").String(); supply != "120000000" || c.lostByPool() != 0 {
			t.Errorf("vote first: %v: the account has %s, and the pool lost %d", voteFirst, supply, c.lostByPool())
		}
		debit.TxID, debit.Amount = "0xAB", fixed.New(1)
		if code := c.propose(0, act(ProposeDebit, debit)); code != BadParam {
			t.Errorf("a second debit for the transaction: %s", code)
		}
		debit.TxID, debit.Amount = "cd", fixed.New(125_000_000)
		c.debited(debit)
		if at := c.s.Accounts.at(id).Position("btc"); !at.Supply.IsZero() || at.Debt.String() != "5000000" {
			t.Errorf("a debit beyond the supply left %+v", at)
		}
	}
}

// An account's payouts wait for a debit that more than f members support.
func TestPayoutsWaitForADebit(t *testing.T) {
	c := withLostWithdrawal(t)
	p := act(ProposeDebit, OutflowAct{Account: c.payout.Account, Asset: "btc", Amount: fixed.New(10_000_000), TxID: "lost"})
	c.propose(0, p)
	c.yes(1, p)
	c.endRecovery()
	if c.cluster.wait(60); c.s.Outflows.at(c.payout.ID).State != Queued {
		t.Fatalf("the payout is %s", c.s.Outflows.at(c.payout.ID).State)
	}
	c.say(1, KindVote, Vote{Hash: p.Hash()})
	if c.tick(1_000); c.s.Outflows.at(c.payout.ID).State != Planned {
		t.Error("a single member blocks the account")
	}
}

func TestLostPayoutsNeedADisasterRecovery(t *testing.T) {
	check := func(c *cluster, when string, o Outflow, wantRecord, wantDebit Code) {
		t.Helper()
		debit := act(ProposeDebit, OutflowAct{Account: o.Account, Asset: "btc", Amount: o.Gross, TxID: when})
		if record, debit := c.propose(0, act(ProposeLeaveHold, recordPaid(o))), c.propose(1, debit); record != wantRecord || debit != wantDebit {
			t.Errorf("%s: the votes got %s and %s, want %s and %s", when, record, debit, wantRecord, wantDebit)
		}
	}
	plain, _, w := lent(t)
	check(plain, "without a recovery", plain.withdrawBTC(w, "1000000"), BadParam, BadParam)

	old := withLostWithdrawal(t, underRules(3))
	check(old.cluster, "under version 3", old.payout, Malformed, Malformed)
	if old.s.LostHistory != nil {
		t.Error("version 3 has a new field in its state")
	}
	old.s.Version = 4
	old.tick(1_000)
	check(old.cluster, "after an upgrade", old.payout, OK, OK)

	c := withLostWithdrawal(t)
	c.settled()
	c.cluster.wait(86_400)
	check(c.cluster, "for a later payout", c.withdrawBTC(c.user, "1000000"), BadParam, OK)
	c.cluster.wait(lostPayoutDays * 86_400)
	c.tick(1_000)
	check(c.cluster, "a month later", c.payout, BadParam, BadParam)
}
