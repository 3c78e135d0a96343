package ledger_test

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// ratedLoan is an escrow loan of 25,000 USDT for 73 days, a fifth of a year, under the model genesis.
type ratedLoan struct {
	*Market
	lender MarketUser
	id     ledger.AccountID
}

func newRatedLoan(t *testing.T, version uint64, supply float64) *ratedLoan {
	m := &ratedLoan{Market: NewMarket(t, UnderRules(version), WithEscrows, ShortDelays)}
	m.lender, m.id = m.Funded(USDTPool, supply), EscrowOf(m.Cluster, BTCWallet(500), 0)
	return m
}

func (m *ratedLoan) open() ledger.Code {
	w := BTCWallet(500)
	return m.Cluster.Run(ledger.Command{Intent: w.Sign(m.EscrowText(w, 0, func(c *address.Command) { c.Blocks = 73 * 144 }))})
}

func (m *ratedLoan) fund() {
	coin := m.EscrowCoin(m.id, 100_000_000)
	m.skip(6)
	m.Attest(ledger.KindInflow, coin)
	for i := range 2 {
		m.Attest(ledger.KindCosign, m.Acknowledgment(m.id, i))
	}
	m.Run(20 * MarketMinute)
}

// skip passes blocks and their time, and accrues interest at least once a day.
func (m *ratedLoan) skip(blocks int) {
	for ; blocks > 0; blocks -= 144 {
		rounds := min(blocks, 144)*10*MarketMinute - MarketMinute
		m.Round += rounds
		m.State.Millis += uint64(rounds) * 15_000
		m.State.Raw = m.State.Millis
		m.Run(MarketMinute)
	}
}

func (m *ratedLoan) skipToDue() {
	m.skip(int(m.Escrow(m.id).Contract.Terms.Due() - At(&m.State.Tips, ledger.Bitcoin).Height))
}

func (m *ratedLoan) debt() fixed.Int { return m.State.EscrowDebt(m.Escrow(m.id)) }

// The lender's withdrawal takes the variable rate to 309%.
func TestLendersEarnWhatAnEscrowLoanIsCharged(t *testing.T) {
	m := newRatedLoan(t, ledger.NewestRules, 30_000)
	m.Ok(m.open())
	quoted, _ := m.State.EscrowTotalDue(m.Escrow(m.id))
	m.fund()
	m.PaidWithin(MarketHour, m.Take(m.lender, address.ActionWithdraw, USDTPool, 4_999))
	total, _ := m.State.EscrowTotalDue(m.Escrow(m.id))
	market, _ := m.State.Market(USDTPool)
	wantAbout(t, "the supply rate in bps", wholeUSDT(Must(fixed.DivFloor(market.Pool.SupplyRate, fixed.New(1e17)))), 810)
	m.Restart()
	if m.skipToDue(); m.debt() != total || quoted.Less(total) {
		t.Errorf("the debt at the due height is %s, but %s was shown before the payout and %s after it", m.debt(), quoted, total)
	}
	wantAbout(t, "the debt at 9%", wholeUSDT(total), 25_450)
	wantAbout(t, "the lender", int(m.Has(m.lender, USDTPool)), 25_405)
	wantAbout(t, "the treasury's interest", wholeUSDT(At(&m.State.Pools, USDTPool).Treasury.Interest), 45)
}

func TestLendersEarnFixedAndVariableInterestTogether(t *testing.T) {
	m := newRatedLoan(t, ledger.NewestRules, 50_000)
	m.Ok(m.open())
	m.fund()
	m.PaidWithin(MarketHour, m.Take(m.Funded("sol", 400), address.ActionBorrow, USDTPool, 20_000))
	m.skipToDue()
	market, _ := m.State.Market(USDTPool)
	wantAbout(t, "the debt, with 8.9% on the variable part", wholeUSDT(market.Borrowed), 45_807)
	wantAbout(t, "the claims", wholeUSDT(market.Supplied), wholeUSDT(market.Borrowed)+wholeUSDT(market.Pool.Cash))
}

func TestEscrowLoanStaysWithinTheOptimalUtilization(t *testing.T) {
	m := newRatedLoan(t, ledger.NewestRules, 27_100)
	if code := m.open(); code != ledger.NoLiquidity {
		t.Fatalf("a loan of 92.3%% of the pool: %s", code)
	}
	m.Funded(USDTPool, 100)
	m.Ok(m.open())
	m.PaidWithin(MarketHour, m.Take(m.lender, address.ActionWithdraw, USDTPool, 100))
	if m.fund(); m.Escrow(m.id).Code != ledger.NoLiquidity {
		t.Fatalf("after a withdrawal the loan is %s", m.Escrow(m.id).Phase)
	}
	m.Funded(USDTPool, 100)
	if m.Run(MarketMinute); m.Escrow(m.id).Phase != ledger.EscrowActive {
		t.Errorf("after a deposit the loan still waits: %s", m.Escrow(m.id).Code)
	}
}

func TestOpenEscrowLoansConvertToTheDefaultRate(t *testing.T) {
	for supply, atVote := range map[float64]int{25_010: 25_750, 50_000: 25_145} { // the ceiling, and 5.8% a year
		t.Run(fmt.Sprint(supply), func(t *testing.T) {
			m := newRatedLoan(t, 4, supply)
			m.Ok(m.open())
			m.fund()
			m.skip(73 * 144 / 2)
			m.VoteRules(LatestRules())
			m.Restart()
			wantAbout(t, "the debt after the vote", wholeUSDT(m.debt()), atVote)
			m.skipToDue()
			wantAbout(t, "the debt at the due height", wholeUSDT(m.debt()), atVote+225)
		})
	}
}

func TestEscrowRateIsFixedAtTheOpening(t *testing.T) {
	l := escrowCluster(t, UnderRules(4), func(g *ledger.Genesis) { g.Params.SetSeconds = 5 })
	vote := func(bps string) ledger.Proposal { return SetProposal("", ledger.SettingEscrowFixedRate, bps) }
	l.wantCode(l.Propose(0, vote("1200")), ledger.BadParam)
	l.VoteRules(LatestRules())
	l.wantCode(l.Propose(0, vote("3001")), ledger.BadParam)
	l.Voted(vote("1200"))
	l.RefreshFees()
	l.wantCode(l.open(0), ledger.OK)
	l.Voted(vote("3000"))
	l.grant()
	l.Pass(10 * 86_400)
	l.want("the debt without blocks", l.debt(), 25_000)
	l.mineTo(l.tip() + 2_190)
	l.about("the debt after half a month", l.debt(), 25_125)
	l.RefreshFees()
	l.repay(20_100)
	l.mineTo(l.tip() + 2_190)
	l.about("a fifth of the debt after a month", l.debt(), 5_050)
}

func TestConvertedLiquidationThatIsUndoneStaysBelowTheCeiling(t *testing.T) {
	l := activeEscrow(t, UnderRules(4), ShortDelays, func(g *ledger.Genesis) { g.Pools[1].Base, g.Pools[1].S2 = 60_000, 30_000 })
	l.Pass(20 * 86_400)
	l.RunFor(3 * 3600)
	l.mineTo(l.terms().Due())
	l.wantCode(l.liquidate(), ledger.OK)
	l.VoteRules(LatestRules())
	l.RunFor(2 * 3600)
	l.wantPhase(ledger.EscrowActive)
	l.mineTo(l.terms().Exit - 1)
	l.want("the debt", l.debt(), inDollars(l.terms().Ceiling(l.tip())))
	l.running()
}
