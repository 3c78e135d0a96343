package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// lessFees is an amount less all that was deducted from an account's deposits.
func (c *cluster) lessFees(id AccountID, units string) fixed.Int {
	left := n(units)
	for _, in := range c.s.Inflows.All() {
		if in.Account == id {
			left = must(fixed.Sub(left, in.Fee))
		}
	}
	return left
}

// At 3 gwei and 2,500 USD, a sweep of 100,000 gas and the transfer of 21,000 gas that funds it
// cost 0.9075 USDT. The second sweep of an address pays only for the gas that it lacks.
func TestTokenDepositPaysItsSweep(t *testing.T) {
	needsRules3(t)
	c := running(t)
	id := c.open(ethWallet(5))
	if fee, code := c.s.DepositFee("", "usdt.eth"); fee != n("907500") || code != OK {
		t.Errorf("the fee is quoted as %s, %s", fee, code)
	}
	for i, want := range []string{"907500", "282500"} {
		in := c.s.Inflows.at(c.deposit(id, "usdt.eth", PurposeSupply, "500000000").ID)
		if in.Fee != n(want) || must(fixed.Add(in.Amount, in.Fee)) != n("500000000") {
			t.Errorf("deposit %d: %s credited, fee %s, want %s", i, in.Amount, in.Fee, want)
		}
	}
	if p := c.s.Pools.at("usdt.eth"); p.Cash != n("1000000000") || p.TreasuryShares != n("1190000") || lendingOf(c.s).SuppliedIn(id, "usdt.eth") != n("998810000") {
		t.Errorf("cash %s, treasury %s, supplied %s", p.Cash, p.TreasuryShares, lendingOf(c.s).SuppliedIn(id, "usdt.eth"))
	}
}

func TestSweepMinimumCoversTheWholeWay(t *testing.T) {
	needsRules3(t)
	c := running(t)
	id := c.open(ethWallet(5))
	if least, _ := c.s.SweepLeast("", "usdt.eth"); least != n("9075000") {
		t.Errorf("the minimum is given as %s", least)
	}
	f := c.deposit(id, "usdt.eth", PurposeSupply, "9074999")
	if got := c.s.Inflows.at(f.ID).State; got != InflowWaiting {
		t.Fatalf("one below the minimum is in state %d", got)
	}
	c.deposit(id, "usdt.eth", PurposeSupply, "1")
	if got := lendingOf(c.s).SuppliedIn(id, "usdt.eth"); got != n("8167500") {
		t.Errorf("at the minimum %s is supplied, want both deposits less the fee", got)
	}
}

// Small deposits at new addresses, where a new account costs 204,600 gas and the float holds 0.1
// ETH. Those that are swept pay more than the float spends, and a repayment is still credited.
func TestSmallDepositsDoNotDrainTheFloat(t *testing.T) {
	needsRules3(t)
	c, _, w := lent(t, soon, func(g *Genesis) { g.Chains[1].Float = n("100000000000000000") })
	c.accepts(w, c.borrowUSDT("30000000000"))
	c.settle()
	c.gas = func(a GasAsk) uint64 {
		if len(a.Data) == 0 {
			return 204_600
		}
		return 120_000
	}
	c.broken = true // Check after each command is slow
	settle := func(rounds int) {
		for range rounds {
			c.refreshFees()
			for _, b := range c.payments() {
				f := c.finalFact(b, OutcomePaid)
				f.Fee = fixed.New(b.Newest().Ethereum.Gas * 4 / 5 * 2 * gweiCore) // the estimate, at base fee and tip
				c.some(3, KindFinal, f)
			}
		}
	}
	float, gained := payoutsOf(c.s).SweepFloat(Ethereum), c.s.Pools.at("usdt.eth").FeeGains
	for i := range 130 {
		units := "11250000"
		if i >= 120 {
			units = "31000000" // just above the minimum
		}
		c.some(3, KindInflow, c.inflowTo(c.open(ethWallet(100+i)), "usdt.eth", PurposeSupply, units))
	}
	settle(8)
	usdt, _ := c.s.Asset("usdt.eth")
	spent, _ := payoutsOf(c.s).FeeIn(usdt, must(fixed.Sub(float, payoutsOf(c.s).SweepFloat(Ethereum))))
	if paid := must(fixed.Sub(c.s.Pools.at("usdt.eth").FeeGains, gained)); spent.IsZero() || paid.Less(spent) {
		t.Errorf("the float spent %s in USDT, depositors paid %s", spent, paid)
	}
	if fee, _ := c.s.DepositFee("", "usdt.eth"); fee != n("3043125") {
		t.Errorf("after these sweeps the fee is quoted as %s", fee)
	}
	repay := c.inflowTo(accountOf(c, w), "usdt.eth", PurposeRepay, "30000000000")
	c.some(3, KindInflow, repay)
	settle(4)
	if in := c.s.Inflows.at(repay.ID); in.State != InflowCredited || c.s.Check() != nil {
		t.Errorf("the repayment is in state %d; %v", in.State, c.s.Check())
	}
}

// Fees rise between the funding of a sweep and its plan. It gets more gas, at its depositor's cost.
func TestUnderfundedSweepIsRefuelled(t *testing.T) {
	needsRules3(t)
	c := running(t)
	f := c.inflowTo(c.open(ethWallet(5)), "usdt.eth", PurposeSupply, "500000000")
	c.all(KindInflow, f)
	c.tick(1000)
	c.feeRate(Ethereum, 4*gweiCore, gweiCore)
	for range 4 {
		c.settle()
	}
	// 100,000 gas at 6 gwei more, and a transfer at 9 gwei: 1.9725 USDT.
	if in := c.s.Inflows.at(f.ID); in.State != InflowCredited || in.Fee != n("2880000") {
		t.Errorf("state %d, fee %s", in.State, in.Fee)
	}
}

func TestSolanaFloatIsRepaidAndRefilled(t *testing.T) {
	needsRules3(t)
	c := onFourChains(t)
	hot, _ := c.s.Vault(Solana, address.RoleHot)
	had := payoutsOf(c.s).SweepFloat(Solana)
	c.supplied(ethWallet(7), "sol", "20000000", markerFor+10_000)
	c.supplied(ethWallet(7), "sol", "6653200", markerFor+10_000)
	if got := payoutsOf(c.s).SweepFloat(Solana); got != had {
		t.Errorf("deposits of SOL took the float from %s to %s", had, got)
	}

	more := fixed.New(5_000_000_000)
	refill := Proposal{Kind: ProposeGasFloat, Text: "refill", Act: &OutflowAct{Amount: more, Address: hot.Address}}
	weigh := func(beyond fixed.Int) {
		c.time(60_000)
		if row := c.counts("sol", *c.s.Solvency.at("sol").Open, must(fixed.Add(c.s.Books("sol"), beyond)).String()); row.Halt != "" || row.Good == 0 {
			t.Fatalf("solvency %+v", row)
		}
	}
	if code := c.propose(0, refill); code != NotArrived {
		t.Errorf("before the coins are seen: %s", code)
	}
	weigh(fixed.New(6_000_000_000))
	weigh(more) // a surplus that shrinks is no shortage
	c.voted(refill)
	if got := payoutsOf(c.s).SweepFloat(Solana); got != must(fixed.Add(had, more)) {
		t.Errorf("the float holds %s", got)
	}
	for range 2 {
		if code := c.propose(0, refill); code != NotArrived {
			t.Errorf("the same coins again: %s", code)
		}
		weigh(fixed.Int{})
	}

	old := onFourChains(t, underRules(2))
	if code := old.propose(0, refill); code != BadParam {
		t.Errorf("under rules 2: %s", code)
	}
}

// The amount that is named for a full repayment ends the debt, also one below the sweep minimum.
func TestQuotedRepaymentEndsTheDebt(t *testing.T) {
	needsRules3(t)
	for _, units := range []string{"2000000", "1000000000"} {
		c, _, w := lent(t)
		id := accountOf(c, w)
		c.accepts(w, c.payout(address.ActionBorrow, "usdt.eth", units, payeeETH, "1000000"))
		c.settle()
		c.deposit(id, "usdt.eth", PurposeRepay, c.s.QuoteRepayment(id, "usdt.eth", nil).Send.String())
		if owed := c.s.Accounts.at(id).Position("usdt.eth").Debt; !owed.IsZero() {
			t.Errorf("of %s, %s shares are still owed", units, owed)
		}
	}
}

func TestSimpleLoanIsGrantedDespiteTheSweepFee(t *testing.T) {
	needsRules3(t)
	c, _, _ := lent(t)
	w, g := ethWallet(9), c.s.Grammar()
	text := c.loanText(w, 3, func(a *address.Command) {
		a.Pool, a.Amount, a.MaxFee = "btc", g.Amount("btc", "1000000"), g.Amount("btc", "10000")
		a.CollateralPool, a.Collateral = "usdt.eth", g.Amount("usdt.eth", "2000000000")
		a.To, a.RefundTo = must(address.SplitCAIP10(btcCAIP2+":"+payeeBTC(1))), payee(payeeETH)
	})
	if code := c.run(Command{Intent: w.sign(text)}); code != OK {
		t.Fatal(code)
	}
	id := c.s.Loans.keys()[0]
	c.deposit(id, "usdt.eth", PurposeSupply, "1500000000")
	if got := c.s.LoanMissing(id); got != n("500000000") {
		t.Errorf("%s is missing", got)
	}
	c.deposit(id, "usdt.eth", PurposeSupply, "500000000")
	if l := c.s.Loans.at(id); l.Phase != LoanGranted {
		t.Errorf("the loan is %s: %s", l.Phase, l.Code)
	}
}

// A stranger sends the least that is swept to a repayment address, and fees rise before that
// sweep is planned. The borrower's repayment is worth thousands of sweeps at the new rate.
func TestUnderfundedSmallSweepBlocksNoRepayment(t *testing.T) {
	needsRules3(t)
	c, _, w := lent(t, func(g *Genesis) { g.Chains[1].MaxRate = 100 * gweiCore })
	id := accountOf(c, w)
	c.accepts(w, c.borrowUSDT("30000000000"))
	c.settle()
	gift := c.inflowTo(id, "usdt.eth", PurposeRepay, "9075000")
	c.all(KindInflow, gift)
	c.tick(1000)
	c.feeRate(Ethereum, 8*gweiCore, gweiCore)
	repay := c.inflowTo(id, "usdt.eth", PurposeRepay, "30000000000")
	c.all(KindInflow, repay)
	for range 30 {
		c.settle()
		c.later(core.HourMillis)
		c.refresh()
		c.feeRate(Ethereum, 8*gweiCore, gweiCore)
	}
	if in := c.s.Inflows.at(repay.ID); in.State != InflowCredited {
		t.Errorf("after 30 hours the repayment is in state %d, behind the gift's sweep, which is %s", in.State, c.state(c.s.Inflows.at(gift.ID).Outflow))
	}
}

// A sweep that rules version 1 queued has no gas limit of its own.
func TestSweepOfRules1IsRefuelled(t *testing.T) {
	needsRules3(t)
	c := running(t, underRules(1), soon)
	f := c.inflowTo(c.open(ethWallet(5)), "usdt.eth", PurposeSupply, "500000000")
	c.all(KindInflow, f)
	c.tick(1000)
	c.voteRules(3)
	for range 12 {
		c.refresh()
		c.feeRate(Ethereum, 4*gweiCore, gweiCore)
		c.settle()
	}
	if in := c.s.Inflows.at(f.ID); in.State != InflowCredited {
		t.Errorf("the deposit is in state %d, and its sweep is %s", in.State, c.state(in.Outflow))
	}
}
