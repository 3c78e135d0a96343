package payouts_test

import (
	"fmt"
	"math"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

const solanaUSDC = "usdc.sol"

// capMarket is a market in which a test reconciles one asset.
type capMarket struct {
	*Market
	asset string
}

func newCapMarket(t *testing.T, version uint64, asset string) capMarket {
	NeedsRules(t, max(version, 5))
	return capMarket{NewMarket(t, UnderRules(version)), asset}
}

// drainedMarket has a lender who has deposited ten units of coins and withdrawn five.
func drainedMarket(t *testing.T, version uint64, asset string, unit float64) (capMarket, MarketUser) {
	m := newCapMarket(t, version, asset)
	u := m.Funded(asset, 10*unit)
	if asset == "btc" {
		m.Run(MarketHour) // Only a final coin can pay.
	}
	m.reconcile()
	m.pay(u, address.ActionWithdraw, 5*unit)
	return m, u
}

// plan requests a payout, and returns its batch once the signers' check of the caps has passed.
func (m capMarket) plan(u MarketUser, action string, coins float64) Batch {
	m.T.Helper()
	id := m.Take(u, action, m.asset, coins)
	if !m.Until(5*MarketMinute, func() bool { return m.StateOf(id) != Queued }) {
		m.T.Fatalf("a payout of %g %s is still queued", coins, m.asset)
	}
	if err := m.State.CapsKept(m.BatchOf(id).ID); err != nil {
		m.T.Fatal(err)
	}
	return m.BatchOf(id)
}

func (m capMarket) pay(u MarketUser, action string, coins float64) {
	m.T.Helper()
	m.PaidWithin(2*MarketHour, m.plan(u, action, coins).Outflows[0])
}

// answer attests the books less some coins for the open check, and returns how much more the daily cap then lets out.
func (m capMarket) answer(missing float64) float64 {
	c := At(&m.State.Solvency, m.asset).Open
	held := LessOrZero(Must(fixed.Add(m.State.Books(m.asset), c.Owed)), Num(m.Units(m.asset, missing)))
	_, before := PayoutsOf(m.State).Caps(m.asset)
	m.Counts(m.asset, *c, held.String())
	_, after := PayoutsOf(m.State).Caps(m.asset)
	return m.Coins(m.asset, LessOrZero(Must(fixed.Add(before.Drawn, after.Surplus)), Must(fixed.Add(after.Drawn, before.Surplus))))
}

func (m capMarket) reconcile() float64 {
	m.Run(MarketMinute + 1)
	return m.answer(0)
}

// refills checks what the next reconciliation refills. Fees may take 1% of it.
func (m capMarket) refills(when string, want float64) {
	m.T.Helper()
	if got := m.reconcile(); got > want || got < want*0.99 {
		m.T.Errorf("%s: the cap is refilled by %g %s, want %g", when, got, m.asset, want)
	}
}

func TestRoundTripsDoNotExhaustTheCaps(t *testing.T) {
	for _, c := range []struct{ genesis, voted uint64 }{{4, 4}, {4, LatestRules()}, {LatestRules(), LatestRules()}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			NeedsRules(t, c.voted)
			m := newCapMarket(t, c.genesis, solanaUSDC)
			m.Funded(solanaUSDC, 150_000)
			borrower, u := m.Funded("sol", 900), m.Funded(solanaUSDC, 5_100)
			if c.voted != c.genesis {
				m.VoteRules(c.voted)
				m.Run(MarketHour)
			}
			for range 12 {
				m.pay(u, address.ActionWithdraw, 5_000)
				m.Send(u, solanaUSDC, 5_000)
				m.Until(MarketHour, func() bool { return m.Has(u, solanaUSDC) > 5_000 })
				m.reconcile()
			}
			loan := m.Take(borrower, address.ActionBorrow, solanaUSDC, 30_000)
			expected := m.State.ExpectedAfterCaps(At(&m.State.Outflows, loan))
			if paid := m.PaidWithin(2*MarketMinute, loan); paid != (c.voted > 4) || paid != (expected == 0) {
				t.Errorf("the loan is %s, and was expected to wait until %d", m.StateOf(loan), expected)
			}
		})
	}
}

func TestFinalDepositRefillsTheCapsOnce(t *testing.T) {
	for asset, unit := range map[string]float64{"btc": 0.125, "eth": 2, USDTPool: 5_000, "sol": 50, solanaUSDC: 5_000, "icp": 1_000} {
		t.Run(asset, func(t *testing.T) {
			m, u := drainedMarket(t, LatestRules(), asset, unit)
			m.refills("by a deposit that met full buckets", 0)
			m.Send(u, asset, unit)
			if !Numbered(At(&m.State.Pools, asset).Chain) {
				m.refills("before the deposit or its sweep is final", 0)
			}
			m.Restart()
			m.Run(MarketHour)
			m.Restart()
			m.refills("after an hour without reconciliations", unit)
			m.refills("a second time", 0)
		})
	}
}

func TestRepaymentsAndSuspendedDepositsRefillTheCaps(t *testing.T) {
	m, u := drainedMarket(t, LatestRules(), solanaUSDC, 5_000)
	borrower := m.Funded("sol", 900)
	m.pay(borrower, address.ActionBorrow, 10_000)
	m.Attest(KindInflow, m.InflowTo(borrower.ID, solanaUSDC, PurposeRepay, m.Units(solanaUSDC, 4_000)))
	m.Run(2 * MarketMinute)
	m.refills("by a repayment", 4_000)

	m.Send(u, solanaUSDC, 500_000)
	m.Run(2 * MarketMinute)
	m.reconcile()
	if hour, day := PayoutsOf(m.State).Caps(solanaUSDC); At(&m.State.Pools, solanaUSDC).Suspended.IsZero() || hour.Surplus.Less(hour.Drawn) || day.Surplus.Less(day.Drawn) {
		t.Errorf("after a deposit beyond the supply cap, %s and %s are drawn", hour.Drawn, day.Drawn)
	}
}

func TestCheckThatPredatesADepositDoesNotRefillTheCaps(t *testing.T) {
	m, u := drainedMarket(t, LatestRules(), "btc", 0.125)
	f := m.InflowTo(u.ID, "btc", PurposeSupply, m.Units("btc", 0.125))
	f.Height -= 6
	m.Attest(KindInflow, f)
	if got := m.answer(0.125); got != 0 || At(&m.State.Solvency, "btc").Good == 0 {
		t.Errorf("the cap is refilled by %g, or the check failed", got)
	}
	m.refills("by the next check", 0.125)
}

func TestFalseDepositDoesNotRefillTheCaps(t *testing.T) {
	m, u := drainedMarket(t, LatestRules(), solanaUSDC, 5_000)
	m.Send(u, solanaUSDC, 5_000)
	m.Run(3 * MarketMinute)
	m.plan(u, address.ActionWithdraw, 6_000)
	if got := m.answer(5_000); got != 0 || m.State.HaltOf(solanaUSDC) != "" {
		t.Errorf("a shortage that a payout may explain refills %g, or halts the asset", got)
	}
	m.Run(2 * MarketMinute)
	if got := m.answer(5_000); got != 0 || m.State.HaltOf(solanaUSDC) == "" {
		t.Errorf("a certain shortage refills %g, or does not halt the asset", got)
	}
	CustodyOf(m.State).SetHalt(solanaUSDC, "")
	m.refills("after operators have made up for the shortage", 0)
}

func TestReversedDepositDoesNotRefillTheCaps(t *testing.T) {
	for name, c := range map[string]struct {
		rounds        int
		before, after float64 // refills before the reversal, and after the deposit has confirmed again
	}{"before finality": {0, 0, 0.125}, "after finality": {MarketHour, 0, 0.125}, "after its refill": {MarketHour, 0.125, 0}} {
		t.Run(name, func(t *testing.T) {
			m, u := drainedMarket(t, LatestRules(), "btc", 0.125)
			f := m.InflowTo(u.ID, "btc", PurposeSupply, m.Units("btc", 0.125))
			m.Attest(KindInflow, f)
			if m.Run(c.rounds); c.before > 0 {
				m.refills("before the reversal", c.before)
			}
			m.Undo(f)
			m.Run(MarketHour)
			m.refills("after the reversal", 0)
			f.Height, f.Block = f.Height+1, "another"
			m.Attest(KindInflow, f)
			m.refills("after it has confirmed again", c.after)
		})
	}
}

func TestInflowDuringAnEmergencyDoesNotRefillTheCaps(t *testing.T) {
	for name, begin := range map[string]func(*Cluster){
		"halt of the asset": func(c *Cluster) { CustodyOf(c.State).SetHalt("btc", "vote: test") },
		"global halt":       func(c *Cluster) { CustodyOf(c.State).SetHalt("", "vote: test") },
		"disaster recovery": recoverFromDisaster,
	} {
		t.Run(name, func(t *testing.T) {
			m, u := drainedMarket(t, LatestRules(), "btc", 0.125)
			begin(m.Cluster)
			f := m.InflowTo(u.ID, "btc", PurposeSupply, m.Units("btc", 0.125))
			f.Height -= 6
			m.Attest(KindInflow, f)
			m.refills("during it", 0)
			CustodyOf(m.State).SetHalt("", "")
			m.refills("later", 0)
		})
	}
}

func TestDepositBeforeTheVoteDoesNotRefillTheCaps(t *testing.T) {
	NeedsRules(t, 5)
	m, u := drainedMarket(t, 4, "btc", 0.125)
	m.Send(u, "btc", 0.125)
	m.VoteRules(LatestRules())
	m.Run(MarketHour)
	if m.reconcile(); At(&m.State.Solvency, "btc").Inflow != (custody.NetInflow{}) {
		t.Errorf("the inflow is %+v", At(&m.State.Solvency, "btc").Inflow)
	}
}

func TestRevertedPayoutRefillsTheCaps(t *testing.T) {
	for version, want := range map[uint64]float64{4: 0, NewestRules: 2} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			m, u := drainedMarket(t, version, "eth", 2)
			m.Mined[m.State.NextBatch] = true // The market must not confirm it.
			b := m.plan(u, address.ActionWithdraw, 2)
			m.Attest(KindSpent, m.SpentFact(b))
			m.Attest(KindFinal, m.FinalFact(b, OutcomeReverted))
			m.refills("after the revert", want)
			m.refills("a second time", 0)
		})
	}
}

func TestSignersCheckTheNetOutflow(t *testing.T) {
	m := newCapMarket(t, LatestRules(), solanaUSDC)
	u := m.Funded(solanaUSDC, 190_000)
	for range 4 {
		m.pay(u, address.ActionWithdraw, 50_000)
		m.Send(u, solanaUSDC, 50_000)
		m.Run(2 * MarketMinute)
		m.reconcile()
	}
	if gross := m.Coins(solanaUSDC, m.State.DrawnBetween(solanaUSDC, 0, m.State.Millis, "")); math.Round(gross) != 200_000 {
		t.Errorf("operators' local limits count %g", gross)
	}

	// A bug refills the buckets without any inflow. That of the past hours must not excuse it.
	m.Run(MarketHour)
	for i := range 3 {
		PayoutsOf(m.State).Buckets.Put(solanaUSDC, payouts.Buckets{Millis: m.State.Millis})
		id := m.Take(u, address.ActionWithdraw, solanaUSDC, 50_000)
		m.PaidWithin(MarketHour, id)
		if err := m.State.CapsKept(m.BatchOf(id).ID); (err != nil) != (i == 2) {
			t.Errorf("the check of payout %d returns %v", i+1, err)
		}
	}
}

func (m capMarket) skipToNextDay() {
	millis := core.DayMillis - m.State.Millis%core.DayMillis
	m.Round += int(millis / 15_000)
	m.State.Millis += millis
	m.State.Raw = m.State.Millis
	m.Run(MarketMinute)
}

func (m capMarket) surplus() float64 {
	_, day := PayoutsOf(m.State).Caps(m.asset)
	return math.Round(m.Coins(m.asset, day.Surplus) / 1_000)
}

func TestOneLargeRoundTripDoesNotDelayALoan(t *testing.T) {
	for _, version := range []uint64{5, NewestRules} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			m := newCapMarket(t, version, solanaUSDC)
			m.Funded(solanaUSDC, 100_000)
			borrower := m.Funded("sol", 900)
			m.reconcile()
			m.skipToNextDay()
			m.skipToNextDay()
			visitor := m.Funded(solanaUSDC, 60_000)
			m.reconcile()
			m.reconcile()
			m.pay(visitor, address.ActionWithdraw, 59_999)
			loan := m.Take(borrower, address.ActionBorrow, solanaUSDC, 30_000)
			expected := m.State.ExpectedAfterCaps(At(&m.State.Outflows, loan))
			if paid := m.PaidWithin(10*MarketMinute, loan); paid != (version > 5) || paid != (expected == 0) {
				t.Errorf("the loan is %s, and was expected to wait until %d", m.StateOf(loan), expected)
			}
		})
	}
}

func TestSurplusLastsUntilTheEndOfTheNextDay(t *testing.T) {
	m := newCapMarket(t, NewestRules, solanaUSDC)
	m.skipToNextDay()
	u := m.Funded(solanaUSDC, 30_000)
	m.reconcile()
	m.skipToNextDay()
	m.Funded(solanaUSDC, 20_000)
	m.reconcile()
	m.pay(u, address.ActionWithdraw, 10_000) // It spends the older part.
	for _, thousands := range []float64{40, 20, 0} {
		if m.Restart(); m.surplus() != thousands {
			t.Errorf("the surplus is %g thousand, want %g", m.surplus(), thousands)
		}
		m.skipToNextDay()
	}
	if Has(&m.State.Buckets, solanaUSDC) {
		t.Error("idle buckets stay in the state")
	}
}

func TestHaltEndsTheSurplus(t *testing.T) {
	for _, asset := range []string{solanaUSDC, ""} {
		m := newCapMarket(t, NewestRules, solanaUSDC)
		m.Funded(solanaUSDC, 30_000)
		if m.reconcile(); m.surplus() != 30 {
			t.Fatalf("the surplus is %g thousand", m.surplus())
		}
		CustodyOf(m.State).SetHalt(asset, "vote: test")
		m.Run(MarketMinute)
		if CustodyOf(m.State).SetHalt(asset, ""); m.surplus() != 0 {
			t.Errorf("a halt of %q leaves %g thousand", asset, m.surplus())
		}
	}
}

// Three payouts of nearly the whole cap are more than signers accept without the surplus.
func TestSignersAcceptWhatTheSurplusPays(t *testing.T) {
	m := newCapMarket(t, NewestRules, solanaUSDC)
	u := m.Funded(solanaUSDC, 190_000)
	m.reconcile()
	for range 3 {
		m.pay(u, address.ActionWithdraw, 59_000)
	}
}

// Two lenders have had their quarter of the daily bucket. A third withdraws and deposits the same coins.
func TestReturnedCoinsDoNotDelayOtherLenders(t *testing.T) {
	for _, version := range []uint64{5, NewestRules} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			m := newCapMarket(t, version, solanaUSDC)
			a, b, visitor := m.Funded(solanaUSDC, 30_000), m.Funded(solanaUSDC, 30_000), m.Funded(solanaUSDC, 60_000)
			m.reconcile()
			m.skipToNextDay()
			m.skipToNextDay()
			m.pay(a, address.ActionWithdraw, 15_000)
			m.pay(b, address.ActionWithdraw, 15_000)
			m.Run(13 * MarketHour) // Both buckets are full again.
			m.pay(visitor, address.ActionWithdraw, 59_000)
			m.Send(visitor, solanaUSDC, 59_500)
			m.Run(2 * MarketMinute)
			m.reconcile()
			m.reconcile()
			first, second, start := m.Take(a, address.ActionWithdraw, solanaUSDC, 1_000), m.Take(b, address.ActionWithdraw, solanaUSDC, 1_000), m.Round
			surplus, expected := m.surplus(), m.State.ExpectedAfterCaps(At(&m.State.Outflows, second))
			m.Until(2*MarketHour, func() bool { return m.StateOf(first) != Queued && m.StateOf(second) != Queued })
			if minutes := (m.Round - start) / MarketMinute; minutes > 5 {
				t.Errorf("two payouts of 1,000 waited %d minutes beside a surplus of %g thousand; ExpectedAfterCaps was %d", minutes, surplus, expected)
			}
		})
	}
}
