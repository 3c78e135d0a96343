package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

func (c *cluster) claimsBTC(w wallet) uint64 {
	c.t.Helper()
	claim, id := c.payout(address.ActionClaim, "btc", "0", payeeBTC(3), "10000"), c.s.NextOutflow
	claim.Amount = address.Amount{}
	c.accepts(w, claim)
	return id
}

// The lost history paid out a suspended balance. Its owner claims it again during the recovery, and the
// debit takes effect before the recovery ends, as the manual advises.
func TestClaimCannotOutrunADebitDuringTheRecovery(t *testing.T) {
	c := seated(t, underRules(NewestRules), soon, func(g *Genesis) { g.Pools[0].SupplyCap = n("100100000") })
	c.deposit(c.open(btcWallet(2)), "btc", PurposeSupply, "100000000")
	w := btcWallet(3)
	id := c.open(w)
	c.deposit(id, "btc", PurposeSupply, "20000")
	c.deposit(id, "btc", PurposeSupply, "30000000")
	c.deposit(id, "usdt.eth", PurposeSupply, "20000000")
	c.refresh()
	c.quenched()
	c.refreshed()
	c.cluster.wait(86_400)
	c.refresh()
	payout := c.claimsBTC(w)
	c.debited(OutflowAct{Account: id, Asset: "btc", Amount: n("30000000"), TxID: "lost"})
	if !c.s.quenching() {
		t.Fatal("the recovery has ended early")
	}
	for round := 0; c.s.quenching() && round < 60; round++ {
		for _, b := range c.payments() {
			how := OutcomePaid
			if b.Newest().Cancels() {
				how = OutcomeSelf
			}
			final := c.finalFact(b, how)
			c.mine(b.Chain, 12)
			c.all(KindFinal, final)
		}
		c.all(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: gweiCore, Tip: gweiCore}})
		c.mine(Bitcoin, 1)
		c.tick(1_000)
	}
	c.tick(1_000)
	c.refresh()
	for _, b := range c.payments() {
		if !b.Newest().Cancels() {
			c.pay(b)
		}
	}
	if c.state(payout) != Refunded {
		t.Errorf("the claim is %s, and the account has %+v", c.state(payout), c.s.Accounts.at(id).Positions)
	}
}

// A suspended deposit anchors another user's payout and leaves the chain. Its owner claims it while the
// batch is on hold. The vote that takes the deposit back also releases the claim.
func TestClaimOfAReversedAnchorIsNotPaid(t *testing.T) {
	c := running(t, soon, func(g *Genesis) { g.Pools[0].SupplyCap = n("100100000") })
	lender, w := btcWallet(2), btcWallet(3)
	l, id := c.open(lender), c.open(w)
	for range 4 {
		c.deposit(l, "btc", PurposeSupply, "25000000")
	}
	c.deposit(id, "btc", PurposeSupply, "20000")
	f := c.deposit(id, "btc", PurposeSupply, "45000000")
	c.refresh()
	c.withdrawBTC(lender, "40000000")
	c.tick(1_000)
	b := c.payment()
	if b.Anchor != f.ID {
		t.Fatalf("the anchor is %s", b.Anchor)
	}
	c.reverseAnchor(b)
	c.all(KindConflict, c.conflictFact(b, "conflict"))
	c.unhalt()
	c.refresh()
	payout := c.claimsBTC(w)
	c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRefund, TxID: "conflict"})
	c.refresh()
	for _, b := range c.payments() {
		if !b.Newest().Cancels() {
			c.pay(b)
		}
	}
	if c.state(payout) != Refunded {
		t.Errorf("the claim is %s, and the account has %+v", c.state(payout), c.s.Accounts.at(id).Positions)
	}
}

// Each fill would move the discount to a friend, and a canceled loan would allow the next one.
func TestOfferOfAnAccountThatAwaitsADebitCannotBeFilled(t *testing.T) {
	c := seated(t, underRules(NewestRules), soon)
	friend, w := c.lenderOf(1, 200_000), btcWallet(2)
	id, g := c.open(w), c.s.Grammar()
	c.deposit(id, "btc", PurposeSupply, "100000000")
	c.refresh()
	c.quenched()
	c.refreshed()
	c.endRecovery()
	c.cluster.wait(86_400)
	c.refresh()
	c.accepts(w, c.borrowUSDT("30000000000"))
	terms := address.OfferTerms{DiscountBps: 500, MinPrice: g.Amount("usdt.eth", "0"), Until: int64(c.s.Time() + 3600)}
	c.accepts(w, address.Command{Action: address.ActionRepayWithCollateral, Amount: g.MaxAmount("usdt.eth"), Pool: "usdt.eth", CollateralPool: "btc", Terms: terms})
	fill := address.Command{
		Action: address.ActionFillOffer, Amount: g.MaxAmount("usdt.eth"), Pool: "usdt.eth", CollateralPool: "btc", Offer: c.s.OffersOf(id)[0].ID,
		Borrower: address.AccountID(c.s.Genesis.ClusterName(), w.id),
	}
	c.apart().accepts(friend, fill)
	c.carried(act(ProposeDebit, OutflowAct{Account: id, Asset: "btc", Amount: n("100000000"), TxID: "lost"}))
	if code := c.ask(friend, fill); code != Halted {
		t.Error(code)
	}
}

// Coins are lost for good in a disaster. A small debit keeps the loss open after the recovery, and the
// insurer withdraws before it is asked to pay.
func TestInsurerCannotLeaveAnOpenLoss(t *testing.T) {
	left := map[bool]string{}
	for _, leaves := range []bool{false, true} {
		c := lostWithdrawal{seats: seated(t, soon), user: btcWallet(2)}
		id, operator, insurer := c.open(c.user), btcWallet(8), btcWallet(9)
		c.coin = c.deposit(id, "btc", PurposeSupply, "90000000").ID
		c.deposit(c.open(operator), "btc", PurposeSupply, "1000000")
		c.deposit(c.open(insurer), "btc", PurposeSupply, "20000000")
		c.s.Params.Insurance = []AccountID{accountOf(c.cluster, insurer)}
		c.refresh()
		c.accepts(operator, c.lock(0, "btc", "1000000"))
		c.quenched()
		c.refreshed()
		c.lostTransaction()
		p := act(ProposeDebit, OutflowAct{Account: id, Asset: "btc", Amount: n("100000"), TxID: "lost"})
		c.carried(p)
		c.unhalt()
		c.endRecovery()
		c.cluster.wait(86_400)
		c.refresh()
		if leaves {
			most := c.s.MaxWithdraw(accountOf(c.cluster, insurer), "btc")
			c.accepts(insurer, c.cluster.payout(address.ActionWithdraw, "btc", most.String(), payeeBTC(4), "10000"))
			c.tick(1_000)
			for _, b := range c.payments() {
				c.pay(b)
			}
		}
		c.secondVote(p)
		c.tick(1_000)
		left[leaves] = c.s.Pools.at("btc").Deficit.String()
	}
	if left[true] != "0" || left[false] != "0" {
		t.Errorf("lenders face a deficit of %s sat if the insurer stays, and %s if it withdraws", left[false], left[true])
	}
}
