package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func claimsBTC(c *Cluster, w Wallet) uint64 {
	c.T.Helper()
	claim, id := c.Payout(address.ActionClaim, "btc", "0", PayeeBTC(3), "10000"), c.State.NextOutflow
	claim.Amount = address.Amount{}
	c.Accepts(w, claim)
	return id
}

// The lost history paid out a suspended balance. Its owner claims it again during the recovery, and the
// debit takes effect before the recovery ends, as the manual advises.
func TestClaimCannotOutrunADebitDuringTheRecovery(t *testing.T) {
	c := seated(t, UnderRules(NewestRules), Soon, func(g *Genesis) { g.Pools[0].SupplyCap = Num("100100000") })
	c.Deposit(c.Open(BTCWallet(2)), "btc", PurposeSupply, "100000000")
	w := BTCWallet(3)
	id := c.Open(w)
	c.Deposit(id, "btc", PurposeSupply, "20000")
	c.Deposit(id, "btc", PurposeSupply, "30000000")
	c.Deposit(id, "usdt.eth", PurposeSupply, "20000000")
	c.Refresh()
	c.quenched()
	c.refreshed()
	waitForDelay(c.Cluster, 86_400)
	c.Refresh()
	payout := claimsBTC(c.Cluster, w)
	debited(c.Cluster, OutflowAct{Account: id, Asset: "btc", Amount: Num("30000000"), TxID: "lost"})
	if !c.State.Quenching() {
		t.Fatal("the recovery has ended early")
	}
	for round := 0; c.State.Quenching() && round < 60; round++ {
		for _, b := range c.Payments() {
			how := OutcomePaid
			if b.Newest().Cancels() {
				how = OutcomeSelf
			}
			final := c.FinalFact(b, how)
			c.Mine(b.Chain, 12)
			c.All(KindFinal, final)
		}
		c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
		c.Mine(Bitcoin, 1)
		c.Tick(1_000)
	}
	c.Tick(1_000)
	c.Refresh()
	for _, b := range c.Payments() {
		if !b.Newest().Cancels() {
			c.Pay(b)
		}
	}
	if c.StateOf(payout) != Refunded {
		t.Errorf("the claim is %s, and the account has %+v", c.StateOf(payout), At(&c.State.Accounts, id).Positions)
	}
}

// A suspended deposit anchors another user's payout and leaves the chain. Its owner claims it while the
// batch is on hold. The vote that takes the deposit back also releases the claim.
func TestClaimOfAReversedAnchorIsNotPaid(t *testing.T) {
	c := Running(t, Soon, func(g *Genesis) { g.Pools[0].SupplyCap = Num("100100000") })
	lender, w := BTCWallet(2), BTCWallet(3)
	l, id := c.Open(lender), c.Open(w)
	for range 4 {
		c.Deposit(l, "btc", PurposeSupply, "25000000")
	}
	c.Deposit(id, "btc", PurposeSupply, "20000")
	f := c.Deposit(id, "btc", PurposeSupply, "45000000")
	c.Refresh()
	c.WithdrawBTC(lender, "40000000")
	c.Tick(1_000)
	b := c.Payment()
	if b.Anchor != f.ID {
		t.Fatalf("the anchor is %s", b.Anchor)
	}
	c.ReverseAnchor(b)
	c.All(KindConflict, c.ConflictFact(b, "conflict"))
	c.Unhalt()
	c.Refresh()
	payout := claimsBTC(c, w)
	c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "conflict"})
	c.Refresh()
	for _, b := range c.Payments() {
		if !b.Newest().Cancels() {
			c.Pay(b)
		}
	}
	if c.StateOf(payout) != Refunded {
		t.Errorf("the claim is %s, and the account has %+v", c.StateOf(payout), At(&c.State.Accounts, id).Positions)
	}
}

// Each fill would move the discount to a friend, and a canceled loan would allow the next one.
func TestOfferOfAnAccountThatAwaitsADebitCannotBeFilled(t *testing.T) {
	c := seated(t, UnderRules(NewestRules), Soon)
	friend, w := lenderOf(c.Cluster, 1, 200_000), BTCWallet(2)
	id, g := c.Open(w), c.State.Grammar()
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	c.Refresh()
	c.quenched()
	c.refreshed()
	c.endRecovery()
	waitForDelay(c.Cluster, 86_400)
	c.Refresh()
	c.Accepts(w, c.BorrowUSDT("30000000000"))
	c.RefreshFees()
	c.Settle() // No fill repays a queued loan.
	c.Refresh()
	terms := address.OfferTerms{DiscountBps: 500, MinPrice: g.Amount("usdt.eth", "0"), Until: int64(c.State.Time() + 3600)}
	c.Accepts(w, address.Command{Action: address.ActionRepayWithCollateral, Amount: g.MaxAmount("usdt.eth"), Pool: "usdt.eth", CollateralPool: "btc", Terms: terms})
	fill := address.Command{
		Action: address.ActionFillOffer, Amount: g.MaxAmount("usdt.eth"), Pool: "usdt.eth", CollateralPool: "btc", Offer: c.State.OffersOf(id)[0].ID,
		Borrower: address.AccountID(c.State.Genesis.ClusterName(), w.ID),
	}
	c.Apart().Accepts(friend, fill)
	c.Carried(ActProposal(ProposeDebit, OutflowAct{Account: id, Asset: "btc", Amount: Num("100000000"), TxID: "lost"}))
	if code := c.Ask(friend, fill); code != Halted {
		t.Error(code)
	}
}

// Coins are lost permanently in a disaster. A small debit keeps the loss open after the recovery, and the
// insurer withdraws before it is asked to pay.
func TestInsurerCannotLeaveAnOpenLoss(t *testing.T) {
	left := map[bool]string{}
	for _, leaves := range []bool{false, true} {
		c := lostWithdrawal{seats: seated(t, Soon), user: BTCWallet(2)}
		id, operator, insurer := c.Open(c.user), BTCWallet(8), BTCWallet(9)
		c.coin = c.Deposit(id, "btc", PurposeSupply, "90000000").ID
		c.Deposit(c.Open(operator), "btc", PurposeSupply, "1000000")
		c.Deposit(c.Open(insurer), "btc", PurposeSupply, "20000000")
		c.State.Params.Insurance = []AccountID{AccountOf(c.Cluster, insurer)}
		c.Refresh()
		c.Accepts(operator, lockCommand(c.seats.Cluster, 0, "btc", "1000000"))
		c.quenched()
		c.refreshed()
		c.lostTransaction()
		p := ActProposal(ProposeDebit, OutflowAct{Account: id, Asset: "btc", Amount: Num("100000"), TxID: "lost"})
		c.Carried(p)
		c.Unhalt()
		c.endRecovery()
		waitForDelay(c.Cluster, 86_400)
		c.Refresh()
		if leaves {
			most := c.State.MaxWithdraw(AccountOf(c.Cluster, insurer), "btc")
			c.Accepts(insurer, c.Cluster.Payout(address.ActionWithdraw, "btc", most.String(), PayeeBTC(4), "10000"))
			c.Tick(1_000)
			for _, b := range c.Payments() {
				c.Pay(b)
			}
		}
		secondVote(c.seats.Cluster, p)
		c.Tick(1_000)
		left[leaves] = At(&c.State.Pools, "btc").Deficit.String()
	}
	if left[true] != "0" || left[false] != "0" {
		t.Errorf("lenders face a deficit of %s sat if the insurer stays, and %s if it withdraws", left[false], left[true])
	}
}
