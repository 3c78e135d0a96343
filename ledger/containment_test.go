package ledger_test

import (
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// plantAccrualBug makes the next request that accrues interest break a pool's accounting, and returns the
// function that removes the bug. The state itself passes its checks.
func plantAccrualBug(c *Cluster) (repair func()) {
	c.Tick(15_000 - c.State.Millis%15_000 + 1000) // no accrual task is due for a while
	rate := At(&c.State.Pools, "usdt.eth").SupplyRate
	spoilRates(c)
	c.All(KindClock, Clock{Millis: c.State.Millis + 5000})
	return func() {
		p := At(&c.State.Pools, "usdt.eth")
		p.SupplyRate, c.Broken = rate, false
		LendingOf(c.State).Pools.Put("usdt.eth", p)
	}
}

func nothingIsHalted(c *Cluster) {
	c.T.Helper()
	for _, a := range c.State.Assets {
		if why := c.State.OutflowsHalt + c.State.HaltOf(a.ID); why != "" {
			c.T.Errorf("%s is halted: %s", a.ID, why)
		}
	}
}

func TestPanicInARequestRejectsOnlyThatRequest(t *testing.T) {
	NeedsRules3(t)
	c, lender, borrower := Lent(t)
	repair := plantAccrualBug(c)
	id := AccountOf(c, lender)
	nonce := At(&c.State.Accounts, id).Nonce
	unrecorded := func(s *State) { s.Panics = Panics{} }
	before := Frame(c.State, ApartFrom(id), unrecorded)
	request := Command{Intent: lender.Sign(c.Text(lender, c.Payout(address.ActionWithdraw, "usdt.eth", "1000000000", PayeeETH, "10000000")))}
	if code := c.Run(request); code != Broken || len(c.Last.Panics) != 1 || len(c.Last.Events) != 1 || c.Last.Events[0].Name != "broken" {
		t.Fatalf("%s, panics %q, events %+v", code, c.Last.Panics, c.Last.Events)
	}
	if At(&c.State.Accounts, id).Nonce != nonce+1 || Frame(c.State, ApartFrom(id), unrecorded) != before {
		t.Errorf("the nonce went from %d to %d, or something else has changed", nonce, At(&c.State.Accounts, id).Nonce)
	}
	nothingIsHalted(c)

	repair()
	if code := c.Run(request); code != Broken || c.State.Queue.Len() != 0 || c.State.Panics.Count != 1 {
		t.Errorf("sent again without the bug: %s, %d queued, %d panics", code, c.State.Queue.Len(), c.State.Panics.Count)
	}
	o := c.Borrows(borrower)
	c.Restart()
	if c.StateOf(o) != Planned || c.State.Panics.Count != 1 {
		t.Errorf("the next payout is %s, %d panics are remembered", c.StateOf(o), c.State.Panics.Count)
	}
}

type panickingVerdicts struct{}

func (panickingVerdicts) Verdict(SignatureCheck) bool { panic("a bug in a signature scheme") }

// Anybody can send a request in another's name, so a panic before its signature is verified
// must leave the account alone.
func TestPanicBeforeTheSignatureConsumesNoNonce(t *testing.T) {
	NeedsRules3(t)
	c, lender, borrower := dipped(t, "3000000000000")
	request := Marshal(Command{Intent: lender.Sign(c.Text(lender, liquidateCommand(c, borrower, "max", "", "0")))})
	before := Frame(c.State)
	if r := c.State.ExecuteWith(request, panickingVerdicts{}); r.Code != Broken || c.State.Panics.Count != 1 {
		t.Fatalf("%s, %d panics", r.Code, c.State.Panics.Count)
	}
	if Frame(c.State, func(s *State) { s.Panics = Panics{} }) != before {
		t.Error("something has changed")
	}
}

func TestPanicOnABadStateHaltsAllPayouts(t *testing.T) {
	NeedsRules3(t)
	base, lender, borrower := Lent(t)
	for name, tc := range map[string]struct {
		spoil       func(*State)
		justChecked bool
	}{
		"found by the full check": {spoil: func(s *State) { PayoutsOf(s).Queue.Put(1<<40, 1) }},
		"found in another pool's books, soon after a full check": {justChecked: true, spoil: func(s *State) {
			p := At(&s.Pools, "btc")
			p.Cash = fixed.Int{}
			LendingOf(s).Pools.Put("btc", p)
		}},
	} {
		c := base.Apart()
		plantAccrualBug(c)
		if tc.justChecked {
			c.Ask(borrower, c.BorrowUSDT("1000000000"))
			nothingIsHalted(c)
		}
		tc.spoil(c.State)
		if code := c.Ask(lender, c.Payout(address.ActionWithdraw, "usdt.eth", "1000000000", PayeeETH, "10000000")); code != Broken || !CustodyOf(c.State).Broken() {
			t.Errorf("%s: %s, halt %q", name, code, c.State.OutflowsHalt)
		}
	}
}

func TestPanicInALiquidationStopsWithdrawals(t *testing.T) {
	NeedsRules3(t)
	c, lender, borrower := dipped(t, "4500000000000", Soon)
	saver := BTCWallet(9)
	c.Deposit(c.Open(saver), "btc", PurposeSupply, "100000000")
	c.Refresh()
	withdraw := c.Payout(address.ActionWithdraw, "usdt.eth", "1000000000", PayeeETH, "10000000")
	repair := plantAccrualBug(c)
	if code := c.Ask(lender, liquidateCommand(c, borrower, "max", "", "0")); code != Broken {
		t.Fatal(code)
	}
	repair()
	nothingIsHalted(c)
	if code := c.Ask(lender, withdraw); code != Halted {
		t.Errorf("a withdrawal from the pool that is owed: %s", code)
	}
	btc := c.WithdrawBTC(saver, "1000000")
	repayment := c.Deposit(AccountOf(c, borrower), "usdt.eth", PurposeRepay, "1000000000")
	if c.StateOf(btc.ID) != Paid || At(&c.State.Inflows, repayment.ID).State != InflowCredited {
		t.Errorf("a withdrawal of the collateral's asset is %s, a repayment in state %d", c.StateOf(btc.ID), At(&c.State.Inflows, repayment.ID).State)
	}
	c.Voted(LiftProposal("usdt.eth", FlagWithdrawOff))
	queued := c.State.NextOutflow
	c.Accepts(lender, withdraw)
	c.Carried(StopProposal("usdt.eth", FlagWithdrawOff))
	if c.Tick(1000); c.StateOf(queued) != Queued {
		t.Errorf("a withdrawal that was queued before the stop is %s", c.StateOf(queued))
	}

	old := Running(t, UnderRules(2))
	if code := old.Propose(0, StopProposal("usdt.eth", FlagWithdrawOff)); code != Malformed {
		t.Errorf("the flag under rules 2: %s", code)
	}
}

func TestPanicInAFactHaltsOnlyItsChain(t *testing.T) {
	NeedsRules3(t)
	c := OnFourChains(t)
	w, both := ETHWallet(7), BTCWallet(2)
	c.Supplied(w, "icp", "100000000000", ICPFee)
	c.Supplied(w, "usdc.icp", "5000000000", TokenFee)
	c.Supplied(both, "icp", "1000000000000", ICPFee) // 50,000 USD beside 1 BTC
	c.All(KindInflow, c.InflowTo(AccountOf(c.Cluster, w), "icp", PurposeSupply, "100000000"))
	c.Time(1000)
	b := c.Payment()
	sweep := At(&c.State.Outflows, b.Outflows[0])
	bad := sweep
	bad.Fee = Must(fixed.Add(bad.Gross, bad.Gross))
	bad.Charge = fixed.New(1) // its settlement subtracts the fee from the amount
	PayoutsOf(c.State).Outflows.Put(bad.ID, bad)
	final := FinalFact{Batch: b.ID, Outcome: OutcomePaid, TxID: "tx", Fee: fixed.New(ICPFee), Height: c.Block + 1, Block: "x"}
	c.Some(2, KindFinal, final)
	for range 2 {
		if code := c.Say(2, KindFinal, final); code != Broken {
			t.Fatal(code)
		}
	}
	for _, a := range c.State.Assets {
		if why := c.State.OutflowsHalt + c.State.HaltOf(a.ID); (why != "") != (a.Chain == ICP) {
			t.Errorf("%s: halt %q", a.ID, why)
		}
	}
	if code := c.Ask(w, c.BorrowUSDT("1000000000")); code != Halted {
		t.Errorf("a loan against the halted chain's assets: %s", code)
	}
	if code := c.Ask(both, c.BorrowUSDT("40000000000")); code != Halted {
		t.Errorf("a loan that Bitcoin alone does not cover: %s", code)
	}
	o := c.State.NextOutflow
	c.Accepts(both, c.BorrowUSDT("30000000000"))
	if code := c.Ask(both, c.Payout(address.ActionWithdraw, "btc", "50000000", PayeeBTC(1), "10000")); code != Halted {
		t.Errorf("a withdrawal that leaves the loan to the halted chain's assets: %s", code)
	}
	if code := c.Ask(both, lockCommand(c.Cluster, 0, "btc", "50000000")); code != Halted {
		t.Errorf("a bond that leaves the loan to the halted chain's assets: %s", code)
	}
	spent, id := c.State.View(), AccountOf(c.Cluster, both)
	if code := LendingOf(spent).MoveSupply(id, AccountOf(c.Cluster, w), "btc", Num("50000000")); code != OK || LendingOf(spent).ActorGates(id) != Halted {
		t.Errorf("a liquidator who leaves the loan to the halted chain's assets: %s, %s", code, LendingOf(spent).ActorGates(id))
	}
	if c.Time(1000); c.StateOf(o) != Planned {
		t.Errorf("a loan against Bitcoin is %s", c.StateOf(o))
	}

	PayoutsOf(c.State).Outflows.Put(sweep.ID, sweep)
	p := LiftProposal("icp", FlagHalt)
	p.Halt = c.State.HaltCause("icp")
	c.Voted(p)
	nothingIsHalted(c.Cluster)
	if code := c.Say(2, KindFinal, final); code != OK {
		t.Errorf("without the bug: %s", code)
	}
	c.Accepts(w, c.BorrowUSDT("1000000000"))
}

func TestPanicInAPlanHaltsOnlyItsChain(t *testing.T) {
	NeedsRules3(t)
	c, _, w := Lent(t)
	id := c.State.NextOutflow
	c.Accepts(w, c.BorrowUSDT("1000000000"))
	bad := At(&c.State.Outflows, id)
	bad.To = "no address"
	PayoutsOf(c.State).Outflows.Put(id, bad)
	btc := c.WithdrawBTC(w, "1000000")
	c.Tick(5000)
	if c.State.OutflowsHalt != "" || !strings.Contains(c.State.HaltOf("usdt.eth"), "plan of chain eth") || c.StateOf(btc.ID) != Planned || c.State.Panics.Count != 1 {
		t.Errorf("halt %q, of USDT %q, bitcoin is %s, %d panics", c.State.OutflowsHalt, c.State.HaltOf("usdt.eth"), c.StateOf(btc.ID), c.State.Panics.Count)
	}
}

func TestPanicInASimpleLoanHaltsNothing(t *testing.T) {
	NeedsRules3(t)
	c, _, _ := Lent(t)
	for i := range 2 {
		w := BTCWallet(20 + i)
		c.Run(Command{Intent: w.Sign(c.LoanText(w, 3, func(*address.Command) {}))})
	}
	ids := Keys(&c.State.Loans)
	bad := At(&c.State.Loans, ids[0])
	bad.To = "no address"
	LoanRows(&c.State.Loans).Put(ids[0], bad)
	for _, id := range ids {
		c.Deposit(id, "btc", PurposeSupply, bad.Collateral.String())
	}
	c.Tick(15_000)
	nothingIsHalted(c)
	if first, second := At(&c.State.Loans, ids[0]).Phase, At(&c.State.Loans, ids[1]).Phase; first != LoanWaiting || second != LoanGranted || c.State.Panics.Count == 0 {
		t.Errorf("the loans are %s and %s after %d panics", first, second, c.State.Panics.Count)
	}
}

// What a panic in each kind of attestation halts.
func TestScopeOfAPanicInAnAttestation(t *testing.T) {
	NeedsRules3(t)
	base, _, _, b := PlannedWithdrawal(t)
	for name, tc := range map[string]struct {
		kind  Kind
		body  any
		chain string // empty for all payouts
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
		s := base.State.View()
		s.ExecuteWith(Marshal(Command{Attestation: NewAttestation(base.Keys[0], s.Cluster, 1<<40, tc.kind, tc.body)}), panickingVerdicts{})
		if CustodyOf(s).Broken() != (tc.chain == "") {
			t.Errorf("%s: all payouts: %q", name, s.OutflowsHalt)
		}
		for _, a := range s.Assets {
			if (s.HaltOf(a.ID) != "") != (a.Chain == tc.chain) {
				t.Errorf("%s: halt of %s: %q", name, a.ID, s.HaltOf(a.ID))
			}
		}
	}
}
