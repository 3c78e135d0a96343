package ledger

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// earning is a cluster whose USDT treasury has earned interest on a loan of 20,000 for a month.
type earning struct {
	*cluster
	lender, borrower, operator wallet
}

func newEarning(t *testing.T, change ...func(*Genesis)) earning {
	dear := func(g *Genesis) {
		g.Params.DeviationBps = 10_000
		for i := range g.Pools {
			g.Pools[i].Base, g.Pools[i].RF = 5_000, 5_000
		}
	}
	e := earning{operator: ethWallet(9)}
	e.cluster, e.lender, e.borrower = lent(t, append([]func(*Genesis){shortDelays, dear}, change...)...)
	e.accepts(e.borrower, e.borrowUSDT("20000000000"))
	e.settle()
	e.wait(30 * 86_400)
	e.open(e.operator)
	return e
}

func (e earning) grant(amount fixed.Int) Proposal {
	return Proposal{Kind: ProposeTreasury, Text: "costs", Pool: usdtPool, Grants: []Grant{{Account: accountOf(e.cluster, e.operator), Amount: amount}}}
}

func (e earning) wantRefusal(p Proposal, words string) {
	e.t.Helper()
	if code, why := e.propose(0, p), e.s.WhyNot(p); code != BadParam || !strings.Contains(why, words) {
		e.t.Errorf("%s, %q; want a refusal with %q", code, why, words)
	}
}

func (e earning) paid() fixed.Int {
	return lendingOf(e.s).SuppliedIn(accountOf(e.cluster, e.operator), usdtPool)
}

func TestTreasuryPaysItsIncomeAboveTheReserve(t *testing.T) {
	e := newEarning(t)
	before := e.s.Treasury(usdtPool)
	debt := lendingOf(e.s).OwedIn(accountOf(e.cluster, e.borrower), usdtPool)
	if before.Reserve != must(fixed.MulDivCeil(debt, fixed.New(50), fixed.Bps)) || before.Payable.Less(n("300000000")) ||
		before.Balance.Less(must(fixed.Add(before.Payable, before.Reserve))) {
		t.Fatalf("with a debt of %s: %+v", debt, before)
	}
	e.wantRefusal(e.grant(must(fixed.Add(before.Payable, n("1")))), "at most")

	e.carried(e.grant(before.Payable))
	if e.runFor(30); !e.paid().IsZero() {
		t.Fatal("paid before the delay")
	}
	e.runFor(45)
	after := e.s.Treasury(usdtPool)
	if after.Paid != before.Payable || e.paid().Less(lessOrZero(before.Payable, n("2"))) || n("1000000").Less(after.Payable) || after.Balance.Less(after.Reserve) {
		t.Fatalf("the operator has %s, and the treasury is %+v: %+v", e.paid(), after, e.lastDecided())
	}
	if isIdle(e.s.Accounts.at(accountOf(e.cluster, e.operator))) {
		t.Error("the operator's account counts as empty, and could be pruned")
	}
	id := e.leave(e.operator, 300)
	if e.settle(); e.state(id) != Paid {
		t.Errorf("the operator's withdrawal is %s", e.state(id))
	}
}

func TestTreasuryPaysNoWindfalls(t *testing.T) {
	e := newEarning(t)
	before := e.s.Treasury(usdtPool)
	x := &execution{s: e.s}
	lendingOf(e.s).Sync()
	// A settlement, a fine and a stranger's coins.
	lender := accountOf(e.cluster, e.lender)
	x.lending().SettleClaim(lender, "btc", n("1000000"), e.s.settlementPrices(Settlement{}))
	e.accepts(e.lender, e.lock(0, usdtPool, "1000000000"))
	bond := e.s.BondID(e.s.Epoch().Members[0].ID, usdtPool)
	x.fine(bond, e.s.Bonds.at(bond), true)
	e.s.Solvency.put(usdtPool, Solvency{Unattributed: n("700000000")})
	if code := x.payouts().CarryOutAct(ProposeBook, OutflowAct{Asset: usdtPool, Amount: n("700000000")}); code != OK {
		t.Fatal(code)
	}
	after := e.s.Treasury(usdtPool)
	if after.Balance.Less(must(fixed.Add(before.Balance, n("2199000000")))) || must(fixed.Add(before.Interest, before.Fees)).Less(after.Payable) {
		t.Errorf("before %+v, after %+v", before, after)
	}
}

func TestTreasuryMakesUpLossesBeforeItPaysAgain(t *testing.T) {
	e := newEarning(t)
	// A fine has left more in the treasury than the loss will take.
	e.accepts(e.lender, e.lock(0, usdtPool, "10000000000"))
	bond := e.s.BondID(e.s.Epoch().Members[0].ID, usdtPool)
	(&execution{s: e.s}).fine(bond, e.s.Bonds.at(bond), true)
	e.btcAt("2000000000000")
	e.runFor(120)
	e.btcAt("2000000000000")
	e.accepts(e.lender, e.liquidate(e.borrower, "max", "", "0"))
	if v := e.s.Treasury(usdtPool); v.Losses.Less(v.Interest) || v.Balance.Less(n("5000000000")) || !v.Payable.IsZero() {
		t.Errorf("after the write-off: %+v", v)
	}
	if v := e.s.Treasury("btc"); v.Fees.IsZero() || v.Payable.IsZero() {
		t.Errorf("the liquidation fee is not income: %+v", v)
	}
}

func TestTreasuryVoteFailsInTrouble(t *testing.T) {
	for words, trouble := range map[string]func(earning){
		"halted": func(e earning) { e.carried(Proposal{Kind: ProposeStop, Text: "x", Flag: FlagHalt, Pool: usdtPool}) },
		"deficit": func(e earning) {
			p := e.s.Pools.at(usdtPool)
			p.Deficit = n("1")
			e.s.Pools.put(usdtPool, p)
		},
		"exceed their collateral": func(e earning) { e.btcAt("2000000000000") },
	} {
		t.Run(words, func(t *testing.T) {
			e := newEarning(t)
			e.carried(e.grant(n("1000000")))
			trouble(e)
			price := e.s.Prices.at("btc").Low.String()
			for range 6 {
				e.beat()
				e.btcAt(price)
			}
			if d := e.lastDecided(); d.Proposal.Kind != ProposeTreasury || d.How != DecidedRefused || !e.paid().IsZero() {
				t.Errorf("the operator has %s after %+v", e.paid(), d)
			}
			e.wantRefusal(e.grant(n("2000000")), words)
		})
	}
}

func TestTreasuryVoteWaitsForPrices(t *testing.T) {
	e := newEarning(t, func(g *Genesis) { g.Params.LiquidationAge = 30 })
	e.carried(e.grant(n("1000000")))
	for range 8 {
		e.beat()
	}
	if e.s.Ballots.len() != 1 || !e.paid().IsZero() {
		t.Fatalf("without prices, the operator has %s after %+v", e.paid(), e.s.Decided)
	}
	for range 5 {
		e.refresh()
		e.beat()
	}
	if e.paid().IsZero() {
		t.Errorf("with prices: %+v", e.s.Decided)
	}
}

func TestDepositorsCanAlwaysVetoATreasuryVote(t *testing.T) {
	e := newEarning(t)
	p := e.grant(n("1000000"))
	e.carried(p)
	e.accepts(e.lender, address.Command{Action: address.ActionObject, Proposal: p.Hash()})
	if e.runFor(75); e.s.Params.DepositorVeto || e.lastDecided().How != DecidedVetoed || !e.paid().IsZero() {
		t.Errorf("the operator has %s after %+v", e.paid(), e.lastDecided())
	}
}

func TestTreasuryVoteNeedsOpenAccountsAndLeavesLossCover(t *testing.T) {
	e := newEarning(t)
	stranger := e.grant(n("1"))
	stranger.Grants[0].Account = strings.Repeat("ab", 16)
	e.wantRefusal(stranger, "is not open")
	twice := e.grant(n("1"))
	twice.Grants = append(twice.Grants, twice.Grants[0])
	if code := e.propose(0, twice); code != Malformed {
		t.Errorf("one account twice: %s", code)
	}
	e.s.Params.LossCoverBps = e.s.CoverBps()
	e.wantRefusal(e.grant(n("100000000")), "first-loss cover")
}

// Release 67cac61 cannot decode these, or does not know their names.
func TestMarketVotesAndRequestsNeedVersion4(t *testing.T) {
	c, lender, _ := lent(t, func(g *Genesis) { g.Version = 3 })
	floored := c.s.Pools.at(usdtPool).Param
	floored.CapDayFloor = n("1")
	for _, x := range []struct {
		p    Proposal
		want Code
	}{
		{Proposal{Kind: ProposeTreasury, Text: "x", Pool: usdtPool, Grants: []Grant{{Account: accountOf(c, lender), Amount: n("1")}}}, Malformed},
		{Proposal{Kind: ProposeAsset, Text: "x", Add: &Addition{Asset: &c.s.Assets[0], Pool: &floored}}, Malformed},
		{setting1(usdtPool, "cap_day_floor", "1"), BadParam},
		{setting1("", "float_discount_bps", "1"), BadParam},
		{setting1(Bitcoin, "max_rate", "30000"), BadParam},
		{setting1(Solana, "max_rate", "300000"), UnknownPool},
	} {
		if code := c.propose(0, x.p); code != x.want {
			t.Errorf("%+v: %s, want %s", x.p, code, x.want)
		}
	}
	if code := c.ask(lender, address.Command{Action: address.ActionRefillFloat, Pool: usdtPool, Amount: c.s.Grammar().MaxAmount(usdtPool)}); code != Malformed {
		t.Errorf("Refill float: %s", code)
	}
	if p := c.s.Pools.at(usdtPool); p.TreasuryShares.IsZero() || p.Treasury != (Pool{}).Treasury {
		t.Errorf("the treasury has %s shares and the statement %+v", p.TreasuryShares, p.Treasury)
	}
}
