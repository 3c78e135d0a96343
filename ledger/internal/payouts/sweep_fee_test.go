package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// At 3 gwei and 2,500 USD, a sweep of 100,000 gas and the transfer of 21,000 gas that funds it
// cost 0.9075 USDT. The second sweep of an address pays only for the gas that it lacks.
func TestTokenDepositPaysItsSweep(t *testing.T) {
	NeedsRules3(t)
	c := Running(t)
	id := c.Open(ETHWallet(5))
	if fee, code := c.State.DepositFee("", "usdt.eth"); fee != Num("907500") || code != OK {
		t.Errorf("the fee is quoted as %s, %s", fee, code)
	}
	for i, want := range []string{"907500", "282500"} {
		in := At(&c.State.Inflows, c.Deposit(id, "usdt.eth", PurposeSupply, "500000000").ID)
		if in.Fee != Num(want) || Must(fixed.Add(in.Amount, in.Fee)) != Num("500000000") {
			t.Errorf("deposit %d: %s credited, fee %s, want %s", i, in.Amount, in.Fee, want)
		}
	}
	if p := At(&c.State.Pools, "usdt.eth"); p.Cash != Num("1000000000") || p.TreasuryShares != Num("1190000") || LendingOf(c.State).SuppliedIn(id, "usdt.eth") != Num("998810000") {
		t.Errorf("cash %s, treasury %s, supplied %s", p.Cash, p.TreasuryShares, LendingOf(c.State).SuppliedIn(id, "usdt.eth"))
	}
}

func TestSweepMinimumCoversTheWholeWay(t *testing.T) {
	NeedsRules3(t)
	c := Running(t)
	id := c.Open(ETHWallet(5))
	if least, _ := c.State.SweepLeast("", "usdt.eth"); least != Num("9075000") {
		t.Errorf("the minimum is given as %s", least)
	}
	f := c.Deposit(id, "usdt.eth", PurposeSupply, "9074999")
	if got := At(&c.State.Inflows, f.ID).State; got != InflowWaiting {
		t.Fatalf("one below the minimum is in state %d", got)
	}
	c.Deposit(id, "usdt.eth", PurposeSupply, "1")
	if got := LendingOf(c.State).SuppliedIn(id, "usdt.eth"); got != Num("8167500") {
		t.Errorf("at the minimum %s is supplied, want both deposits less the fee", got)
	}
}

// Small deposits at new addresses, where a new account costs 204,600 gas and the float holds 0.1
// ETH. Those that are swept pay more than the float spends, and a repayment is still credited.
func TestSmallDepositsDoNotDrainTheFloat(t *testing.T) {
	NeedsRules3(t)
	c, _, w := Lent(t, Soon, func(g *Genesis) { g.Chains[1].Float = Num("100000000000000000") })
	c.Accepts(w, c.BorrowUSDT("30000000000"))
	c.Settle()
	c.Gas = func(a GasAsk) uint64 {
		if len(a.Data) == 0 {
			return 204_600
		}
		return 120_000
	}
	c.Broken = true // Check after each command is slow
	settle := func(rounds int) {
		for range rounds {
			c.RefreshFees()
			for _, b := range c.Payments() {
				f := c.FinalFact(b, OutcomePaid)
				f.Fee = fixed.New(b.Newest().Ethereum.Gas * 4 / 5 * 2 * Gwei) // the estimate, at base fee and tip
				c.Some(3, KindFinal, f)
			}
		}
	}
	float, gained := PayoutsOf(c.State).SweepFloat(Ethereum), At(&c.State.Pools, "usdt.eth").FeeGains
	for i := range 130 {
		units := "11250000"
		if i >= 120 {
			units = "31000000" // just above the minimum
		}
		c.Some(3, KindInflow, c.InflowTo(c.Open(ETHWallet(100+i)), "usdt.eth", PurposeSupply, units))
	}
	settle(8)
	usdt, _ := c.State.Asset("usdt.eth")
	spent, _ := PayoutsOf(c.State).FeeIn(usdt, Must(fixed.Sub(float, PayoutsOf(c.State).SweepFloat(Ethereum))))
	if paid := Must(fixed.Sub(At(&c.State.Pools, "usdt.eth").FeeGains, gained)); spent.IsZero() || paid.Less(spent) {
		t.Errorf("the float spent %s in USDT, depositors paid %s", spent, paid)
	}
	if fee, _ := c.State.DepositFee("", "usdt.eth"); fee != Num("3043125") {
		t.Errorf("after these sweeps the fee is quoted as %s", fee)
	}
	repay := c.InflowTo(AccountOf(c, w), "usdt.eth", PurposeRepay, "30000000000")
	c.Some(3, KindInflow, repay)
	settle(4)
	if in := At(&c.State.Inflows, repay.ID); in.State != InflowCredited || c.State.Check() != nil {
		t.Errorf("the repayment is in state %d; %v", in.State, c.State.Check())
	}
}

// Fees rise between the funding of a sweep and its plan. It gets more gas, at its depositor's cost.
func TestUnderfundedSweepIsRefuelled(t *testing.T) {
	NeedsRules3(t)
	c := Running(t)
	f := c.InflowTo(c.Open(ETHWallet(5)), "usdt.eth", PurposeSupply, "500000000")
	c.All(KindInflow, f)
	c.Tick(1000)
	c.FeeRate(Ethereum, 4*Gwei, Gwei)
	for range 4 {
		c.Settle()
	}
	// 100,000 gas at 6 gwei more, and a transfer at 9 gwei: 1.9725 USDT.
	if in := At(&c.State.Inflows, f.ID); in.State != InflowCredited || in.Fee != Num("2880000") {
		t.Errorf("state %d, fee %s", in.State, in.Fee)
	}
}

func TestSolanaFloatIsRepaidAndRefilled(t *testing.T) {
	NeedsRules3(t)
	c := OnFourChains(t)
	hot, _ := c.State.Vault(Solana, address.RoleHot)
	had := PayoutsOf(c.State).SweepFloat(Solana)
	c.Supplied(ETHWallet(7), "sol", "20000000", MarkerFor+10_000)
	c.Supplied(ETHWallet(7), "sol", "6653200", MarkerFor+10_000)
	if got := PayoutsOf(c.State).SweepFloat(Solana); got != had {
		t.Errorf("deposits of SOL took the float from %s to %s", had, got)
	}

	more := fixed.New(5_000_000_000)
	refill := Proposal{Kind: ProposeGasFloat, Text: "refill", Act: &OutflowAct{Amount: more, Address: hot.Address}}
	weigh := func(beyond fixed.Int) {
		c.Time(60_000)
		if row := c.Counts("sol", *At(&c.State.Solvency, "sol").Open, Must(fixed.Add(c.State.Books("sol"), beyond)).String()); row.Halt != "" || row.Good == 0 {
			t.Fatalf("solvency %+v", row)
		}
	}
	if code := c.Propose(0, refill); code != NotArrived {
		t.Errorf("before the coins are seen: %s", code)
	}
	weigh(fixed.New(6_000_000_000))
	weigh(more) // a surplus that shrinks is no shortage
	c.Voted(refill)
	if got := PayoutsOf(c.State).SweepFloat(Solana); got != Must(fixed.Add(had, more)) {
		t.Errorf("the float holds %s", got)
	}
	for range 2 {
		if code := c.Propose(0, refill); code != NotArrived {
			t.Errorf("the same coins again: %s", code)
		}
		weigh(fixed.Int{})
	}

	old := OnFourChains(t, UnderRules(2))
	if code := old.Propose(0, refill); code != BadParam {
		t.Errorf("under rules 2: %s", code)
	}
}

// The amount that is named for a full repayment ends the debt, also one below the sweep minimum.
func TestQuotedRepaymentEndsTheDebt(t *testing.T) {
	NeedsRules3(t)
	for _, units := range []string{"2000000", "1000000000"} {
		c, _, w := Lent(t)
		id := AccountOf(c, w)
		c.Accepts(w, c.Payout(address.ActionBorrow, "usdt.eth", units, PayeeETH, "1000000"))
		c.Settle()
		c.Deposit(id, "usdt.eth", PurposeRepay, c.State.QuoteRepayment(id, "usdt.eth", nil).Send.String())
		if owed := At(&c.State.Accounts, id).Position("usdt.eth").Debt; !owed.IsZero() {
			t.Errorf("of %s, %s shares are still owed", units, owed)
		}
	}
}

func TestSimpleLoanIsGrantedDespiteTheSweepFee(t *testing.T) {
	NeedsRules3(t)
	c, _, _ := Lent(t)
	w, g := ETHWallet(9), c.State.Grammar()
	text := c.LoanText(w, 3, func(a *address.Command) {
		a.Pool, a.Amount, a.MaxFee = "btc", g.Amount("btc", "1000000"), g.Amount("btc", "10000")
		a.CollateralPool, a.Collateral = "usdt.eth", g.Amount("usdt.eth", "2000000000")
		a.To, a.RefundTo = Must(address.SplitCAIP10(BitcoinCAIP2+":"+PayeeBTC(1))), EthereumPayee(PayeeETH)
	})
	if code := c.Run(Command{Intent: w.Sign(text)}); code != OK {
		t.Fatal(code)
	}
	id := Keys(&c.State.Loans)[0]
	c.Deposit(id, "usdt.eth", PurposeSupply, "1500000000")
	if got := c.State.LoanMissing(id); got != Num("500000000") {
		t.Errorf("%s is missing", got)
	}
	c.Deposit(id, "usdt.eth", PurposeSupply, "500000000")
	if l := At(&c.State.Loans, id); l.Phase != LoanGranted {
		t.Errorf("the loan is %s: %s", l.Phase, l.Code)
	}
}

// A stranger sends the least that is swept to a repayment address, and fees rise before that
// sweep is planned. The borrower's repayment is worth thousands of sweeps at the new rate.
func TestUnderfundedSmallSweepBlocksNoRepayment(t *testing.T) {
	NeedsRules3(t)
	c, _, w := Lent(t, func(g *Genesis) { g.Chains[1].MaxRate = 100 * Gwei })
	id := AccountOf(c, w)
	c.Accepts(w, c.BorrowUSDT("30000000000"))
	c.Settle()
	c.KeepRecords()
	gift := c.InflowTo(id, "usdt.eth", PurposeRepay, "9075000")
	c.All(KindInflow, gift)
	c.Tick(1000)
	c.FeeRate(Ethereum, 8*Gwei, Gwei)
	repay := c.InflowTo(id, "usdt.eth", PurposeRepay, "30000000000")
	c.All(KindInflow, repay)
	for range 30 {
		c.Settle()
		c.Later(core.HourMillis)
		c.Refresh()
		c.FeeRate(Ethereum, 8*Gwei, Gwei)
	}
	if in := At(&c.State.Inflows, repay.ID); in.State != InflowCredited {
		t.Errorf("after 30 hours the repayment is in state %d, behind the gift's sweep, which is %s", in.State, c.StateOf(At(&c.State.Inflows, gift.ID).Outflow))
	}
}

// A sweep that rules version 1 queued has no gas limit of its own.
func TestSweepOfRules1IsRefuelled(t *testing.T) {
	NeedsRules3(t)
	c := Running(t, UnderRules(1), Soon)
	f := c.InflowTo(c.Open(ETHWallet(5)), "usdt.eth", PurposeSupply, "500000000")
	c.All(KindInflow, f)
	c.Tick(1000)
	c.VoteRules(3)
	for range 12 {
		c.Refresh()
		c.FeeRate(Ethereum, 4*Gwei, Gwei)
		c.Settle()
	}
	if in := At(&c.State.Inflows, f.ID); in.State != InflowCredited {
		t.Errorf("the deposit is in state %d, and its sweep is %s", in.State, c.StateOf(in.Outflow))
	}
}
