package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// lostWithdrawal is a cluster in a disaster recovery, with a queued withdrawal of 0.1 BTC that the lost
// history may have paid from a coin of 0.9 BTC.
type lostWithdrawal struct {
	*seats
	user   Wallet
	payout Outflow
	coin   string
}

func withLostWithdrawal(t *testing.T, change ...func(*Genesis)) lostWithdrawal {
	c := lostWithdrawal{seats: seated(t, append(change, Soon)...), user: BTCWallet(2)}
	id := c.Open(c.user)
	c.coin = c.Deposit(id, "btc", PurposeSupply, "90000000").ID
	c.Deposit(id, "btc", PurposeSupply, "50000000")
	c.Refresh()
	c.payout = c.WithdrawBTC(c.user, "10000000")
	c.quenched()
	c.refreshed()
	return c
}

// lostTransaction attests the spend of the coin, and its change after a payout of 0.1 BTC.
func (c lostWithdrawal) lostTransaction() {
	c.All(KindForeign, ForeignFact{Chain: Bitcoin, Resource: c.coin, TxID: "lost", Height: At(&c.State.Tips, Bitcoin).Height, Block: "b"})
	c.Some(3, KindInflow, c.VaultCoin(address.RoleMinter, 1, "80000000"))
	for _, id := range Keys(&c.State.OnHold) {
		c.Agreed(ProposeLeaveHold, OutflowAct{Batch: id, Outcome: VoteRequeue, TxID: "lost"})
	}
}

// lostByPool is the pool's deficit less what its treasury holds.
func (c lostWithdrawal) lostByPool() int64 {
	p := At(&c.State.Pools, "btc")
	deficit, _ := p.Deficit.Uint64()
	treasury, _ := p.TreasuryShares.Uint64()
	return int64(deficit) - int64(treasury)
}

func recordPaid(o Outflow) OutflowAct {
	return OutflowAct{Outflow: o.ID, Outcome: VotePaid, TxID: "lost"}
}

// debited carries a debit through both of its votes.
func debited(c *Cluster, a OutflowAct) {
	c.T.Helper()
	p := ActProposal(ProposeDebit, a)
	c.Carried(p)
	c.Tick(6_000)
	for i := range 3 {
		c.Yes(i, p)
	}
	c.Tick(6_000)
	if d := c.LastDecided(); d.How != DecidedDone || d.Proposal.Kind != ProposeDebit {
		c.T.Fatalf("%+v", d)
	}
	c.Backed()
}

func TestQueuedPayoutOfALostHistoryIsPaidOnce(t *testing.T) {
	for _, voteFirst := range []bool{false, true} {
		c := withLostWithdrawal(t)
		if !voteFirst {
			c.lostTransaction()
		}
		c.Agreed(ProposeLeaveHold, recordPaid(c.payout))
		if voteFirst {
			c.lostTransaction()
		}
		c.Restart()
		if o := At(&c.State.Outflows, c.payout.ID); o.State != Paid || o.TxID != "lost" || c.lostByPool() != 0 || c.State.Books("btc").String() != "130000000" {
			t.Errorf("vote first: %v: the payout is %s, the pool lost %d, and its books have %s", voteFirst, o.State, c.lostByPool(), c.State.Books("btc"))
		}
		if code := c.Propose(0, ActProposal(ProposeLeaveHold, recordPaid(c.payout))); code != BadParam {
			t.Errorf("a second vote: %s", code)
		}
		c.Unhalt()
		if paid := c.settled(); len(paid) != 0 {
			t.Errorf("paid again: %+v", paid)
		}
	}
}

// A vote of f+1 members that is still open when the recovery ends keeps its payout from being planned, canceled or
// expired. The payout continues when one of them withdraws.
func TestPayoutWaitsForTheVoteOnIt(t *testing.T) {
	c := withLostWithdrawal(t, func(g *Genesis) { g.Params.QueueSeconds = 3_600 })
	p := ActProposal(ProposeLeaveHold, recordPaid(c.payout))
	c.Propose(0, p)
	c.Yes(1, p)
	c.endRecovery()
	waitForDelay(c.Cluster, 7_200)
	cancel := address.Command{Action: address.ActionCancelOutflow, Outflow: c.payout.ID}
	if code := c.Ask(c.user, cancel); code != Halted || At(&c.State.Outflows, c.payout.ID).State != Queued || c.State.OutflowsHalt != "" {
		t.Fatalf("the cancellation got %s, the payout is %s, and the halt is %q", code, At(&c.State.Outflows, c.payout.ID).State, c.State.OutflowsHalt)
	}
	c.Say(0, KindVote, Vote{Hash: p.Hash()})
	if c.Tick(1_000); At(&c.State.Outflows, c.payout.ID).State == Queued {
		t.Error("the payout still waits")
	}
}

// endRecovery confirms the cluster's transfers to itself until the recovery is over.
func (c *seats) endRecovery() {
	c.T.Helper()
	for round := 0; c.State.Quenching(); round++ {
		if round == 60 {
			c.T.Fatalf("the recovery does not end: %+v, halt %q", c.State.Quenched, c.State.OutflowsHalt)
		}
		for _, b := range c.Payments() {
			how := OutcomePaid
			if b.Newest().Cancels() {
				how = OutcomeSelf
			}
			final := c.FinalFact(b, how)
			c.Mine(b.Chain, 12)
			c.All(KindFinal, final)
		}
		c.Mine(Bitcoin, 1)
		c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
		c.Refresh()
	}
}

// On the chains whose assets stay halted after the recovery, a queued payout waits for that halt to
// be lifted. Recording it removes its amount from the books.
func TestLostPayoutOnANumberedChain(t *testing.T) {
	x := OnFourChains(t, Soon, func(g *Genesis) { g.Params.QueueSeconds = 3_600 })
	c := &seats{x.Cluster, seated(t).known}
	user := ETHWallet(5)
	x.Supplied(user, "icp", "1000000000", ICPFee)
	withdraw := x.Payout(address.ActionWithdraw, "icp", "100000000", PayeeETH, "50000")
	withdraw.To = Must(address.SplitCAIP10(c.State.Grammar().Pools["icp"].Chain + ":" + PayeeICP))
	c.Accepts(user, withdraw)
	o := At(&c.State.Outflows, c.State.NextOutflow-1)
	c.quenched()
	c.refreshed()
	c.endRecovery()
	waitForDelay(c.Cluster, 7_200)
	if code := c.Ask(user, address.Command{Action: address.ActionCancelOutflow, Outflow: o.ID}); code != Halted || At(&c.State.Outflows, o.ID).State != Queued {
		t.Fatalf("the cancellation got %s, and the payout is %s", code, At(&c.State.Outflows, o.ID).State)
	}
	books := c.State.Books("icp").String()
	c.Agreed(ProposeLeaveHold, recordPaid(o))
	if got := c.State.Books("icp").String(); At(&c.State.Outflows, o.ID).State != Paid || got != Less(books, 100_000_000) {
		t.Errorf("the payout is %s, and the books went from %s to %s", At(&c.State.Outflows, o.ID).State, books, got)
	}
	debit := OutflowAct{Account: o.Account, Asset: "icp", Amount: o.Gross, TxID: "LOST"}
	if code := c.Propose(0, ActProposal(ProposeDebit, debit)); code != BadParam {
		t.Errorf("a debit for the same transaction: %s", code)
	}
	debit.TxID = "another"
	debited(c.Cluster, debit)
	if got := c.State.Books("icp").String(); got != Less(books, 200_000_000) {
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
		debited(c.seats.Cluster, debit)
		if voteFirst {
			c.lostTransaction()
		}
		c.Restart()
		if supply := LendingOf(c.State).SuppliedIn(id, "btc").String(); supply != "120000000" || c.lostByPool() != 0 {
			t.Errorf("vote first: %v: the account has %s, and the pool lost %d", voteFirst, supply, c.lostByPool())
		}
		debit.TxID, debit.Amount = "0xAB", fixed.New(1)
		if code := c.Propose(0, ActProposal(ProposeDebit, debit)); code != BadParam {
			t.Errorf("a second debit for the transaction: %s", code)
		}
		debit.TxID, debit.Amount = "cd", fixed.New(125_000_000)
		debited(c.seats.Cluster, debit)
		if at := At(&c.State.Accounts, id).Position("btc"); !at.Supply.IsZero() || at.Debt.String() != "5000000" {
			t.Errorf("a debit beyond the supply left %+v", at)
		}
	}
}

// An account's payouts wait for a debit that more than f members support.
func TestPayoutsWaitForADebit(t *testing.T) {
	c := withLostWithdrawal(t)
	p := ActProposal(ProposeDebit, OutflowAct{Account: c.payout.Account, Asset: "btc", Amount: fixed.New(10_000_000), TxID: "lost"})
	c.Propose(0, p)
	c.Yes(1, p)
	c.endRecovery()
	if waitForDelay(c.Cluster, 60); At(&c.State.Outflows, c.payout.ID).State != Queued {
		t.Fatalf("the payout is %s", At(&c.State.Outflows, c.payout.ID).State)
	}
	c.Say(1, KindVote, Vote{Hash: p.Hash()})
	if c.Tick(1_000); At(&c.State.Outflows, c.payout.ID).State != Planned {
		t.Error("a single member blocks the account")
	}
}

func TestLostPayoutsNeedADisasterRecovery(t *testing.T) {
	check := func(c *Cluster, when string, o Outflow, wantRecord, wantDebit Code) {
		t.Helper()
		debit := ActProposal(ProposeDebit, OutflowAct{Account: o.Account, Asset: "btc", Amount: o.Gross, TxID: when})
		if record, debit := c.Propose(0, ActProposal(ProposeLeaveHold, recordPaid(o))), c.Propose(1, debit); record != wantRecord || debit != wantDebit {
			t.Errorf("%s: the votes got %s and %s, want %s and %s", when, record, debit, wantRecord, wantDebit)
		}
	}
	plain, _, w := Lent(t)
	check(plain, "without a recovery", plain.WithdrawBTC(w, "1000000"), BadParam, BadParam)

	old := withLostWithdrawal(t, UnderRules(3))
	check(old.Cluster, "under version 3", old.payout, Malformed, Malformed)
	if old.State.LostHistory != nil {
		t.Error("version 3 has a new field in its state")
	}
	old.State.Version = 4
	old.Tick(1_000)
	check(old.Cluster, "after an upgrade", old.payout, OK, OK)

	c := withLostWithdrawal(t)
	c.settled()
	waitForDelay(c.Cluster, 86_400)
	check(c.Cluster, "for a later payout", c.WithdrawBTC(c.user, "1000000"), BadParam, OK)
	waitForDelay(c.Cluster, LostPayoutDays*86_400)
	c.Tick(1_000)
	check(c.Cluster, "a month later", c.payout, BadParam, BadParam)
}
