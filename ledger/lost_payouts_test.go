package ledger_test

import (
	"fmt"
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

// On the chains whose assets stay halted after the recovery, a queued payout waits for that halt to be
// lifted. Recording it removes its amount from the ledger.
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
	old.State.Version = LatestRules()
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

// secondVote completes a debit that has had its first quorum.
func secondVote(c *Cluster, p Proposal) {
	c.T.Helper()
	c.Tick(6_000)
	c.Carried(p)
	c.Tick(6_000)
	if d := c.LastDecided(); d.How != DecidedDone || d.Proposal.Kind != ProposeDebit {
		c.T.Fatalf("%+v", d)
	}
}

// The lost history paid out a suspended balance. Its owner claims it again while the debit waits.
func TestClaimCannotOutrunItsDebit(t *testing.T) {
	c := seated(t, UnderRules(NewestRules), Soon, func(g *Genesis) { g.Pools[0].SupplyCap = Num("100100000") })
	c.Deposit(c.Open(BTCWallet(2)), "btc", PurposeSupply, "100000000")
	w := BTCWallet(3)
	id := c.Open(w)
	c.Deposit(id, "btc", PurposeSupply, "20000")
	c.Deposit(id, "btc", PurposeSupply, "30000000")
	c.Refresh()
	c.quenched()
	c.refreshed()
	c.endRecovery()
	waitForDelay(c.Cluster, 86_400)
	c.Refresh()
	p := ActProposal(ProposeDebit, OutflowAct{Account: id, Asset: "btc", Amount: Num("30000000"), TxID: "lost"})
	c.Carried(p)
	claim, payout := c.Payout(address.ActionClaim, "btc", "0", PayeeBTC(3), "10000"), c.State.NextOutflow
	claim.Amount = address.Amount{}
	c.Accepts(w, claim)
	c.Tick(1_000)
	secondVote(c.Cluster, p)
	if c.StateOf(payout) != Refunded || c.HoldsBTC(id) != Num("20000") || At(&c.State.Accounts, id).Indebted() {
		t.Errorf("the claim is %s, and the account has %+v", c.StateOf(payout), At(&c.State.Accounts, id).Positions)
	}
}

// One member, against the votes of all others, keeps a payout from being paid, canceled or expired.
func TestOneMemberCannotHoldUpAPayout(t *testing.T) {
	c := withLostWithdrawal(t)
	var last Proposal
	renew := func(day int) {
		p := ActProposal(ProposeLeaveHold, OutflowAct{Outflow: c.payout.ID, Outcome: VotePaid, TxID: fmt.Sprint("none", day)})
		c.Propose(3, p)
		for i := range 3 {
			c.Say(i, KindVote, Vote{Hash: p.Hash()})
		}
		if day > 0 {
			c.Say(3, KindVote, Vote{Hash: last.Hash()})
		}
		last = p
	}
	renew(0)
	c.endRecovery()
	for day := 1; day <= 20; day++ {
		c.Later(86_400_000)
		renew(day)
	}
	c.Refresh()
	code := c.Ask(c.user, address.Command{Action: address.ActionCancelOutflow, Outflow: c.payout.ID})
	if c.StateOf(c.payout.ID) == Queued {
		t.Errorf("after 20 days without a halt (%q), the payout is still queued, and its cancellation gets %s", c.State.OutflowsHalt, code)
	}
}

// The lost history lent 30,000 USDT. The borrower locks the collateral as a bond while the debit waits.
func TestBondCannotHideCollateralFromADebit(t *testing.T) {
	c := seated(t, Soon)
	lenderOf(c.Cluster, 1, 100_000)
	insurer, w := lenderOf(c.Cluster, 8, 40_000), BTCWallet(2)
	c.State.Params.Insurance = []AccountID{AccountOf(c.Cluster, insurer)}
	id := c.Open(w)
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	c.Refresh()
	c.quenched()
	c.refreshed()
	c.endRecovery()
	waitForDelay(c.Cluster, 86_400)
	c.Refresh()
	p := ActProposal(ProposeDebit, OutflowAct{Account: id, Asset: "usdt.eth", Amount: Num("30000000000"), TxID: "lost"})
	c.Carried(p)
	code := c.Ask(w, lockCommand(c.Cluster, 0, "btc", LendingOf(c.State).SuppliedIn(id, "btc").String()))
	secondVote(c.Cluster, p)
	c.Refresh()
	bond := c.State.BondID(c.State.Epoch().Members[0].ID, "btc")
	if bookedUSDT(c.Cluster) > 0 {
		t.Errorf("the lock got %s; %d USDT are booked, and the insurer has %d of 40000; the borrower owes %d and owns a bond of %s sat that owes %s",
			code, bookedUSDT(c.Cluster), usdtOf(c.Cluster, insurer), usdtOwed(c.Cluster, w), LendingOf(c.State).SuppliedIn(bond, "btc"), LendingOf(c.State).OwedIn(bond, "usdt.eth"))
	}
}

// The members collect the first votes for a debit and then lift the halt.
func TestBondsDoNotPayForAPayoutThatIsDebited(t *testing.T) {
	c := lostWithdrawal{seats: seated(t, Soon), user: BTCWallet(2)}
	id, operator := c.Open(c.user), BTCWallet(8)
	c.coin = c.Deposit(id, "btc", PurposeSupply, "90000000").ID
	c.Deposit(c.Open(operator), "btc", PurposeSupply, "50000000")
	c.Refresh()
	c.Accepts(operator, lockCommand(c.seats.Cluster, 0, "btc", "50000000"))
	c.quenched()
	c.refreshed()
	c.lostTransaction()
	p := ActProposal(ProposeDebit, OutflowAct{Account: id, Asset: "btc", Amount: fixed.New(10_000_000), TxID: "lost"})
	c.Carried(p)
	c.Unhalt()
	c.endRecovery()
	secondVote(c.seats.Cluster, p)
	bond := LendingOf(c.State).SuppliedIn(c.State.BondID(c.State.Epoch().Members[0].ID, "btc"), "btc")
	if bond.Less(Num("49900000")) {
		t.Errorf("nothing is lost, but the bond has %s of 50000000 sat, and the treasury %s", bond, At(&c.State.Pools, "btc").TreasuryBalance())
	}
}

// The change came back and the payout was recorded, so the pool has lost nothing.
func TestStatementCountsALossNetOfChange(t *testing.T) {
	c := withLostWithdrawal(t)
	c.lostTransaction()
	c.Agreed(ProposeLeaveHold, recordPaid(c.payout))
	c.Unhalt()
	c.endRecovery()
	c.Tick(1_000)
	if lost := At(&c.State.Pools, "btc").Treasury.Losses; !lost.IsZero() {
		t.Errorf("the treasury's statement has losses of %s sat: %+v", lost, c.State.Treasury("btc"))
	}
}

// The lost history made a payout on Ethereum, the keys are rotated, and the account is debited.
func TestDebitWithAKeyRotation(t *testing.T) {
	base := newEVMWorld(t)
	for asset, units := range map[string]string{evmToken: thousandUSDT, "eth": "100000000000000000"} {
		for _, first := range []bool{true, false} {
			t.Run(fmt.Sprint(asset, ", debit first: ", first), func(t *testing.T) {
				w := base.copy(t)
				hot := w.vault(address.RoleHot)
				var id AccountID
				for account, a := range w.State.Accounts.All() {
					if !a.Position(asset).Supply.IsZero() {
						id = account
					}
				}
				debit := func() { debited(w.Cluster, OutflowAct{Account: id, Asset: asset, Amount: Num(units), TxID: "lost"}) }
				w.beginRecovery()
				w.steal(hot, asset, Num(units))
				w.attestThefts()
				for _, id := range Keys(&w.State.OnHold) {
					w.Agreed(ProposeLeaveHold, OutflowAct{Batch: id, Outcome: VoteRequeue, TxID: "lost", Fee: fixed.New(1_000_000 * Gwei)})
				}
				if first {
					debit()
				}
				w.Rekey()
				w.steps(30)
				if !first {
					debit()
				}
				w.steps(4)
				if halt := At(&w.State.Solvency, asset).Halt; halt != "" {
					w.Carried(Proposal{Kind: ProposeLift, Text: "debited", Flag: FlagHalt, Pool: asset, Halt: halt})
					w.Tick(6_000)
				}
				w.endRecovery(hot, 0)
				w.steps(60)
				if !w.moved() {
					t.Fatalf("the retired vault holds %s, and its record %+v; halt %q", w.holds(hot, asset), CustodyOf(w.State).Senders.At(hot), w.State.HaltOf(asset))
				}
				if first || asset != "eth" {
					w.wantExactBooks()
				} else if row := At(&w.State.Solvency, asset); row.Unattributed != Num(units) || row.Halt != "" {
					// The recount charged the float before the debit. Members can vote the ether back into it.
					t.Errorf("solvency: %+v", row)
				}
			})
		}
	}
}
