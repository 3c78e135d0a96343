package ledger_test

import (
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// earning is a cluster whose USDT treasury has earned interest on a loan of 20,000 for a month.
type earning struct {
	*Cluster
	lender, borrower, operator Wallet
}

func newEarning(t *testing.T, change ...func(*Genesis)) earning {
	dear := func(g *Genesis) {
		g.Params.DeviationBps = 10_000
		for i := range g.Pools {
			g.Pools[i].Base, g.Pools[i].RF = 5_000, 5_000
		}
	}
	e := earning{operator: ETHWallet(9)}
	e.Cluster, e.lender, e.borrower = Lent(t, append([]func(*Genesis){ShortDelays, dear}, change...)...)
	e.Accepts(e.borrower, e.BorrowUSDT("20000000000"))
	e.Settle()
	waitForDelay(e.Cluster, 30*86_400)
	e.Open(e.operator)
	return e
}

func (e earning) grant(amount fixed.Int) Proposal {
	return Proposal{Kind: ProposeTreasury, Text: "costs", Pool: USDTPool, Grants: []Grant{{Account: AccountOf(e.Cluster, e.operator), Amount: amount}}}
}

func (e earning) wantRefusal(p Proposal, words string) {
	e.T.Helper()
	if code, why := e.Propose(0, p), e.State.WhyNot(p); code != BadParam || !strings.Contains(why, words) {
		e.T.Errorf("%s, %q; want a refusal with %q", code, why, words)
	}
}

func (e earning) paid() fixed.Int {
	return LendingOf(e.State).SuppliedIn(AccountOf(e.Cluster, e.operator), USDTPool)
}

func TestTreasuryPaysItsIncomeAboveTheReserve(t *testing.T) {
	e := newEarning(t)
	before := e.State.Treasury(USDTPool)
	debt := LendingOf(e.State).OwedIn(AccountOf(e.Cluster, e.borrower), USDTPool)
	if before.Reserve != Must(fixed.MulDivCeil(debt, fixed.New(50), fixed.Bps)) || before.Payable.Less(Num("300000000")) ||
		before.Balance.Less(Must(fixed.Add(before.Payable, before.Reserve))) {
		t.Fatalf("with a debt of %s: %+v", debt, before)
	}
	e.wantRefusal(e.grant(Must(fixed.Add(before.Payable, Num("1")))), "at most")

	e.Carried(e.grant(before.Payable))
	if e.RunFor(30); !e.paid().IsZero() {
		t.Fatal("paid before the delay")
	}
	e.RunFor(45)
	after := e.State.Treasury(USDTPool)
	if after.Paid != before.Payable || e.paid().Less(LessOrZero(before.Payable, Num("2"))) || Num("1000000").Less(after.Payable) || after.Balance.Less(after.Reserve) {
		t.Fatalf("the operator has %s, and the treasury is %+v: %+v", e.paid(), after, e.LastDecided())
	}
	if IsIdle(At(&e.State.Accounts, AccountOf(e.Cluster, e.operator))) {
		t.Error("the operator's account counts as empty, and could be pruned")
	}
	id := e.Leave(e.operator, 300)
	if e.Settle(); e.StateOf(id) != Paid {
		t.Errorf("the operator's withdrawal is %s", e.StateOf(id))
	}
}

func TestTreasuryPaysNoWindfalls(t *testing.T) {
	e := newEarning(t)
	before := e.State.Treasury(USDTPool)
	x := NewExecution(e.State)
	LendingOf(e.State).Sync()
	// A settlement, a fine and a stranger's coins.
	lender := AccountOf(e.Cluster, e.lender)
	x.Lending().SettleClaim(lender, "btc", Num("1000000"), e.State.SettlementPrices(Settlement{}))
	e.Accepts(e.lender, lockCommand(e.Cluster, 0, USDTPool, "1000000000"))
	bond := e.State.BondID(e.State.Epoch().Members[0].ID, USDTPool)
	x.Fine(bond, At(&e.State.Bonds, bond), true)
	CustodyOf(e.State).Solvency.Put(USDTPool, Solvency{Unattributed: Num("700000000")})
	if code := x.Payouts().CarryOutAct(ProposeBook, OutflowAct{Asset: USDTPool, Amount: Num("700000000")}); code != OK {
		t.Fatal(code)
	}
	after := e.State.Treasury(USDTPool)
	if after.Balance.Less(Must(fixed.Add(before.Balance, Num("2199000000")))) || Must(fixed.Add(before.Interest, before.Fees)).Less(after.Payable) {
		t.Errorf("before %+v, after %+v", before, after)
	}
}

func TestTreasuryMakesUpLossesBeforeItPaysAgain(t *testing.T) {
	e := newEarning(t)
	// A fine has left more in the treasury than the loss will take.
	e.Accepts(e.lender, lockCommand(e.Cluster, 0, USDTPool, "10000000000"))
	bond := e.State.BondID(e.State.Epoch().Members[0].ID, USDTPool)
	NewExecution(e.State).Fine(bond, At(&e.State.Bonds, bond), true)
	btcAt(e.Cluster, "2000000000000")
	e.RunFor(120)
	btcAt(e.Cluster, "2000000000000")
	e.Accepts(e.lender, liquidateCommand(e.Cluster, e.borrower, "max", "", "0"))
	if v := e.State.Treasury(USDTPool); v.Losses.Less(v.Interest) || v.Balance.Less(Num("5000000000")) || !v.Payable.IsZero() {
		t.Errorf("after the write-off: %+v", v)
	}
	if v := e.State.Treasury("btc"); v.Fees.IsZero() || v.Payable.IsZero() {
		t.Errorf("the liquidation fee is not income: %+v", v)
	}
}

func TestTreasuryVoteFailsInTrouble(t *testing.T) {
	for words, trouble := range map[string]func(earning){
		"halted": func(e earning) { e.Carried(Proposal{Kind: ProposeStop, Text: "x", Flag: FlagHalt, Pool: USDTPool}) },
		"deficit": func(e earning) {
			p := At(&e.State.Pools, USDTPool)
			p.Deficit = Num("1")
			LendingOf(e.State).Pools.Put(USDTPool, p)
		},
		"exceed their collateral": func(e earning) { btcAt(e.Cluster, "2000000000000") },
	} {
		t.Run(words, func(t *testing.T) {
			e := newEarning(t)
			e.Carried(e.grant(Num("1000000")))
			trouble(e)
			price := At(&e.State.Prices, "btc").Low.String()
			for range 6 {
				beat(e.Cluster)
				btcAt(e.Cluster, price)
			}
			if d := e.LastDecided(); d.Proposal.Kind != ProposeTreasury || d.How != DecidedRefused || !e.paid().IsZero() {
				t.Errorf("the operator has %s after %+v", e.paid(), d)
			}
			e.wantRefusal(e.grant(Num("2000000")), words)
		})
	}
}

func TestTreasuryVoteWaitsForPrices(t *testing.T) {
	e := newEarning(t, func(g *Genesis) { g.Params.LiquidationAge = 30 })
	e.Carried(e.grant(Num("1000000")))
	for range 8 {
		beat(e.Cluster)
	}
	if e.State.Ballots.Len() != 1 || !e.paid().IsZero() {
		t.Fatalf("without prices, the operator has %s after %+v", e.paid(), e.State.Decided)
	}
	for range 5 {
		e.Refresh()
		beat(e.Cluster)
	}
	if e.paid().IsZero() {
		t.Errorf("with prices: %+v", e.State.Decided)
	}
}

func TestDepositorsCanAlwaysVetoATreasuryVote(t *testing.T) {
	e := newEarning(t)
	p := e.grant(Num("1000000"))
	e.Carried(p)
	e.Accepts(e.lender, address.Command{Action: address.ActionObject, Proposal: p.Hash()})
	if e.RunFor(75); e.State.Params.DepositorVeto || e.LastDecided().How != DecidedVetoed || !e.paid().IsZero() {
		t.Errorf("the operator has %s after %+v", e.paid(), e.LastDecided())
	}
}

func TestTreasuryVoteNeedsOpenAccountsAndLeavesLossCover(t *testing.T) {
	e := newEarning(t)
	stranger := e.grant(Num("1"))
	stranger.Grants[0].Account = strings.Repeat("ab", 16)
	e.wantRefusal(stranger, "is not open")
	twice := e.grant(Num("1"))
	twice.Grants = append(twice.Grants, twice.Grants[0])
	if code := e.Propose(0, twice); code != Malformed {
		t.Errorf("one account twice: %s", code)
	}
	e.State.Params.LossCoverBps = e.State.CoverBps()
	e.wantRefusal(e.grant(Num("100000000")), "first-loss cover")
}

// Release 67cac61 cannot decode these, or does not know their names.
func TestMarketVotesAndRequestsNeedVersion4(t *testing.T) {
	c, lender, _ := Lent(t, func(g *Genesis) { g.Version = 3 })
	floored := At(&c.State.Pools, USDTPool).Param
	floored.CapDayFloor = Num("1")
	for _, x := range []struct {
		p    Proposal
		want Code
	}{
		{Proposal{Kind: ProposeTreasury, Text: "x", Pool: USDTPool, Grants: []Grant{{Account: AccountOf(c, lender), Amount: Num("1")}}}, Malformed},
		{Proposal{Kind: ProposeAsset, Text: "x", Add: &Addition{Asset: &c.State.Assets[0], Pool: &floored}}, Malformed},
		{SetProposal(USDTPool, "cap_day_floor", "1"), BadParam},
		{SetProposal("", "float_discount_bps", "1"), BadParam},
		{SetProposal(Bitcoin, "max_rate", "30000"), BadParam},
		{SetProposal(Solana, "max_rate", "300000"), UnknownPool},
	} {
		if code := c.Propose(0, x.p); code != x.want {
			t.Errorf("%+v: %s, want %s", x.p, code, x.want)
		}
	}
	if code := c.Ask(lender, address.Command{Action: address.ActionRefillFloat, Pool: USDTPool, Amount: c.State.Grammar().MaxAmount(USDTPool)}); code != Malformed {
		t.Errorf("Refill float: %s", code)
	}
	if p := At(&c.State.Pools, USDTPool); p.TreasuryShares.IsZero() || p.Treasury != (Pool{}).Treasury {
		t.Errorf("the treasury has %s shares and the statement %+v", p.TreasuryShares, p.Treasury)
	}
}
