package ledger_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file has the operations of the whole-ledger test that concern custodians, and the greedy user's attempts to
// profit from custody. whole_custodians_laws_test.go has what must hold for them.

// wholeCustodianTopic is part of every run that has custodians. They are users, so the other operations affect them too.
var wholeCustodianTopic = []wholeOperation{
	(*wholeWorld).takeCustody, (*wholeWorld).takeCustody, (*wholeWorld).changeCustodianSetting, (*wholeWorld).keepCoins,
	(*wholeWorld).spendKeptCoin, (*wholeWorld).returnCoin, (*wholeWorld).drainBitcoinPool, (*wholeWorld).reachReturnDeadline,
	(*wholeWorld).settleWithCustodian,
}

func (r wholeRun) hasCustodians() bool { return r.seed%7 == 3 }

// TestCustodianLaws makes runs that concentrate on custodians, until each of their laws has been at risk.
func TestCustodianLaws(t *testing.T) {
	if *InitialVersion < core.Custodians.Since() {
		t.Skip("earlier protocol versions have no custodians")
	}
	t.Parallel()
	playUntil(t, wholeRun.playCustodians, 0, series.Of[uint64](0, 60), mostWholeRuns, custodianGoals)
}

// playCustodians is play for a short run under the newest protocol version, without the repairs at its end.
func (r wholeRun) playCustodians(reached wholeCoverage) ([]string, wholeFailure) {
	w := newWholeWorld(rand.New(rand.NewPCG(r.seed, 0)), NewestRules, reached)
	operations := append(slices.Repeat(wholeCustodianTopic, 2),
		(*wholeWorld).deposit, (*wholeWorld).movePrices, (*wholeWorld).liquidate, (*wholeWorld).reorganise, (*wholeWorld).cancelOutflow)
	if w.oneIn(4) {
		operations = append(operations, (*wholeWorld).recordLostPayout, (*wholeWorld).rotateKeys)
	}
	failure := w.failureOf(func() {
		w.start()
		for step := 1; step <= wholeSteps/4; step++ {
			w.note("step %d", step)
			w.careful = !w.oneIn(3)
			pickOne(w, operations...)(w)
			w.liftSomething()
			w.checkInvariants()
		}
		w.checkState()
	})
	return w.trace, failure
}

func (w *wholeWorld) changeCustodianSetting() {
	stable, _ := pickWhere(w, LendingOf(w.s).Pools.Keys(), w.isStable)
	w.decide(pickOne(w,
		SetProposal("", core.SettingCustodianShare, pickOne(w, "0", "100", "2000", "3000", "3001")),
		SetProposal("", "custodian_fee_bps", pickOne(w, "0", "1", "200", "201")),
		SetProposal("", "custodian_fee_pool", pickOne(w, stable, stable, w.asset())),
		SetProposal("", "custodian_return_seconds", pickOne(w, "59", "60", "3600", "2592000")),
	))
}

func (w *wholeWorld) allowCustodians() {
	if w.s.Params.CustodianShareBps == 0 {
		w.carry(SetProposal("", core.SettingCustodianShare, "2000"))
	}
}

// newCustodian opens an account with a Bitcoin wallet, and sends it collateral.
func (w *wholeWorld) newCustodian(collateral string, usd uint64) wholeUser {
	u, code := w.openAs(pickOne(w, BTCWallet, TaprootWallet)(2_000 + int(w.next())).ID)
	if code == OK {
		w.users = append(w.users, u)
		w.supply(u.id, collateral, w.worth(collateral, usd))
	}
	return u
}

// askForCoin requests custody at the address of a user's wallet.
func (w *wholeWorld) askForCoin(u wholeUser, amount fixed.Int) Code {
	c := w.plainPayout(address.ActionTakeCustody, Bitcoin, amount, payeePlain)
	if u.wallet.Namespace == address.NamespaceBitcoin {
		c.To = u.wallet
		_, maxFee, _ := w.s.Quote(Bitcoin, c.To.Address, amount)
		c.MaxFee = w.units(Bitcoin, maxFee)
	}
	return w.ask(u, c)
}

func (w *wholeWorld) takeCustody() {
	if !slices.Contains(w.assets, Bitcoin) {
		w.dealIn(Bitcoin)
	}
	w.allowCustodians()
	u := w.user()
	if w.s.Has(core.Custodians) && !w.awkward(4) {
		u = w.newCustodian(pickMostly(w, w.assets, func(pool string) bool { return pool != Bitcoin }), 5_000)
		if w.s.CustodyRoom().IsZero() {
			w.supply(w.users[0].id, Bitcoin, fixed.New(50*MinPlacementSats))
		}
		w.settle()
	}
	if w.askForCoin(u, w.upTo(Bitcoin, w.s.CustodyRoom().Min(w.s.MaxBorrow(u.id, Bitcoin)))) == OK && !w.awkward(3) {
		w.progress(w.s.Params.BoostSeconds * 1000)
	}
}

// custodian returns a user whose placement is in one of some phases, after trying to make one.
func (w *wholeWorld) custodian(phases ...PlacementPhase) (wholeUser, bool) {
	fits := func(u wholeUser) bool { return slices.Contains(phases, At(&w.s.Placements, u.id).Phase) }
	w.prepare(func() bool { return slices.ContainsFunc(w.users, fits) }, w.takeCustody)
	return pickWhere(w, w.users, fits)
}

// keepCoins lets Bitcoin advance to about the next fee, or to about the end of a term.
func (w *wholeWorld) keepCoins() {
	if u, ok := w.custodian(PlacementKept); ok {
		p := At(&w.s.Placements, u.id)
		height := pickOne(w, p.PaidTo+PlacementFeeBlocks, p.PaidTo+3*PlacementFeeBlocks, p.Kept+PlacementTermBlocks) - pickOne[uint64](w, 0, 0, 1)
		w.heights[Bitcoin] = max(w.heights[Bitcoin], height)
		w.note("   Bitcoin reaches the height %d", w.heights[Bitcoin])
		w.pass(15_000)
	}
}

// spendKeptCoin has a custodian spend their coin, or a single member claim that.
func (w *wholeWorld) spendKeptCoin() {
	u, ok := w.custodian(PlacementKept)
	switch {
	case !ok:
		w.say(w.member(), KindPlacementSpent, PlacementSpent{Account: w.user().id})
	case w.awkward(4):
		w.say(w.s.Epoch().Members[0].ID, KindPlacementSpent, PlacementSpent{Account: u.id, Outpoint: At(&w.s.Placements, u.id).Outpoint})
	default:
		w.spendCoinOf(u)
	}
}

func (w *wholeWorld) spendCoinOf(u wholeUser) {
	if p := At(&w.s.Placements, u.id); p.Phase == PlacementKept {
		w.note("   %.6s spends their coin", u.id)
		if w.agree(KindPlacementSpent, PlacementSpent{Account: u.id, Outpoint: p.Outpoint}) == OK {
			w.lifeOf(u.id).spent = true
		}
	}
}

// returnCoin has a custodian pay their coin, or about as much as ends the placement, to one of their repay addresses.
func (w *wholeWorld) returnCoin() {
	u, ok := w.custodian(PlacementSending, PlacementKept, PlacementDue, PlacementDefaulted)
	to := pickOne(w, w.s.AddressesOf(u.id, Bitcoin, PurposeRepay)...)
	if !ok || to.Address == "" {
		return
	}
	owed := LendingOf(w.s).OwedIn(u.id, Bitcoin)
	amount := pickOne(w, owed, fixed.New(At(&w.s.Placements, u.id).Sats), w.around(LessOrZero(owed, fixed.New(100_000))), HalfOf(owed))
	if w.transfer(to, Bitcoin, amount.Max(fixed.New(1))); w.oneIn(2) {
		w.spendCoinOf(u)
	}
}

// drainBitcoinPool has the depositors withdraw what they can, until the coins are recalled.
func (w *wholeWorld) drainBitcoinPool() {
	custodian, ok := w.custodian(PlacementKept)
	for _, u := range w.users {
		if most := w.payable(Bitcoin, w.s.MaxWithdraw(u.id, Bitcoin)); ok && !most.IsZero() && At(&w.s.Placements, custodian.id).Phase == PlacementKept {
			w.ask(u, w.plainPayout(address.ActionWithdraw, Bitcoin, most, payeePlain))
			w.pass(15_000)
		}
	}
}

// reachReturnDeadline lets time pass until about a deadline, sometimes during a halt. A default is usually liquidated.
func (w *wholeWorld) reachReturnDeadline() {
	u, ok := w.custodian(PlacementKept, PlacementDue, PlacementDefaulted)
	if !ok {
		return
	}
	defer func(steady bool) { w.steady = steady }(w.steady)
	w.steady = true // Otherwise the skipped time begins a grace period.
	w.spendCoinOf(u)
	if w.oneIn(4) {
		w.carry(pickOne(w, StopProposal("", FlagHalt), StopProposal(Bitcoin, FlagPaused)))
		defer w.liftSomething()
	}
	w.approachDeadline(u, pickOne(w, 1, 4, 4, 4))
	if At(&w.s.Placements, u.id).Phase == PlacementDefaulted && !w.oneIn(3) {
		w.pass(w.s.OutageGraceSeconds()*1000 + 30_000)
		w.liquidateCustodian(u)
	}
}

// approachDeadline skips the time until ten seconds before a deadline, and then takes steps of eight seconds. With
// larger ones ledger time would be catching up, so the deadline would start again.
func (w *wholeWorld) approachDeadline(u wholeUser, steps int) {
	if deadline := At(&w.s.Placements, u.id).Deadline; deadline > w.s.Millis+10_000 {
		w.pass(deadline - w.s.Millis - 10_000)
	}
	for range steps {
		w.pass(8_000)
	}
}

// liquidateCustodian has a depositor of bitcoin try to exchange their supply for each collateral of a custodian.
func (w *wholeWorld) liquidateCustodian(u wholeUser) {
	affords := func(by wholeUser) bool { return LendingOf(w.s).OwedIn(u.id, Bitcoin).Less(w.balance(by.id, Bitcoin)) }
	w.prepare(func() bool { return slices.ContainsFunc(w.users, affords) }, func() {
		w.supply(w.users[0].id, Bitcoin, AddCapped(LendingOf(w.s).OwedIn(u.id, Bitcoin), fixed.New(MinPlacementSats)))
		w.settle()
	})
	by := pickMostly(w, w.users, affords)
	for _, at := range At(&w.s.Accounts, u.id).Positions {
		if !at.Supply.IsZero() {
			w.liquidateAs(by, u, Bitcoin, at.Pool)
		}
	}
}

// settleWithCustodian has supply repay a kept coin: the custodian's own, a filler's, or a liquidator's after a rise of bitcoin.
func (w *wholeWorld) settleWithCustodian() {
	u, ok := w.custodian(PlacementKept)
	if !ok {
		return
	}
	part := HalfOf(LendingOf(w.s).OwedIn(u.id, Bitcoin))
	switch w.rng.IntN(3) {
	case 0:
		w.supply(u.id, Bitcoin, part)
		w.ask(u, address.Command{Action: address.ActionRepayFromSupply, Pool: Bitcoin, Amount: w.unitsOrMax(Bitcoin, part)})
	case 1:
		collateral := pickMostly(w, w.assets, func(pool string) bool { return pool != Bitcoin && !w.balance(u.id, pool).IsZero() })
		terms := address.OfferTerms{DiscountBps: 100, MinPrice: w.units(Bitcoin, fixed.Int{}), Until: int64(w.s.Time() + 3_600)}
		w.ask(u, address.Command{Action: address.ActionRepayWithCollateral, Pool: Bitcoin, CollateralPool: collateral, Terms: terms, Amount: w.units(Bitcoin, part)})
		w.fillOffer()
	default:
		usual := w.prices[Bitcoin]
		w.prices[Bitcoin], w.losses = usual/100*pickOne[uint64](w, 120, 200), true
		w.pass(15_000)
		w.pass(65_000)
		w.liquidateCustodian(u)
		w.prices[Bitcoin] = usual
	}
}

// The greedy user's moves.

const (
	reachedSoldCoin      = "the greedy user sells a custodian's coin, and pays interest like a borrower"
	reachedInflatedShare = "a coin that was taken from an inflated pool is recalled"
	reachedCalmDefault   = "a defaulted custodian is liquidated at constant prices"
)

var greedyCustodianMoves = []func(*greedyWorld){(*greedyWorld).shortThroughCustody, (*greedyWorld).inflateForCustody}

// takeLargestCoin has a new account of the greedy user take as much as it can, and reports whether it keeps the coin.
func (g *greedyWorld) takeLargestCoin() (wholeUser, bool) {
	if !g.s.Has(core.Custodians) {
		return wholeUser{}, false
	}
	g.allowCustodians()
	u := g.newCustodian(pickOne(g.wholeWorld, "sol", g.favorite), 6_000)
	g.settle()
	if g.askForCoin(u, g.s.CustodyRoom().Min(g.much(Bitcoin, g.s.MaxBorrow(u.id, Bitcoin)))) == OK {
		g.progress(g.s.Params.BoostSeconds * 1000)
	}
	return u, At(&g.s.Placements, u.id).Phase == PlacementKept
}

// shortThroughCustody has the greedy user take a coin, try to borrow more at its rate, and sell it. They return all of it
// but a small rest, or nothing.
func (g *greedyWorld) shortThroughCustody() {
	u, kept := g.takeLargestCoin()
	if !kept {
		return
	}
	g.ask(u, g.plainPayout(address.ActionBorrow, Bitcoin, fixed.New(100_000), payeePlain))
	g.askForCoin(u, fixed.New(MinPlacementSats))
	g.spendCoinOf(u)
	owed := LendingOf(g.s).OwedIn(u.id, Bitcoin)
	if g.elapse(core.DayMillis); owed.Less(LendingOf(g.s).OwedIn(u.id, Bitcoin)) {
		g.reach(reachedSoldCoin)
	}
	if to, ok := g.s.AddressOf(u.id, Bitcoin, PurposeRepay); ok && g.oneIn(3) {
		g.transfer(to, Bitcoin, LessOrZero(owed, fixed.New(pickOne[uint64](g.wholeWorld, 90_000, 100_000))))
	}
	if g.oneIn(2) {
		g.approachDeadline(u, 4)
	}
}

// inflateForCustody has the greedy user deposit bitcoin to make room for a coin, and withdraw all that they can afterward.
func (g *greedyWorld) inflateForCustody() {
	if !g.s.Has(core.Custodians) {
		return
	}
	g.supply(g.accounts[0].id, Bitcoin, g.worth(Bitcoin, 15_000))
	u, kept := g.takeLargestCoin()
	for _, by := range g.accounts {
		if most := g.payable(Bitcoin, g.s.MaxWithdraw(by.id, Bitcoin)); kept && !most.IsZero() {
			g.ask(by, g.plainPayout(address.ActionWithdraw, Bitcoin, most, payeePlain))
		}
	}
	if g.pass(15_000); At(&g.s.Placements, u.id).Reason == RecallUtilization {
		g.reach(reachedInflatedShare)
	}
}
