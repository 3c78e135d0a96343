package ledger_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/node/history"
)

const lossPool = "usdc.sol"

// comingLoss has lenders of 90,000 and 10,000 USDC, and a loan whose liquidation will cost them 10%.
type comingLoss struct {
	*Market
	t                                  *testing.T
	large, small, liquidator, borrower MarketUser
}

func newComingLoss(t *testing.T, version uint64) *comingLoss {
	m := &comingLoss{Market: NewMarket(t, UnderRules(version), ShortDelays, Soon), t: t}
	m.large, m.small, m.liquidator = m.Funded(lossPool, 90_000), m.Funded(lossPool, 10_000), m.Funded(lossPool, 20_001)
	m.borrower = m.Funded("sol", 300)
	m.PaidWithin(MarketHour, m.Take(m.borrower, address.ActionBorrow, lossPool, 30_000))
	m.Price["sol"] = 72
	m.Run(15 * MarketMinute)
	return m
}

func (m *comingLoss) book() {
	g := m.State.Grammar()
	m.Ok(m.Request(m.liquidator, address.Command{
		Action: address.ActionLiquidate, Pool: lossPool, CollateralPool: "sol", Amount: g.MaxAmount(lossPool), MaxFee: g.Amount("sol", "0"),
		Borrower: Must(core.HexBytes16(m.borrower.ID)),
	}))
}

func (m *comingLoss) withdraw(u MarketUser, coins float64) uint64 {
	return m.Take(u, address.ActionWithdraw, lossPool, coins)
}

func (m *comingLoss) cancel(u MarketUser, payout uint64) {
	m.Ok(m.Request(u, address.Command{Action: address.ActionCancelOutflow, Outflow: payout}))
}

func (m *comingLoss) wantSupply(large, small int) {
	m.t.Helper()
	wantAbout(m.t, "the large lender", int(m.Has(m.large, lossPool)), large)
	wantAbout(m.t, "the small lender", int(m.Has(m.small, lossPool)), small)
}

func (m *comingLoss) wantEnd(payout uint64, want ledger.OutflowState) {
	m.t.Helper()
	if !m.Until(MarketHour, func() bool { return m.StateOf(payout) == want }) {
		m.t.Fatalf("payout %d is %s, want %s", payout, m.StateOf(payout), want)
	}
}

func TestCanceledWithdrawalBearsTheLoss(t *testing.T) {
	for version, want := range map[uint64][2]int{4: {89_990, 10}, ledger.NewestRules: {81_000, 9_000}} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			m := newComingLoss(t, version)
			first, second := m.withdraw(m.large, 45_000), m.withdraw(m.large, 44_990)
			m.Restart()
			m.book()
			m.cancel(m.large, first)
			m.cancel(m.large, second)
			m.wantSupply(want[0], want[1])
		})
	}
}

func TestWithdrawalIsPaidAfterALossOnlyIfItsAccountCoversIt(t *testing.T) {
	m := newComingLoss(t, ledger.NewestRules)
	covered, uncovered := m.withdraw(m.large, 10_000), m.withdraw(m.small, 9_500)
	m.book()
	m.wantEnd(covered, ledger.Paid)
	m.wantEnd(uncovered, ledger.Refunded)
	m.wantSupply(71_000, 9_000)
}

func TestCollateralDoesNotCoverAWithdrawal(t *testing.T) {
	m := newComingLoss(t, ledger.NewestRules)
	m.Funded("icp", 2_000)
	m.wantEnd(m.Take(m.small, address.ActionBorrow, "icp", 200), ledger.Paid)
	payout := m.withdraw(m.small, 8_200) // The remaining 1,620 USDC secure $1,000, but 800 would not.
	m.book()
	if code := PayoutsOf(m.State).PlanGates(At(&m.State.Outflows, payout)); code != ledger.OK {
		t.Fatalf("the gates fail before the loss is covered: %s", code)
	}
	locked := At(&m.State.Outflows, payout).Shares
	m.wantEnd(payout, ledger.Refunded)
	if got := At(&m.State.Outflows, payout).Shares; got != locked {
		t.Errorf("the payout took collateral before its refund: it has %s shares, want %s", got, locked)
	}
	m.wantSupply(81_000, 9_000)
}

func TestNettedBorrowBearsTheLoss(t *testing.T) {
	for _, canceled := range []bool{true, false} {
		m := newComingLoss(t, ledger.NewestRules)
		m.Send(m.small, "sol", 500)
		m.Run(2 * MarketMinute)
		claim := m.claim(m.small)
		payout := m.Take(m.small, address.ActionBorrow, lossPool, 12_000)
		wantAbout(t, "the claim", m.claim(m.small), claim)
		m.book()
		supply, debt := 0, 3_000
		if canceled {
			m.cancel(m.small, payout)
			supply, debt = 9_000, 0
		} else {
			m.wantEnd(payout, ledger.Paid)
		}
		m.wantSupply(81_000, supply)
		wantAbout(t, "the debt", wholeUSDT(LendingOf(m.State).OwedIn(m.small.ID, lossPool)), debt)
	}
}

func TestHistoryShowsHowAPayoutWasCovered(t *testing.T) {
	m := newComingLoss(t, ledger.NewestRules)
	m.Send(m.small, "sol", 500)
	m.Run(2 * MarketMinute)
	h := &recordedRun{t: t, whole: history.Open(history.Config{}), recorder: history.NewRecorder(m.State.Frozen())}
	m.Observe = func(s *ledger.State, r ledger.Result) { h.whole.Applied(h.recorder.Record(s, r)) }
	m.withdraw(m.large, 10_000)
	borrow := m.Take(m.small, address.ActionBorrow, lossPool, 12_000)
	m.book()
	m.wantEnd(borrow, ledger.Paid)
	charged := map[string]int{}
	for _, u := range []MarketUser{m.large, m.small} {
		h.read(h.whole, m.State.Frozen(), u.ID, func(step history.Step, move history.Movement) {
			if move.Kind == "" {
				charged[fmt.Sprint(step.Entries[move.Entry].Event.Name, move.Balance)] -= int(move.Amount.Int64() / 1e6)
			}
		})
	}
	wantAbout(t, "the supply taken", charged[fmt.Sprint(ledger.EventCoveredBySupply, history.Supplied)], 1_000)
	wantAbout(t, "the debt added", charged[fmt.Sprint(ledger.EventCoveredByDebt, history.Debt)], 1_000)
}

// claim returns an account's insurance claim in dollars.
func (m *comingLoss) claim(u MarketUser) int {
	for _, c := range Must(m.State.Claims()) {
		if c.Account == u.ID {
			return int(c.Sats / 1_000)
		}
	}
	return 0
}

func TestQueuedWithdrawalCountsOnceAndLeavesTheRateAlone(t *testing.T) {
	m := newComingLoss(t, ledger.NewestRules)
	before, _ := m.State.Market(lossPool)
	m.withdraw(m.large, 45_000)
	m.withdraw(m.large, 44_999)
	after, _ := m.State.Market(lossPool)
	if after.Pool.BorrowRate != before.Pool.BorrowRate || after.Pool.SupplyRate != before.Pool.SupplyRate {
		t.Errorf("the borrow rate went from %s to %s", before.Pool.BorrowRate, after.Pool.BorrowRate)
	}
	wantAbout(t, "the cash", wholeUSDT(after.Pool.Cash), 0)
	wantAbout(t, "the use of the supply cap", wholeUSDT(after.Capped), wholeUSDT(before.Capped))
	wantAbout(t, "the claim", m.claim(m.large), 90_000)
	m.book()
	wantAbout(t, "the claim after the loss", m.claim(m.large), 81_000)
}

// unminedWithdrawal returns a function that has a planned withdrawal fail and be refunded.
func (m *comingLoss) unminedWithdrawal(u MarketUser, coins float64) (fail func()) {
	payout := m.withdraw(u, coins)
	m.Mined[m.State.NextBatch] = true
	m.wantEnd(payout, ledger.Planned)
	return func() {
		b := m.Payment()
		failed := m.FinalFact(b, ledger.OutcomeExpired)
		failed.TxID, failed.Fee = "", fixed.Int{}
		m.Agreed(ledger.ProposeCancel, ledger.OutflowAct{Batch: b.ID, Outcome: core.VoteRefund})
		m.Attest(ledger.KindFinal, failed)
		m.wantEnd(payout, ledger.Refunded)
	}
}

// The other lenders have borne all of the loss, so version 5 charges it twice.
func TestPlannedWithdrawalThatFailsAfterALoss(t *testing.T) {
	for version, treasury := range map[uint64]int{5: 1_111, ledger.NewestRules: 0} {
		m := newComingLoss(t, version)
		fail := m.unminedWithdrawal(m.small, 9_999)
		m.book()
		fail()
		m.wantSupply(80_000, 10_000-treasury)
		wantAbout(t, "the treasury", wholeUSDT(At(&m.State.Pools, lossPool).TreasuryBalance()), treasury)
	}
}

func TestWithdrawalOfVersion4FinishesUnderIt(t *testing.T) {
	m := newComingLoss(t, 4)
	payout := m.withdraw(m.large, 50_000) // It waits for the daily cap.
	m.VoteRules(LatestRules())
	m.Run(2 * MarketMinute)
	m.book()
	m.cancel(m.large, payout)
	m.wantSupply(82_000, 8_000)
}

func TestWithdrawalOfEverythingLeavesNoInterestBehind(t *testing.T) {
	m := newComingLoss(t, ledger.NewestRules)
	all := m.Payout(address.ActionWithdraw, lossPool, 100)
	all.Amount = m.State.Grammar().MaxAmount(lossPool)
	m.Ok(m.Request(m.small, all))
	m.wantEnd(m.State.NextOutflow-1, ledger.Paid)
	if left := At(&m.State.Accounts, m.small.ID).Positions; len(left) > 0 {
		t.Errorf("the account keeps %+v", left)
	}
}

func TestQueuedWithdrawalsBearADeficitOnce(t *testing.T) {
	c, stayer, _ := Lent(t, UnderRules(ledger.NewestRules), Soon)
	early, late := lenderOf(c, 8, 100_000), lenderOf(c, 9, 100_000)
	c.Refresh()
	first := c.Leave(early, 50_000)
	loseCustody(c, USDTPool, "30000000000")
	second := c.Leave(late, 50_000)
	c.Carried(StopProposal(USDTPool, ledger.FlagWithdrawOff))
	socialised(c, USDTPool)
	c.Accepts(early, address.Command{Action: address.ActionCancelOutflow, Outflow: first})
	c.Accepts(late, address.Command{Action: address.ActionCancelOutflow, Outflow: second})
	for i, w := range []Wallet{stayer, early, late} {
		wantAbout(t, fmt.Sprint("lender ", i), usdtOf(c, w), 90_000)
	}
}

// chargeDeficit passes both socialise votes.
func (m *comingLoss) chargeDeficit() {
	p := ledger.Proposal{Kind: ledger.ProposeSocialise, Text: "x", Pool: lossPool}
	m.Carried(p)
	m.Run(1)
	for i := range 3 {
		m.Yes(i, p)
	}
	if m.Run(2); !At(&m.State.Pools, lossPool).Deficit.IsZero() {
		m.t.Fatal("the deficit was not socialized")
	}
}

func TestFailedWithdrawalBearsADeficitOnce(t *testing.T) {
	for _, version := range []uint64{4, ledger.NewestRules} {
		t.Run(Decimal(version), func(t *testing.T) {
			m := newComingLoss(t, version)
			loseCustody(m.Cluster, lossPool, "12000000000")
			fail := m.unminedWithdrawal(m.small, 8_900)
			m.chargeDeficit()
			fail()
			m.wantSupply(81_000, 9_000)
		})
	}
}

func TestCoverRespectsTheDeficitLimit(t *testing.T) {
	m := newLossBesideDeficit(t, 5)
	loseCustody(m.Cluster, lossPool, "12500000000")
	payout := m.withdraw(m.small, 8_990)
	m.book()
	m.Run(10 * MarketMinute)
	m.chargeDeficit()
	kept := m.Has(m.small, lossPool)
	if m.StateOf(payout) == ledger.Paid {
		kept += 8_990
	}
	if passive := m.Has(m.large, lossPool) / 9; kept > passive+5 {
		t.Errorf("of 10,000 USDC, the lender who ran keeps %.0f and the passive one %.0f", kept, passive)
	}
}

func TestSupplyDoesNotRepayAQueuedBorrow(t *testing.T) {
	m := newComingLoss(t, ledger.NewestRules)
	g := m.State.Grammar()
	m.Send(m.small, "sol", 500)
	m.Run(2 * MarketMinute)
	borrow, all := borrowBesideSupply(m.Market, m.small, 10_000), g.MaxAmount(lossPool)
	m.Request(m.small, address.Command{Action: address.ActionRepayFromSupply, Pool: lossPool, Amount: all})
	m.Ok(m.Request(m.small, address.Command{
		Action: address.ActionRepayWithCollateral, Pool: lossPool, CollateralPool: "sol", Amount: all,
		Terms: address.OfferTerms{MinPrice: g.Amount(lossPool, "0"), Until: int64(m.State.Time() + 600)},
	}))
	m.Request(m.large, address.Command{
		Action: address.ActionFillOffer, Pool: lossPool, CollateralPool: "sol", Amount: all,
		Borrower: Must(core.HexBytes16(m.small.ID)), Offer: At(&m.State.Offers, Keys(&m.State.Offers)[0]).ID,
	})
	m.book()
	m.cancel(m.small, borrow)
	m.wantSupply(81_000, 9_000)
}

// borrowBesideSupply leaves an account with its supply and a queued borrow of the same asset.
func borrowBesideSupply(m *Market, u MarketUser, coins float64) uint64 {
	all := m.Payout(address.ActionWithdraw, lossPool, 100)
	all.Amount = m.State.Grammar().MaxAmount(lossPool)
	m.Ok(m.Request(u, all))
	borrow := m.Take(u, address.ActionBorrow, lossPool, coins)
	m.Ok(m.Request(u, address.Command{Action: address.ActionCancelOutflow, Outflow: borrow - 1}))
	return borrow
}

func TestNettingBesideOlderDebtKeepsTheBooks(t *testing.T) {
	for _, version := range []uint64{4, ledger.NewestRules} {
		t.Run(Decimal(version), func(t *testing.T) {
			m := NewMarket(t, UnderRules(version))
			m.Funded(lossPool, 2_000)
			u := m.Funded(lossPool, 8_000)
			m.Send(u, "sol", 100)
			m.Run(2 * MarketMinute)
			borrowBesideSupply(m, u, 328)
			for round := range 3 {
				m.Step()
				base := m.State
				for coins := 100.0; coins < 8_000; coins += 23 {
					m.State = base.View()
					if o := At(&m.State.Outflows, m.Take(u, address.ActionBorrow, lossPool, coins)); m.State.PayoutValue(o) != o.Gross {
						t.Fatalf("a new borrow of %g has a loss", coins)
					}
					if err := m.State.Check(); err != nil {
						t.Errorf("round %d, a borrow of %g: %v", round, coins, err)
						m.Run(2 * MarketMinute)
						return
					}
				}
				m.State = base
			}
		})
	}
}

func TestCanceledWithdrawalFreezesNoPool(t *testing.T) {
	m := newComingLoss(t, 5)
	loseCustody(m.Cluster, lossPool, "400000000") // 0.33% of the pool
	if At(&m.State.Pools, lossPool).Frozen {
		t.Fatal("the deficit alone freezes the pool")
	}
	m.cancel(m.large, m.withdraw(m.large, 45_000))
	if m.Run(MarketMinute); At(&m.State.Pools, lossPool).Frozen {
		t.Error("a canceled withdrawal has frozen the pool")
	}
}

func TestAutomaticReturnSurvivesALoss(t *testing.T) {
	for _, version := range []uint64{4, ledger.NewestRules} {
		t.Run(Decimal(version), func(t *testing.T) {
			m := newComingLoss(t, version)
			id := m.loanAgainstUSDC().ID
			m.Attest(ledger.KindInflow, m.InflowTo(id, "icp", ledger.PurposeRepay, m.Units("icp", 101)))
			m.Until(MarketHour, func() bool { return m.Loan(id).Return.Repaid })
			for range 2 {
				m.Attest(ledger.KindClock, ledger.Clock{Millis: m.State.Millis + 7_500})
			}
			if m.StateOf(m.Loan(id).Return.Collateral.Outflow) != ledger.Queued {
				t.Fatalf("the return is not queued: %+v", m.Loan(id))
			}
			m.book()
			m.Run(MarketHour)
			if got := m.State.Returns(id)[0]; got.State != ledger.ReturnComplete {
				t.Errorf("after a loss the return is %s", got.State)
			}
		})
	}
}

func TestCoverOfAnOlderPayoutRespectsTheDeficitLimit(t *testing.T) {
	m := newLossBesideDeficit(t, 5)
	m.withdraw(m.small, 5_000)
	loseCustody(m.Cluster, lossPool, "12000000000")
	m.book()
	keptBack := m.Has(m.small, lossPool) - m.deficitLimit(m.small)
	m.Run(10 * MarketMinute) // The payout may be paid or refunded.
	m.wantEnd(m.withdraw(m.small, math.Floor(min(m.deficitLimit(m.small), m.Has(m.small, lossPool)))), ledger.Paid)
	if left := m.Has(m.small, lossPool); left < keptBack-5 {
		t.Errorf("the limit kept %.0f USDC back for the deficit, but only %.0f are left", keptBack, left)
	}
}
