package ledger_test

import (
	"slices"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file has the greedy user's attempts to profit from the rules that protect an unlucky borrower.

const (
	defectProtectedLoss = "lenders pay for a loan that a signed payout has protected"
	defectCheapDebt     = "a remainder is more than the rules allow, or lacks its collateral"

	reachedWithheldPayout = "a payout that has delayed a liquidation is confirmed afterwards"
	reachedOwnRemainder   = "the greedy user leaves a remainder"
)

// withholdPayout has the greedy user borrow, and keep the signed payout from being mined while the collateral loses half
// of its value, at 0.7% a round. They then confirm it.
func (g *greedyWorld) withholdPayout() {
	const collateral = "sol"
	pool, usual := pickOne(g.wholeWorld, Bitcoin, USDTPool), g.prices[collateral]
	u := g.funded("the greedy user", 3_000, collateral)
	g.supply(g.liquidator.id, pool, g.worth(pool, 2_000))
	g.pass(65_000)
	g.settle()
	g.users = append(g.users, u)
	outflow := g.s.NextOutflow
	g.ask(u, g.plainPayout(address.ActionBorrow, pool, g.payable(pool, Must(fixed.MulDivFloor(g.s.MaxBorrow(u.id, pool), fixed.New(99), fixed.New(100)))), payeePlain))
	g.planPayouts()
	b := At(&g.s.Batches, At(&g.s.Outflows, outflow).Batch)
	if At(&g.s.Outflows, outflow).Account != u.id || b.ID == 0 || !g.reliablePrices() {
		return
	}
	delayed := false
	for g.prices[collateral] > usual/2 && g.owes(u) {
		g.prices[collateral] = g.prices[collateral] / 1_000 * 993
		g.pass(15_000)
		why, _ := g.s.LiquidationDelay(u.id)
		if delayed = delayed || why == "payout"; g.unhealthy(u) && slices.Contains(g.seizeFrom(u, g.liquidator), InsufficientBalance) {
			delayed = false // The law needs a liquidator who can pay.
			break
		}
	}
	f := g.finalFact(At(&g.s.Batches, b.ID), b.Newest())
	if g.attest(KindFinal, f); delayed && At(&g.s.Outflows, outflow).State == Paid {
		g.liquidateAll()
		if g.reach(reachedWithheldPayout); slices.Contains(g.defaulted, u.id) {
			g.breaks(defectProtectedLoss, "%.6s", u.id)
		}
	}
	g.prices[collateral] = usual
	g.pass(15_000)
	g.pass(65_000)
}

// leaveRemainder has the greedy user open a loan with a huge Max fee, and try to pass as much debt as possible on with it.
func (g *greedyWorld) leaveRemainder() {
	w, pool, collateral := g.wholeWorld, pickOne(g.wholeWorld, g.favorite, Bitcoin), "sol"
	amount, pledged := g.worth(pool, 1_000), g.worth(collateral, 4_000)
	c := g.plainPayout(address.ActionBorrow, pool, amount, payeePlain)
	c.AutoReturn, c.MaxFee = true, g.units(pool, g.worth(pool, 900))
	u, code := g.openLoanAs(g.accounts[0].wallet, c, collateral, pledged, g.newPayee(collateral, payeePlain))
	if code != OK {
		return
	}
	g.users = append(g.users, u)
	g.supply(u.id, collateral, pledged)
	for round := 0; round < 3 && At(&g.s.Loans, u.id).Outflow == 0; round++ {
		g.progress(1_000)
	}
	repay, _ := g.s.AddressOf(u.id, At(&g.s.Pools, pool).Chain, PurposeRepay)
	borrow := func() {
		g.ask(u, g.plainPayout(address.ActionBorrow, pool, g.worth(pool, pickOne[uint64](w, 50, 600)), payeePlain))
	}
	cancel := func() {
		g.ask(u, address.Command{Action: address.ActionCancelOutflow, Outflow: At(&g.s.Loans, u.id).Outflow})
	}
	switch g.rng.IntN(3) {
	case 0:
		borrow()
		cancel()
	case 1: // Only bitcoin is credited before the payout is planned.
		g.transfer(repay, pool, g.worth(pool, 400))
		cancel()
		g.mineUTXOChains(6)
		borrow()
	default:
		g.settle()
		g.transfer(repay, pool, g.worth(pool, pickOne[uint64](w, 985, 992, 999)))
	}
	g.settle()
	g.progress(15_000)
}

// checkRemainders verifies that a remainder is small, and takes twice the bonus along. Liquidators then watch its new account.
func (g *greedyWorld) checkRemainders(r Result) {
	for _, e := range r.Events {
		if e.Name != EventRemainderSettled {
			continue
		}
		f, l := Must(ParseOfferFill(e.Note)), At(&g.s.Loans, e.Account)
		if taker := (wholeUser{id: f.Filler}); !slices.Contains(g.remainders, taker) {
			g.remainders = append(g.remainders, taker)
		}
		margin := float64(2*At(&g.s.Pools, f.CollPool).Param.Bonus-core.BpsScale) / core.BpsScale
		debt := dollars(g.s, f.DebtPool, f.Repaid)
		if debt > dollars(g.s, l.Pool, l.Amount)*0.011 || dollars(g.s, f.CollPool, f.Sold) < debt*margin-1e-6 {
			g.breaks(defectCheapDebt, "%+v of %+v", f, l)
		}
		g.reach(reachedOwnRemainder)
	}
}
