package ledger

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// secondVote completes a debit that has had its first quorum.
func (c *cluster) secondVote(p Proposal) {
	c.t.Helper()
	c.tick(6_000)
	c.carried(p)
	c.tick(6_000)
	if d := c.lastDecided(); d.How != DecidedDone || d.Proposal.Kind != ProposeDebit {
		c.t.Fatalf("%+v", d)
	}
}

// The lost history paid out a suspended balance. Its owner claims it again while the debit waits.
func TestClaimCannotOutrunItsDebit(t *testing.T) {
	c := seated(t, underRules(NewestRules), soon, func(g *Genesis) { g.Pools[0].SupplyCap = n("100100000") })
	c.deposit(c.open(btcWallet(2)), "btc", PurposeSupply, "100000000")
	w := btcWallet(3)
	id := c.open(w)
	c.deposit(id, "btc", PurposeSupply, "20000")
	c.deposit(id, "btc", PurposeSupply, "30000000")
	c.refresh()
	c.quenched()
	c.refreshed()
	c.endRecovery()
	c.cluster.wait(86_400)
	c.refresh()
	p := act(ProposeDebit, OutflowAct{Account: id, Asset: "btc", Amount: n("30000000"), TxID: "lost"})
	c.carried(p)
	claim, payout := c.payout(address.ActionClaim, "btc", "0", payeeBTC(3), "10000"), c.s.NextOutflow
	claim.Amount = address.Amount{}
	c.accepts(w, claim)
	c.tick(1_000)
	c.secondVote(p)
	if c.state(payout) != Refunded || c.holdsBTC(id) != n("20000") || c.s.Accounts.at(id).Indebted() {
		t.Errorf("the claim is %s, and the account has %+v", c.state(payout), c.s.Accounts.at(id).Positions)
	}
}

// One member, against the votes of all others, keeps a payout from being paid, canceled or expired.
func TestOneMemberCannotHoldUpAPayout(t *testing.T) {
	c := withLostWithdrawal(t)
	var last Proposal
	renew := func(day int) {
		p := act(ProposeLeaveHold, OutflowAct{Outflow: c.payout.ID, Outcome: VotePaid, TxID: fmt.Sprint("none", day)})
		c.propose(3, p)
		for i := range 3 {
			c.say(i, KindVote, Vote{Hash: p.Hash()})
		}
		if day > 0 {
			c.say(3, KindVote, Vote{Hash: last.Hash()})
		}
		last = p
	}
	renew(0)
	c.endRecovery()
	for day := 1; day <= 20; day++ {
		c.later(86_400_000)
		renew(day)
	}
	c.refresh()
	code := c.ask(c.user, address.Command{Action: address.ActionCancelOutflow, Outflow: c.payout.ID})
	if c.state(c.payout.ID) == Queued {
		t.Errorf("after 20 days without a halt (%q), the payout is still queued, and its cancellation gets %s", c.s.OutflowsHalt, code)
	}
}

// The lost history lent 30,000 USDT. The borrower locks the collateral as a bond while the debit waits.
func TestBondCannotHideCollateralFromADebit(t *testing.T) {
	c := seated(t, soon)
	c.lenderOf(1, 100_000)
	insurer, w := c.lenderOf(8, 40_000), btcWallet(2)
	c.s.Params.Insurance = []AccountID{accountOf(c.cluster, insurer)}
	id := c.open(w)
	c.deposit(id, "btc", PurposeSupply, "100000000")
	c.refresh()
	c.quenched()
	c.refreshed()
	c.endRecovery()
	c.cluster.wait(86_400)
	c.refresh()
	p := act(ProposeDebit, OutflowAct{Account: id, Asset: "usdt.eth", Amount: n("30000000000"), TxID: "lost"})
	c.carried(p)
	code := c.ask(w, c.lock(0, "btc", lendingOf(c.s).SuppliedIn(id, "btc").String()))
	c.secondVote(p)
	c.refresh()
	bond := c.s.BondID(c.s.Epoch().Members[0].ID, "btc")
	if c.bookedUSDT() > 0 {
		t.Errorf("the lock got %s; %d USDT are booked, and the insurer has %d of 40000; the borrower owes %d and owns a bond of %s sat that owes %s",
			code, c.bookedUSDT(), c.usdtOf(insurer), c.usdtOwed(w), lendingOf(c.s).SuppliedIn(bond, "btc"), lendingOf(c.s).OwedIn(bond, "usdt.eth"))
	}
}

// The members collect the first votes for a debit and then lift the halt.
func TestBondsDoNotPayForAPayoutThatIsDebited(t *testing.T) {
	c := lostWithdrawal{seats: seated(t, soon), user: btcWallet(2)}
	id, operator := c.open(c.user), btcWallet(8)
	c.coin = c.deposit(id, "btc", PurposeSupply, "90000000").ID
	c.deposit(c.open(operator), "btc", PurposeSupply, "50000000")
	c.refresh()
	c.accepts(operator, c.lock(0, "btc", "50000000"))
	c.quenched()
	c.refreshed()
	c.lostTransaction()
	p := act(ProposeDebit, OutflowAct{Account: id, Asset: "btc", Amount: fixed.New(10_000_000), TxID: "lost"})
	c.carried(p)
	c.unhalt()
	c.endRecovery()
	c.secondVote(p)
	bond := lendingOf(c.s).SuppliedIn(c.s.BondID(c.s.Epoch().Members[0].ID, "btc"), "btc")
	if bond.Less(n("49900000")) {
		t.Errorf("nothing is lost, but the bond has %s of 50000000 sat, and the treasury %s", bond, c.s.Pools.at("btc").TreasuryBalance())
	}
}

// The change came back and the payout was recorded, so the pool has lost nothing.
func TestStatementCountsALossNetOfChange(t *testing.T) {
	c := withLostWithdrawal(t)
	c.lostTransaction()
	c.agreed(ProposeLeaveHold, recordPaid(c.payout))
	c.unhalt()
	c.endRecovery()
	c.tick(1_000)
	if lost := c.s.Pools.at("btc").Treasury.Losses; !lost.IsZero() {
		t.Errorf("the treasury's statement has losses of %s sat: %+v", lost, c.s.Treasury("btc"))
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
				for account, a := range w.s.Accounts.All() {
					if !a.Position(asset).Supply.IsZero() {
						id = account
					}
				}
				debit := func() { w.debited(OutflowAct{Account: id, Asset: asset, Amount: n(units), TxID: "lost"}) }
				w.beginRecovery()
				w.steal(hot, asset, n(units))
				w.attestThefts()
				for _, id := range w.s.OnHold.keys() {
					w.agreed(ProposeLeaveHold, OutflowAct{Batch: id, Outcome: VoteRequeue, TxID: "lost", Fee: fixed.New(1_000_000 * gweiCore)})
				}
				if first {
					debit()
				}
				w.rekey()
				w.steps(30)
				if !first {
					debit()
				}
				w.steps(4)
				if halt := w.s.Solvency.at(asset).Halt; halt != "" {
					w.carried(Proposal{Kind: ProposeLift, Text: "debited", Flag: FlagHalt, Pool: asset, Halt: halt})
					w.tick(6_000)
				}
				w.endRecovery(hot, 0)
				w.steps(60)
				if !w.moved() {
					t.Fatalf("the retired vault holds %s, and its record %+v; halt %q", w.holds(hot, asset), w.s.Senders.at(hot), w.s.HaltOf(asset))
				}
				if first || asset != "eth" {
					w.wantExactBooks()
				} else if row := w.s.Solvency.at(asset); row.Unattributed != n(units) || row.Halt != "" {
					// The recount charged the float before the debit. Members can vote the ether back into it.
					t.Errorf("solvency: %+v", row)
				}
			})
		}
	}
}
