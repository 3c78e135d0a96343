package ledger

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// plantAccrualBug makes the next request that accrues interest break a pool's books, and returns
// the function that removes the bug. The state itself passes its checks.
func (c *cluster) plantAccrualBug() (repair func()) {
	c.tick(15_000 - c.s.Millis%15_000 + 1000) // no accrual task is due for a while
	rate := c.s.Pools.at("usdt.eth").SupplyRate
	spoilRates(c)
	c.all(KindClock, Clock{Millis: c.s.Millis + 5000})
	return func() {
		p := c.s.Pools.at("usdt.eth")
		p.SupplyRate, c.broken = rate, false
		c.s.Pools.put("usdt.eth", p)
	}
}

func (c *cluster) nothingIsHalted() {
	c.t.Helper()
	for _, a := range c.s.Assets {
		if why := c.s.OutflowsHalt + c.s.HaltOf(a.ID); why != "" {
			c.t.Errorf("%s is halted: %s", a.ID, why)
		}
	}
}

func TestPanicInARequestRejectsOnlyThatRequest(t *testing.T) {
	needsRules3(t)
	c, lender, borrower := lent(t)
	repair := c.plantAccrualBug()
	id := accountOf(c, lender)
	nonce := c.s.Accounts.at(id).Nonce
	unrecorded := func(s *State) { s.Panics = Panics{} }
	before := frame(c.s, apartFrom(id), unrecorded)
	request := Command{Intent: lender.sign(c.text(lender, c.payout(address.ActionWithdraw, "usdt.eth", "1000000000", payeeETH, "10000000")))}
	if code := c.run(request); code != Broken || len(c.last.Panics) != 1 || len(c.last.Events) != 1 || c.last.Events[0].Name != "broken" {
		t.Fatalf("%s, panics %q, events %+v", code, c.last.Panics, c.last.Events)
	}
	if c.s.Accounts.at(id).Nonce != nonce+1 || frame(c.s, apartFrom(id), unrecorded) != before {
		t.Errorf("the nonce went from %d to %d, or something else has changed", nonce, c.s.Accounts.at(id).Nonce)
	}
	c.nothingIsHalted()

	repair()
	if code := c.run(request); code != Broken || c.s.Queue.len() != 0 || c.s.Panics.Count != 1 {
		t.Errorf("sent again without the bug: %s, %d queued, %d panics", code, c.s.Queue.len(), c.s.Panics.Count)
	}
	o := c.borrows(borrower)
	c.restart()
	if c.state(o) != Planned || c.s.Panics.Count != 1 {
		t.Errorf("the next payout is %s, %d panics are remembered", c.state(o), c.s.Panics.Count)
	}
}

type panickingVerdicts struct{}

func (panickingVerdicts) Verdict(SignatureCheck) bool { panic("a bug in a signature scheme") }

// Anybody can send a request in another's name, so a panic before its signature is verified
// must leave the account alone.
func TestPanicBeforeTheSignatureConsumesNoNonce(t *testing.T) {
	needsRules3(t)
	c, lender, borrower := dipped(t, "3000000000000")
	request := Marshal(Command{Intent: lender.sign(c.text(lender, c.liquidate(borrower, "max", "", "0")))})
	before := frame(c.s)
	if r := c.s.ExecuteWith(request, panickingVerdicts{}); r.Code != Broken || c.s.Panics.Count != 1 {
		t.Fatalf("%s, %d panics", r.Code, c.s.Panics.Count)
	}
	if frame(c.s, func(s *State) { s.Panics = Panics{} }) != before {
		t.Error("something has changed")
	}
}

func TestPanicOnABadStateHaltsAllPayouts(t *testing.T) {
	needsRules3(t)
	base, lender, borrower := lent(t)
	for name, tc := range map[string]struct {
		spoil       func(*State)
		justChecked bool
	}{
		"found by the full check": {spoil: func(s *State) { s.Queue.put(1<<40, 1) }},
		"found in another pool's books, soon after a full check": {justChecked: true, spoil: func(s *State) {
			p := s.Pools.at("btc")
			p.Cash = fixed.Int{}
			s.Pools.put("btc", p)
		}},
	} {
		c := base.apart()
		c.plantAccrualBug()
		if tc.justChecked {
			c.ask(borrower, c.borrowUSDT("1000000000"))
			c.nothingIsHalted()
		}
		tc.spoil(c.s)
		if code := c.ask(lender, c.payout(address.ActionWithdraw, "usdt.eth", "1000000000", payeeETH, "10000000")); code != Broken || !custodyOf(c.s).Broken() {
			t.Errorf("%s: %s, halt %q", name, code, c.s.OutflowsHalt)
		}
	}
}

func TestPanicInALiquidationStopsWithdrawals(t *testing.T) {
	needsRules3(t)
	c, lender, borrower := dipped(t, "4500000000000", soon)
	saver := btcWallet(9)
	c.deposit(c.open(saver), "btc", PurposeSupply, "100000000")
	c.refresh()
	withdraw := c.payout(address.ActionWithdraw, "usdt.eth", "1000000000", payeeETH, "10000000")
	repair := c.plantAccrualBug()
	if code := c.ask(lender, c.liquidate(borrower, "max", "", "0")); code != Broken {
		t.Fatal(code)
	}
	repair()
	c.nothingIsHalted()
	if code := c.ask(lender, withdraw); code != Halted {
		t.Errorf("a withdrawal from the pool that is owed: %s", code)
	}
	btc := c.withdrawBTC(saver, "1000000")
	repayment := c.deposit(accountOf(c, borrower), "usdt.eth", PurposeRepay, "1000000000")
	if c.state(btc.ID) != Paid || c.s.Inflows.at(repayment.ID).State != InflowCredited {
		t.Errorf("a withdrawal of the collateral's asset is %s, a repayment in state %d", c.state(btc.ID), c.s.Inflows.at(repayment.ID).State)
	}
	c.voted(lift("usdt.eth", FlagWithdrawOff))
	queued := c.s.NextOutflow
	c.accepts(lender, withdraw)
	c.carried(stop("usdt.eth", FlagWithdrawOff))
	if c.tick(1000); c.state(queued) != Queued {
		t.Errorf("a withdrawal that was queued before the stop is %s", c.state(queued))
	}

	old := running(t, underRules(2))
	if code := old.propose(0, stop("usdt.eth", FlagWithdrawOff)); code != Malformed {
		t.Errorf("the flag under rules 2: %s", code)
	}
}

func TestPanicInAFactHaltsOnlyItsChain(t *testing.T) {
	needsRules3(t)
	c := onFourChains(t)
	w, both := ethWallet(7), btcWallet(2)
	c.supplied(w, "icp", "100000000000", icpFee)
	c.supplied(w, "usdc.icp", "5000000000", tokenFee)
	c.supplied(both, "icp", "1000000000000", icpFee) // 50,000 USD beside 1 BTC
	c.all(KindInflow, c.inflowTo(accountOf(c.cluster, w), "icp", PurposeSupply, "100000000"))
	c.time(1000)
	b := c.payment()
	sweep := c.s.Outflows.at(b.Outflows[0])
	bad := sweep
	bad.Fee = must(fixed.Add(bad.Gross, bad.Gross))
	bad.Charge = fixed.New(1) // its settlement subtracts the fee from the amount
	c.s.Outflows.put(bad.ID, bad)
	final := FinalFact{Batch: b.ID, Outcome: OutcomePaid, TxID: "tx", Fee: fixed.New(icpFee), Height: c.block + 1, Block: "x"}
	c.some(2, KindFinal, final)
	for range 2 {
		if code := c.say(2, KindFinal, final); code != Broken {
			t.Fatal(code)
		}
	}
	for _, a := range c.s.Assets {
		if why := c.s.OutflowsHalt + c.s.HaltOf(a.ID); (why != "") != (a.Chain == ICP) {
			t.Errorf("%s: halt %q", a.ID, why)
		}
	}
	if code := c.ask(w, c.borrowUSDT("1000000000")); code != Halted {
		t.Errorf("a loan against the halted chain's assets: %s", code)
	}
	if code := c.ask(both, c.borrowUSDT("40000000000")); code != Halted {
		t.Errorf("a loan that Bitcoin alone does not cover: %s", code)
	}
	o := c.s.NextOutflow
	c.accepts(both, c.borrowUSDT("30000000000"))
	if code := c.ask(both, c.payout(address.ActionWithdraw, "btc", "50000000", payeeBTC(1), "10000")); code != Halted {
		t.Errorf("a withdrawal that leaves the loan to the halted chain's assets: %s", code)
	}
	if code := c.ask(both, c.lock(0, "btc", "50000000")); code != Halted {
		t.Errorf("a bond that leaves the loan to the halted chain's assets: %s", code)
	}
	spent, id := c.s.View(), accountOf(c.cluster, both)
	if code := lendingOf(spent).MoveSupply(id, accountOf(c.cluster, w), "btc", n("50000000")); code != OK || lendingOf(spent).ActorGates(id) != Halted {
		t.Errorf("a liquidator who leaves the loan to the halted chain's assets: %s, %s", code, lendingOf(spent).ActorGates(id))
	}
	if c.time(1000); c.state(o) != Planned {
		t.Errorf("a loan against Bitcoin is %s", c.state(o))
	}

	c.s.Outflows.put(sweep.ID, sweep)
	p := lift("icp", FlagHalt)
	p.Halt = c.s.HaltCause("icp")
	c.voted(p)
	c.nothingIsHalted()
	if code := c.say(2, KindFinal, final); code != OK {
		t.Errorf("without the bug: %s", code)
	}
	c.accepts(w, c.borrowUSDT("1000000000"))
}

func TestPanicInAPlanHaltsOnlyItsChain(t *testing.T) {
	needsRules3(t)
	c, _, w := lent(t)
	id := c.s.NextOutflow
	c.accepts(w, c.borrowUSDT("1000000000"))
	bad := c.s.Outflows.at(id)
	bad.To = "no address"
	c.s.Outflows.put(id, bad)
	btc := c.withdrawBTC(w, "1000000")
	c.tick(5000)
	if c.s.OutflowsHalt != "" || !strings.Contains(c.s.HaltOf("usdt.eth"), "plan of chain eth") || c.state(btc.ID) != Planned || c.s.Panics.Count != 1 {
		t.Errorf("halt %q, of USDT %q, bitcoin is %s, %d panics", c.s.OutflowsHalt, c.s.HaltOf("usdt.eth"), c.state(btc.ID), c.s.Panics.Count)
	}
}

func TestPanicInASimpleLoanHaltsNothing(t *testing.T) {
	needsRules3(t)
	c, _, _ := lent(t)
	for i := range 2 {
		w := btcWallet(20 + i)
		c.run(Command{Intent: w.sign(c.loanText(w, 3, func(*address.Command) {}))})
	}
	ids := c.s.Loans.keys()
	bad := c.s.Loans.at(ids[0])
	bad.To = "no address"
	c.s.Loans.put(ids[0], bad)
	for _, id := range ids {
		c.deposit(id, "btc", PurposeSupply, bad.Collateral.String())
	}
	c.tick(15_000)
	c.nothingIsHalted()
	if first, second := c.s.Loans.at(ids[0]).Phase, c.s.Loans.at(ids[1]).Phase; first != LoanWaiting || second != LoanGranted || c.s.Panics.Count == 0 {
		t.Errorf("the loans are %s and %s after %d panics", first, second, c.s.Panics.Count)
	}
}

// What a panic in each kind of attestation halts.
func TestScopeOfAPanicInAnAttestation(t *testing.T) {
	needsRules3(t)
	base, _, _, b := planned(t)
	for name, tc := range map[string]struct {
		kind  Kind
		body  any
		chain string // empty: all payouts
	}{
		"a deposit":                {KindInflow, InflowFact{Chain: Ethereum}, Ethereum},
		"a spend":                  {KindSpent, SpentFact{Batch: b.ID}, Bitcoin},
		"a final spend":            {KindFinal, FinalFact{Batch: b.ID, Outcome: OutcomePaid}, Bitcoin},
		"a height":                 {KindHeight, []HeightReport{{Chain: Bitcoin}}, Bitcoin},
		"a fee rate":               {KindFee, []FeeReport{{Chain: Ethereum}}, Ethereum},
		"the fees of two chains":   {KindFee, []FeeReport{{Chain: Bitcoin}, {Chain: Ethereum}}, ""},
		"an unknown chain":         {KindInflow, InflowFact{Chain: "doge"}, ""},
		"a reversal":               {KindReversed, ReversedFact{}, ""},
		"a spend that was unmined": {KindUnmined, UnminedFact{Batch: b.ID}, ""},
		"a fork":                   {KindDeepFork, DeepForkFact{Chain: Bitcoin}, ""},
		"an unplanned spend":       {KindForeign, ForeignFact{Chain: Bitcoin}, ""},
		"an unplanned anchor":      {KindSpent, SpentFact{Batch: b.ID, Foreign: true}, ""},
		"an unclear payment":       {KindFinal, FinalFact{Batch: b.ID, Outcome: OutcomeUnclear}, ""},
		"a balance":                {KindBalance, BalanceFact{Asset: "btc"}, ""},
		"a price":                  {KindPrice, []PriceReport{{Asset: "btc"}}, ""},
	} {
		s := base.s.View()
		s.ExecuteWith(Marshal(Command{Attestation: NewAttestation(base.keys[0], s.Cluster, 1<<40, tc.kind, tc.body)}), panickingVerdicts{})
		if custodyOf(s).Broken() != (tc.chain == "") {
			t.Errorf("%s: all payouts: %q", name, s.OutflowsHalt)
		}
		for _, a := range s.Assets {
			if (s.HaltOf(a.ID) != "") != (a.Chain == tc.chain) {
				t.Errorf("%s: halt of %s: %q", name, a.ID, s.HaltOf(a.ID))
			}
		}
	}
}
