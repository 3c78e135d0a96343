package ledger_test

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// newLossBesideDeficit gives the liquidator enough supply to book the loss under a deficit limit.
func newLossBesideDeficit(t *testing.T, version uint64) *comingLoss {
	m := newComingLoss(t, version)
	m.Send(m.liquidator, lossPool, 5_000)
	m.Run(2 * MarketMinute)
	return m
}

func (m *comingLoss) deficitLimit(u MarketUser) float64 {
	left, _ := LendingOf(m.State).MayWithdraw(At(&m.State.Accounts, u.ID), At(&m.State.Pools, lossPool))
	return m.Coins(lossPool, left)
}

func TestRefundedOlderWithdrawalCanBeRequestedAgain(t *testing.T) {
	for _, version := range []uint64{4, ledger.NewestRules} {
		t.Run(Decimal(version), func(t *testing.T) {
			m := newLossBesideDeficit(t, version)
			payout := m.withdraw(m.small, 9_990)
			loseCustody(m.Cluster, lossPool, "1000000000")
			m.book()
			if m.Run(MarketHour); m.StateOf(payout) == ledger.Paid {
				return
			}
			if code := m.Request(m.small, m.Payout(address.ActionWithdraw, lossPool, 100)); code != ledger.OK {
				t.Errorf("%s: the refunded lender may withdraw %.0f of %.0f USDC, and the passive one %.0f of %.0f",
					code, m.deficitLimit(m.small), m.Has(m.small, lossPool), m.deficitLimit(m.large), m.Has(m.large, lossPool))
			}
		})
	}
}

func TestRefundedNewerWithdrawalRestoresTheDeficitLimit(t *testing.T) {
	for _, state := range []string{"queued", "planned"} {
		t.Run(state, func(t *testing.T) {
			m := newLossBesideDeficit(t, 5)
			loseCustody(m.Cluster, lossPool, "12500000000")
			fail := func() { m.Run(MarketMinute) }
			if state == "planned" {
				fail = m.unminedWithdrawal(m.small, 8_900)
			} else {
				m.withdraw(m.small, 8_900)
			}
			m.book()
			fail()
			wantAbout(t, "the balance", int(m.Has(m.small, lossPool)), int(m.Has(m.large, lossPool)/9))
			wantAbout(t, "the limit", int(m.deficitLimit(m.small)), int(m.deficitLimit(m.large)/9))
			m.chargeDeficit()
			wantAbout(t, "the balance after the vote", int(m.Has(m.small, lossPool)), int(m.Has(m.large, lossPool)/9))
		})
	}
}

func TestLiquidationDoesNotRepayAQueuedBorrow(t *testing.T) {
	for _, payouts := range []string{"running", "paused"} {
		t.Run(payouts, func(t *testing.T) {
			kept := func(cancelFirst bool) (owner, passive float64) {
				m := &comingLoss{Market: NewMarket(t, UnderRules(ledger.NewestRules), ShortDelays, Soon), t: t}
				m.large, m.small, m.liquidator = m.Funded(lossPool, 50_000), m.Funded(lossPool, 50_000), m.Funded(lossPool, 20_001)
				m.borrower = m.Funded("sol", 300)
				second := m.Funded("sol", 550)
				m.PaidWithin(MarketHour, m.Take(m.borrower, address.ActionBorrow, lossPool, 30_000))
				m.PaidWithin(MarketHour, m.Take(second, address.ActionBorrow, lossPool, 26_000))
				queued := m.Take(second, address.ActionBorrow, lossPool, 10_500) // It waits for the daily cap.
				if m.Run(MarketMinute); payouts == "paused" {
					m.Some(1, ledger.KindPause, ledger.Pause{Seconds: 3_600})
				}
				m.Price["sol"] = 72
				m.Run(15 * MarketMinute)
				cancel := func() {
					if m.StateOf(queued) == ledger.Queued {
						m.cancel(second, queued)
					}
				}
				if cancelFirst {
					cancel()
				}
				g := m.State.Grammar()
				m.Ok(m.Request(m.small, address.Command{
					Action: address.ActionLiquidate, Pool: lossPool, CollateralPool: "sol", Amount: g.MaxAmount(lossPool), MaxFee: g.Amount("sol", "0"),
					Borrower: Must(core.HexBytes16(second.ID)),
				}))
				if cancelFirst || m.StateOf(queued) != ledger.Queued { // Supply repays all of the paid loan in both runs.
					m.Ok(m.Request(second, address.Command{
						Action: address.ActionRepayWithCollateral, Pool: lossPool, CollateralPool: "sol", Amount: g.MaxAmount(lossPool),
						Terms: address.OfferTerms{MinPrice: g.Amount(lossPool, "0"), Until: int64(m.State.Time() + 600)},
					}))
					m.Ok(m.Request(m.small, address.Command{
						Action: address.ActionFillOffer, Pool: lossPool, CollateralPool: "sol", Amount: g.MaxAmount(lossPool),
						Borrower: Must(core.HexBytes16(second.ID)), Offer: At(&m.State.Offers, Keys(&m.State.Offers)[0]).ID,
					}))
				}
				m.book()
				cancel()
				for _, u := range []MarketUser{m.small, second} {
					owner += m.Has(u, lossPool) + 72*m.Has(u, "sol") - m.Coins(lossPool, LendingOf(m.State).OwedIn(u.ID, lossPool))
				}
				return owner, m.Has(m.large, lossPool)
			}
			fairOwner, fairPassive := kept(true)
			if owner, passive := kept(false); passive < fairPassive-5 {
				t.Errorf("the owner keeps $%.0f instead of $%.0f, and the passive lender %.0f instead of %.0f", owner, fairOwner, passive, fairPassive)
			}
		})
	}
}

// loanAgainstUSDC opens a simple loan with an automatic return against 2,000 USDC, and funds it.
func (m *comingLoss) loanAgainstUSDC() MarketUser {
	m.Funded("icp", 2_000)
	owner, g := BTCWallet(50), m.State.Grammar()
	m.Ok(m.Cluster.Run(ledger.Command{Intent: owner.Sign(m.LoanText(owner, 0, func(c *address.Command) {
		p := m.Payout(address.ActionBorrow, "icp", 100)
		c.Pool, c.Amount, c.MaxFee, c.To = p.Pool, p.Amount, p.MaxFee, p.To
		c.CollateralPool, c.Collateral, c.RefundTo = lossPool, g.Amount(lossPool, "2000000000"), m.Payout("", lossPool, 1).To
		withAutoReturn(c)
	}))}))
	u := MarketUser{ID: LoanOf(m.Cluster, owner, 0)}
	m.Send(u, lossPool, 2_010)
	m.Run(5 * MarketMinute)
	return u
}

func TestAutomaticReturnSurvivesALossUnderADeficitLimit(t *testing.T) {
	for _, payout := range []string{"older", "newer"} {
		t.Run(payout, func(t *testing.T) {
			m := newLossBesideDeficit(t, 5)
			loan := m.loanAgainstUSDC()
			if payout == "newer" {
				loseCustody(m.Cluster, lossPool, "1000000000")
			}
			m.Attest(ledger.KindInflow, m.InflowTo(loan.ID, "icp", ledger.PurposeRepay, m.Units("icp", 101)))
			m.Until(MarketHour, func() bool { return m.Loan(loan.ID).Return.Repaid })
			for range 2 {
				m.Attest(ledger.KindClock, ledger.Clock{Millis: m.State.Millis + 7_500})
			}
			if m.StateOf(m.Loan(loan.ID).Return.Collateral.Outflow) != ledger.Queued {
				t.Fatal("the return is not queued")
			}
			if payout == "older" {
				loseCustody(m.Cluster, lossPool, "1000000000")
			}
			m.book()
			next := m.State.NextOutflow
			m.Run(2 * MarketHour)
			if left, made := m.Has(loan, lossPool), m.State.NextOutflow-next; left > 50 || made > 1 {
				t.Errorf("%.0f USDC are left after %d further payouts: %s", left, made, m.State.Returns(loan.ID)[0].Waits)
			}
			m.chargeDeficit()
			if m.Run(MarketHour); m.State.Returns(loan.ID)[0].State != ledger.ReturnComplete {
				t.Error("the return is incomplete after the vote")
			}
		})
	}
}

func TestRejectedLiquidationRefundsNoBorrow(t *testing.T) {
	m := newComingLoss(t, 5)
	m.Funded("icp", 2_000)
	queued, g := m.Take(m.small, address.ActionBorrow, "icp", 200), m.State.Grammar()
	code := m.Request(m.large, address.Command{
		Action: address.ActionLiquidate, Pool: "icp", CollateralPool: lossPool, Amount: g.MaxAmount("icp"), MaxFee: g.Amount(lossPool, "0"),
		Borrower: Must(core.HexBytes16(m.small.ID)),
	})
	if code != ledger.Healthy {
		t.Errorf("the liquidation got %s, want HEALTHY", code)
	}
	m.wantEnd(queued, ledger.Paid)
}

func TestOrderOfRefundsDoesNotShiftADeficit(t *testing.T) {
	m := newLossBesideDeficit(t, 5)
	first, second := m.withdraw(m.small, 9_990), m.withdraw(m.large, 45_000)
	loseCustody(m.Cluster, lossPool, "12500000000")
	m.cancel(m.small, first)
	m.cancel(m.small, m.withdraw(m.small, 8_000))
	m.cancel(m.large, second)
	m.Restart()
	wantAbout(t, "the limit", int(m.deficitLimit(m.small)), 9_000)
	m.wantEnd(m.withdraw(m.small, 8_990), ledger.Paid)
	m.chargeDeficit()
	m.wantSupply(81_000, 10)
}

func TestLiquidationRightAfterALossDoesNotRepayAQueuedBorrow(t *testing.T) {
	m := newLossBesideDeficit(t, 5)
	lender := m.Funded("icp", 10_000)
	m.wantEnd(m.Take(m.small, address.ActionBorrow, "icp", 930), ledger.Paid)
	m.Some(1, ledger.KindPause, ledger.Pause{Seconds: 3_600})
	queued := m.Take(m.small, address.ActionBorrow, "icp", 70)
	m.Price["icp"] = float64(At(&m.State.Pools, lossPool).Param.LT) / 1_000 / 1.005
	m.Price["sol"] = 15
	m.Run(15 * MarketMinute)
	m.book()
	g := m.State.Grammar()
	code := m.Request(lender, address.Command{
		Action: address.ActionLiquidate, Pool: "icp", CollateralPool: lossPool, Amount: g.MaxAmount("icp"), MaxFee: g.Amount(lossPool, "0"),
		Borrower: Must(core.HexBytes16(m.small.ID)),
	})
	debt := m.Coins("icp", LendingOf(m.State).OwedIn(m.small.ID, "icp"))
	if m.Run(MarketMinute); m.StateOf(queued) == ledger.Queued && debt < 70 {
		t.Errorf("a borrow of 70 ICP is still queued, but the liquidation (%s) has left a debt of %.0f", code, debt)
	}
}
