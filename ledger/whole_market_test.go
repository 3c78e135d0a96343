package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file has the operations of the whole-ledger test that put the laws of whole_market_laws_test.go at risk.

// wholeMarketTopic is one of wholeTopics.
var wholeMarketTopic = []wholeOperation{
	(*wholeWorld).spendUnfinal, (*wholeWorld).spendUnfinal, (*wholeWorld).makeRoundTrip, (*wholeWorld).liquidateInFrozenPool,
	(*wholeWorld).changeMind, (*wholeWorld).failAfterLoss, (*wholeWorld).queueForInterest, (*wholeWorld).borrowAsInsurer,
}

// TestMarketLaws makes runs that concentrate on these laws, until each has been at risk.
func TestMarketLaws(t *testing.T) {
	if *InitialVersion < marketRules {
		t.Skip("earlier protocol versions break these laws")
	}
	t.Parallel()
	playUntil(t, wholeRun.playMarket, marketRules, 0, mostWholeRuns, marketGoals)
}

// TestMarketLawsFindKnownDefects proves the reach of those runs, which must break every law under protocol version 5.
func TestMarketLawsFindKnownDefects(t *testing.T) {
	if *InitialVersion < marketRules-1 {
		t.Skip("earlier protocol versions lack the rules that these laws correct")
	}
	t.Parallel()
	playUntil(t, wholeRun.playMarket, marketRules-1, 0, mostWholeRuns, marketDefects)
}

func (r wholeRun) playMarket(reached wholeCoverage) ([]string, wholeFailure) {
	r.extra = slices.Repeat(wholeMarketTopic, 2)
	return r.play(reached)
}

func (w *wholeWorld) newUser() wholeUser {
	u, _ := w.openAs(ETHWallet(1_000 + int(w.next())).ID)
	return u
}

// spendUnfinal has a user spend a fresh deposit of bitcoin, or the collateral that it frees as a repayment. The
// deposit may then be reversed.
func (w *wholeWorld) spendUnfinal() {
	u, amount := w.newUser(), w.worth(Bitcoin, 1_000)
	other, ok := pickWhere(w, w.assets, func(pool string) bool { return pool != Bitcoin })
	if !ok || !Has(&w.s.Accounts, u.id) {
		return
	}
	w.users = append(w.users, u)
	all := w.plainPayout(address.ActionWithdraw, Bitcoin, amount, payeePlain)
	switch w.rng.IntN(4) {
	case 0:
		w.supply(w.user().id, Bitcoin, w.worth(Bitcoin, 5_000))
		w.supply(u.id, other, w.worth(other, 3_000))
		w.settle()
		w.ask(u, w.plainPayout(address.ActionBorrow, Bitcoin, amount, payeePlain))
		w.settle()
		if to, ok := w.s.AddressOf(u.id, Bitcoin, PurposeRepay); ok {
			w.transfer(to, Bitcoin, w.worth(Bitcoin, 1_010))
		}
		all = w.plainPayout(address.ActionWithdraw, other, w.payable(other, w.worth(other, 2_900)), payeePlain)
	case 1:
		w.carry(StopProposal(Bitcoin, FlagFrozen))
		w.supply(u.id, Bitcoin, amount)
		all.Action, all.Amount = address.ActionClaim, address.Amount{}
		defer w.carry(Proposal{Kind: ProposeLift, Pool: Bitcoin, Flag: FlagFrozen})
	default:
		w.supply(u.id, Bitcoin, amount)
		all.Amount = w.s.Grammar().MaxAmount(Bitcoin)
	}
	w.ask(u, all)
	w.planPayouts()
	if w.oneIn(2) {
		for _, r := range unfinalOf(w.s, u.id) {
			w.losses = true
			w.attest(KindReversed, ReversedFact{ID: r.ID, Block: r.Block})
		}
	}
}

// makeRoundTrip has a new user deposit, wait for the reconciliation, and withdraw the same amount.
func (w *wholeWorld) makeRoundTrip() {
	pool := w.asset()
	if hour, _ := w.s.Capacities(pool); hour.IsZero() {
		w.carry(SetProposal(pool, "cap_hour_bps", "500"))
	}
	reconcile := func() {
		w.settle()
		for range 2 {
			w.progress(65_000)
			w.reportBalance(pool, address.RoleHot, fixed.Int{}, fixed.Int{})
		}
	}
	reconcile()
	w.progress(2 * core.DayMillis) // Earlier inflow expires.
	u, start, reconciled := w.newUser(), w.s.Millis, At(&w.s.Solvency, pool).Inflow.Reconciled
	w.supply(u.id, pool, w.payable(pool, w.worth(pool, 500)))
	reconcile()
	amount := w.balance(u.id, pool).Min(LessOrZero(At(&w.s.Solvency, pool).Inflow.Reconciled, reconciled))
	w.market.roundTrip = roundTrip{payout: w.s.NextOutflow, account: u.id, since: start}
	w.ask(u, w.plainPayout(address.ActionWithdraw, pool, amount, payeePlain))
	w.settle()
	w.market.roundTrip = roundTrip{}
}

// liquidateInFrozenPool has a liquidator bring money into a pool that was frozen after the loan was made.
func (w *wholeWorld) liquidateInFrozenPool() {
	l, ok := w.newLoan()
	if !ok {
		return
	}
	w.settle()
	w.carry(StopProposal(l.debt, FlagFrozen))
	l.lender = w.newUser()
	w.users = append(w.users, l.lender)
	w.supply(l.lender.id, l.debt, w.worth(l.debt, 10_000))
	w.settle()
	usual := w.prices[l.collateral]
	l.scalePrice(pickOne[uint64](w, 850, 400))
	w.pass(65_000)
	l.seizeAll()
	w.prices[l.collateral] = usual
	w.carry(Proposal{Kind: ProposeLift, Pool: l.debt, Flag: FlagFrozen})
}

// changeMind has members raise a cap, and cut it while the raise waits for its delay.
func (w *wholeWorld) changeMind() {
	pool := w.asset()
	usual := At(&w.s.Pools, pool).Param.BorrowCap
	w.carry(SetProposal(pool, "borrow_cap", w.worth(pool, 1_000_000).String()))
	w.propose(SetProposal(pool, "borrow_cap", w.worth(pool, 2_000_000).String()))
	w.propose(SetProposal(pool, "borrow_cap", w.worth(pool, 100).String()))
	w.pass(w.s.Params.SetSeconds*1000 + 1_000)
	w.carry(SetProposal(pool, "borrow_cap", usual.String()))
}

// crashLoan has a loan liquidated with a loss, after something else has happened in its pool.
func (w *wholeWorld) crashLoan(meanwhile func(failingLoan)) {
	l, ok := w.newLoan()
	if !ok {
		return
	}
	w.settle()
	meanwhile(l)
	usual := w.prices[l.collateral]
	l.scalePrice(400)
	w.pass(65_000)
	l.seizeAll()
	w.prices[l.collateral] = usual
}

// failAfterLoss has a withdrawal planned before a loss, and fail afterwards.
func (w *wholeWorld) failAfterLoss() {
	w.crashLoan(func(l failingLoan) {
		w.ask(l.lender, w.plainPayout(address.ActionWithdraw, l.debt, w.payable(l.debt, w.worth(l.debt, 2_000)), payeeReverts))
		w.planPayouts()
	})
	w.settle()
}

// queueForInterest has a lender keep a withdrawal in the queue of a paused pool, and cancel it.
func (w *wholeWorld) queueForInterest() {
	l, ok := w.newLoan()
	if !ok {
		return
	}
	w.settle()
	payout := w.s.NextOutflow
	if w.ask(l.lender, w.plainPayout(address.ActionWithdraw, l.debt, w.payable(l.debt, w.worth(l.debt, 10_000)), payeePlain)) != OK {
		return
	}
	w.carry(StopProposal(l.debt, FlagPaused))
	w.pass(12 * core.HourMillis)
	w.ask(l.lender, address.Command{Action: address.ActionCancelOutflow, Outflow: payout})
	w.carry(Proposal{Kind: ProposeLift, Pool: l.debt, Flag: FlagPaused})
}

// borrowAsInsurer has an automatic insurer borrow a little before a loss. No vote can name such an insurer, so the
// operation changes the parameter as a genesis would have set it.
func (w *wholeWorld) borrowAsInsurer() {
	if !w.s.Has(core.VoluntaryInsurance) {
		return
	}
	w.crashLoan(func(l failingLoan) {
		u := w.newUser()
		w.supply(u.id, l.debt, w.worth(l.debt, 500))
		w.settle()
		if w.ask(u, w.plainPayout(address.ActionBorrow, l.collateral, w.worth(l.collateral, 50), payeePlain)) == OK {
			w.s.Params.Insurance, w.s.VoluntaryInsurers = []AccountID{u.id}, nil
			w.users, w.market.insurers = append(w.users, u), append(w.market.insurers, u.id)
		}
		w.settle()
	})
}
