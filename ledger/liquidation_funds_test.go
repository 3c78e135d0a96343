package ledger_test

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// closedMarket has a pooled loan and an escrow loan of 25,000 USDT each, which a crash has made unhealthy. The
// liquidator supplies 1,000 USDT, and one of the two limits has suspended their further 70,000.
type closedMarket struct {
	*Market
	lender, borrower, liquidator MarketUser
	escrow                       ledger.AccountID
}

func newClosedMarket(t *testing.T, version uint64, limit ledger.Code) closedMarket {
	m := closedMarket{Market: NewMarket(t, UnderRules(version), WithEscrows, func(g *ledger.Genesis) {
		if guarded(g); limit == ledger.Uncovered {
			g.Params.TheftCoverBps = 12_500
		}
	})}
	for i := range 4 {
		vouch(m.Cluster, i, 80_000_000)
	}
	w := BTCWallet(500)
	m.escrow, m.borrower, m.liquidator = EscrowOf(m.Cluster, w, 0), m.User("btc", 0.45), m.User(USDTPool, 1_000)
	m.lender = m.Funded(USDTPool, map[ledger.Code]float64{ledger.SupplyCap: 190_000, ledger.Uncovered: 120_000}[limit])
	m.Ok(m.Cluster.Run(ledger.Command{Intent: w.Sign(m.EscrowText(w, 0, func(c *address.Command) {
		c.Collateral = m.State.Grammar().Amount("btc", "50000000")
	}))}))
	coin := m.EscrowCoin(m.escrow, 50_000_000)
	m.Run(MarketHour)
	m.Attest(ledger.KindInflow, coin)
	for i := range 2 {
		m.Attest(ledger.KindCosign, m.Acknowledgment(m.escrow, i))
	}
	if !m.PaidWithin(MarketHour, m.Take(m.borrower, address.ActionBorrow, USDTPool, 25_000)) {
		t.Fatal("the loan is not paid out")
	}
	m.Price["btc"] = 68_000
	m.Send(m.liquidator, USDTPool, 70_000)
	m.Run(30 * MarketMinute)
	if m.suspended().Reason != string(limit) {
		t.Fatalf("the suspended balance is %+v", m.suspended())
	}
	return m
}

func (m closedMarket) suspended() ledger.Suspended {
	return At(&m.State.Suspense, m.liquidator.ID+"/"+USDTPool)
}

func (m closedMarket) pool() ledger.Pool { return At(&m.State.Pools, USDTPool) }

func (m closedMarket) liquidatePooled() ledger.Code {
	cmd := m.LiquidateEscrow(m.escrow)
	cmd.Borrower, cmd.AutoWithdrawTo = Must(core.HexBytes16(m.borrower.ID)), address.CAIP10{}
	return m.Ask(m.liquidator.Wallet, cmd)
}

func (m closedMarket) wantUSDT(what string, got fixed.Int, want float64) {
	if m.T.Helper(); math.Abs(m.Coins(USDTPool, got)-want) > 5 {
		m.T.Errorf("%s is %.2f USDT, want about %.0f", what, m.Coins(USDTPool, got), want)
	}
}

func (m closedMarket) claimSats() uint64 {
	claims := Must(m.State.Claims())
	return claims[slices.IndexFunc(claims, func(c ledger.Claim) bool { return c.Account == m.liquidator.ID })].Sats
}

func TestSuspendedFundsPayForLiquidationsAfterTheVote(t *testing.T) {
	for _, limit := range []ledger.Code{ledger.SupplyCap, ledger.Uncovered} {
		t.Run(string(limit), func(t *testing.T) {
			m := newClosedMarket(t, 4, limit)
			if a, b := m.liquidatePooled(), m.Request(m.liquidator, m.LiquidateEscrow(m.escrow)); a != ledger.InsufficientBalance || b != a {
				t.Fatalf("under version 4, the results are %s and %s", a, b)
			}
			m.VoteRules(LatestRules())
			m.Run(MarketMinute)
			before := m.pool()
			m.Ok(m.liquidatePooled())
			e, _ := m.Event(ledger.EventLiquidated)
			record := Must(ledger.ParseLiquidation(e.Note))
			Must(ledger.ExplainLiquidation(record))
			spent := m.Coins(USDTPool, record.Seizure.Repaid) - 1_000
			m.wantUSDT("the recorded part", record.FromSuspended, spent)
			m.wantUSDT("the new cash", LessOrZero(m.pool().Cash, before.Cash), spent)

			m.Ok(m.Request(m.liquidator, m.LiquidateEscrow(m.escrow)))
			for i := range 2 {
				m.Attest(ledger.KindCosign, m.Cosignature(m.escrow, i))
			}
			c := m.Escrow(m.escrow).Collection
			m.Attest(ledger.KindForeign, ledger.ForeignFact{
				Chain: ledger.Bitcoin, Resource: c.Coins[0].Outpoint, TxID: c.TxID, Height: At(&m.State.Tips, ledger.Bitcoin).Height, Block: "b",
			})
			m.wantUSDT("the new cash after the collection", LessOrZero(m.pool().Cash, before.Cash), spent+25_000)
			m.wantUSDT("the fall in supply", LessOrZero(before.SupplyShares, m.pool().SupplyShares), 1_000)
			m.wantUSDT("the suspended rest", m.suspended().Amount, 45_000-spent)
		})
	}
}

func TestSuspendedFundsReturnFromAnUndoneLiquidation(t *testing.T) {
	m := newClosedMarket(t, 5, ledger.Uncovered)
	held, claim, cover := m.suspended(), m.claimSats(), m.State.TheftCoverBps()
	m.Ok(m.Request(m.liquidator, m.LiquidateEscrow(m.escrow)))
	if m.claimSats() > claim+1 || m.State.TheftCoverBps() < cover {
		t.Errorf("the claim went from %d to %d, and the cover from %d to %d", claim, m.claimSats(), cover, m.State.TheftCoverBps())
	}
	for range 2 { // The lender takes all cash.
		m.Take(m.lender, address.ActionWithdraw, USDTPool, m.Coins(USDTPool, m.State.WithdrawLimit(m.lender.ID, USDTPool).Amount))
	}
	m.wantUSDT("the cash", m.pool().Cash, 0)
	m.Restart()
	m.Run(MarketHour + MarketMinute)
	if m.Escrow(m.escrow).Phase != ledger.EscrowActive || m.suspended() != held || m.Has(m.liquidator, USDTPool) > 1_001 || !m.pool().Missing.IsZero() {
		t.Errorf("%+v are suspended instead of %+v, and %f are supplied", m.suspended(), held, m.Has(m.liquidator, USDTPool))
	}
}

func TestSuspendedFundsSpareTheCollateralOfAnIndebtedLiquidator(t *testing.T) {
	m := newClosedMarket(t, 5, ledger.SupplyCap)
	m.Funded("usdc.sol", 5_000)
	m.PaidWithin(MarketHour, m.Take(m.liquidator, address.ActionBorrow, "usdc.sol", 600))
	for name, bar := range map[string]func(*ledger.State){
		"pledged": func(s *ledger.State) { LendingOf(s).Pledges.Put(USDTPool+"/"+m.liquidator.ID, s.Millis) },
		"frozen":  func(s *ledger.State) { p := m.pool(); p.Frozen = true; LendingOf(s).Pools.Put(USDTPool, p) },
		"insolvent": func(s *ledger.State) {
			LendingOf(s).Accounts.Put(m.liquidator.ID, At(&s.Accounts, m.liquidator.ID).WithPosition(ledger.Position{Pool: USDTPool}))
		},
	} {
		s := m.State.View()
		bar(s)
		m.wantUSDT("what can pay if "+name, s.SuspendedForLiquidations(m.liquidator.ID, USDTPool), 0)
	}
	m.Ok(m.Request(m.liquidator, m.LiquidateEscrow(m.escrow)))
	m.wantUSDT("the supply spent", m.Escrow(m.escrow).Collection.FromSupply(), 0)
}

func TestSuspendedFundsMustBeFinalAndSurviveDust(t *testing.T) {
	m := NewMarket(t, UnderRules(ledger.NewestRules))
	u, small := m.User("btc", 3), m.User("btc", 0.00005)
	want := func(u MarketUser, btc float64) {
		t.Helper()
		if got := m.Coins("btc", m.State.SuspendedForLiquidations(u.ID, "btc")); got != btc {
			t.Errorf("%g BTC can pay, want %g", got, btc)
		}
	}
	want(u, 0)
	m.Run(MarketHour)
	want(u, 3)
	want(small, 0.00005)
	m.Send(u, "btc", 0.00005)
	want(u, 3)
}

func TestMinCollateralKeepsDustLoansFromBeingFree(t *testing.T) {
	for _, versions := range [][2]uint64{{4, 4}, {4, LatestRules()}, {LatestRules(), LatestRules()}} {
		t.Run(fmt.Sprint(versions), func(t *testing.T) {
			m := NewMarket(t, UnderRules(versions[0]))
			m.Funded("usdc.sol", 20_000)
			u := m.Funded("icp", 5)
			loan := m.Take(u, address.ActionBorrow, "usdc.sol", 10)
			m.Attest(ledger.KindClock, ledger.Clock{Millis: m.State.Millis + 1_000})
			m.Ok(m.Request(u, address.Command{Action: address.ActionCancelOutflow, Outflow: loan})) // A base unit of debt remains.
			if versions[1] > versions[0] {
				m.VoteRules(versions[1])
				m.Run(MarketMinute)
			}
			code := m.Request(u, m.Payout(address.ActionWithdraw, "icp", 4.99))
			if versions[1] == 4 {
				m.Ok(code)
				return
			}
			limit := m.State.WithdrawLimit(u.ID, "icp")
			if code != ledger.BelowMinCollateral || limit.By != code {
				t.Fatalf("the result is %s, and the limit is %+v", code, limit)
			}
			payout := m.Take(u, address.ActionWithdraw, "icp", m.Coins("icp", limit.Amount))
			m.Price["icp"] = 4.9
			if !m.PaidWithin(MarketHour, payout) || math.Abs(m.Has(u, "icp")-2) > 1e-6 {
				t.Fatalf("the payout is %s, and %g ICP remain instead of 2", m.StateOf(payout), m.Has(u, "icp"))
			}
			quote := m.State.QuoteRepayment(u.ID, "usdc.sol", nil)
			m.Attest(ledger.KindInflow, m.InflowTo(u.ID, "usdc.sol", ledger.PurposeRepay, quote.Send.String()))
			m.Run(5 * MarketMinute)
			m.Take(u, address.ActionWithdraw, "icp", 2)
		})
	}
}

func TestMissingSuspendedCoinsBuyNoCollateral(t *testing.T) {
	m := newClosedMarket(t, 5, ledger.SupplyCap)
	m.Counts(USDTPool, *At(&m.State.Solvency, USDTPool).Open, LessOrZero(m.State.Books(USDTPool), m.suspended().Amount).String())
	if m.State.HaltOf(USDTPool) == "" {
		t.Fatal("the shortage has not halted the asset")
	}
	m.Run(3 * MarketHour)
	if m.liquidatePooled() == ledger.OK {
		btc := m.Has(m.liquidator, "btc")
		paid := m.PaidWithin(3*MarketHour, m.Take(m.liquidator, address.ActionWithdraw, "btc", btc*0.99))
		t.Errorf("coins that custody lacks bought %g BTC during the halt (paid out: %v)", btc, paid)
	}
}
