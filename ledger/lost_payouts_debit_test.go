package ledger_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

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
