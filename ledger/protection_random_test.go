package ledger_test

import (
	"flag"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

var (
	failingFor  = flag.Duration("failing.for", 0, "run TestFailingLoans on new seeds for this long")
	failingSeed = flag.Uint64("failing.seed", 0, "replay one run of TestFailingLoans")
)

const (
	failingSteps = 16
	runsPerWorld = 8
)

// TestFailingLoans mixes everything that can happen to loans whose collateral falls while their
// borrowers send coins. The ledger must stay sound, and loanAudit must find the coins accounted for.
func TestFailingLoans(t *testing.T) {
	first, least, deadline := firstWholeSeed(), series.Of[uint64](16, 48), time.Now().Add(*failingFor)
	switch {
	case *failingSeed != 0:
		first, least = *failingSeed, 1
	case *failingFor > 0:
		first = rand.Uint64N(1 << 40)
	}
	counts, runs := map[string]int{}, uint64(0)
	goals := []string{"event " + EventDelayed, "event " + EventSuspenseApplied, "event rules", "written off after a delay", "reinstated", "delays used up",
		"booked", "event " + EventLossRecovered}
	unreached := func(what string) bool { return counts[what] == 0 && *failingSeed == 0 }
	for ; runs < least || time.Now().Before(deadline) || !t.Failed() && runs < mostWholeRuns && slices.ContainsFunc(goals, unreached); runs++ {
		r := wholeRun{seed: first + runs}
		w, failure := playFailingLoans(r)
		for what := range w.reached {
			counts[what]++
		}
		if counts[failure.kind]++; failure.kind == "" {
			continue
		}
		if t.Errorf("seed %d: %s: %s", r.seed, failure.kind, failure.detail); counts[failure.kind] == 1 {
			w, failure = playFailingLoans(shrinkFailingLoans(r, failure.kind))
			t.Logf("shrunk, and replayed with -failing.seed %d: %s\n%s", r.seed, failure.detail, strings.Join(w.trace, "\n"))
		}
	}
	for _, what := range goals {
		if t.Logf("%s: %d of %d runs", what, counts[what], runs); unreached(what) {
			t.Errorf("no run reached: %s", what)
		}
	}
}

func shrinkFailingLoans(r wholeRun, kind string) wholeRun {
	for step := failingSteps; step > 0; step-- {
		shorter := wholeRun{seed: r.seed, skipped: append(slices.Clone(r.skipped), step)}
		if _, failure := playFailingLoans(shorter); failure.kind == kind {
			r = shorter
		}
	}
	return r
}

// failingLoans is one run. Its first asset is borrowed, and the second is the collateral.
type failingLoans struct {
	*wholeWorld
	lender  wholeUser
	audits  []*loanAudit         // of the borrowers, who are the world's users
	delayed map[AccountID]uint64 // ms for which liquidations of the current loan were refused
	undone  []Inflow
}

// openedLoans keeps the world with which the latest runs began, because opening it takes as long as a run.
var openedLoans struct {
	series uint64
	*failingLoans
}

// newFailingLoans returns a copy of the world that a seed shares with its neighbors. Two in five begin under earlier rules.
func newFailingLoans(seed uint64) *failingLoans {
	if series := seed / runsPerWorld; openedLoans.failingLoans == nil || openedLoans.series != series {
		l := &failingLoans{}
		for rng := rand.New(rand.NewPCG(series, 0)); l.wholeWorld == nil || len(l.s.Chains) < len(l.catalog.Chains); {
			l.wholeWorld = newWholeWorld(rng, [...]uint64{NewestRules, NewestRules, NewestRules, 3, 2}[series%5], wholeCoverage{})
		}
		l.open()
		openedLoans.series, openedLoans.failingLoans = series, l
	}
	w := *openedLoans.wholeWorld
	w.s, w.rng, w.trace = w.s.View(), rand.New(rand.NewPCG(seed, 0)), nil
	w.reached, w.proposed, w.payees = maps.Clone(w.reached), maps.Clone(w.proposed), maps.Clone(w.payees)
	w.heights, w.prices, w.received = maps.Clone(w.heights), maps.Clone(w.prices), maps.Clone(w.received)
	w.paused, w.unpriced, w.market = map[string]bool{}, map[string]bool{}, newWholeMarket()
	w.note("%v are in use, and %.6s is the first borrower", w.assets, w.users[0].id)
	l := &failingLoans{wholeWorld: &w, lender: openedLoans.lender, delayed: map[AccountID]uint64{}}
	for _, u := range l.users {
		l.audits = append(l.audits, &loanAudit{wholeWorld: &w, id: u.id, lost: debts{}, unfinal: map[string]bool{}})
	}
	return l
}

func playFailingLoans(r wholeRun) (*wholeWorld, wholeFailure) {
	l, check := newFailingLoans(r.seed), (*wholeWorld).checkInvariants
	if r.seed%runsPerWorld == 0 { // Reloading takes most of the time, so the other runs only do it at their end.
		check = (*wholeWorld).checkState
	}
	was := wholeObserver
	defer func() { wholeObserver = was }()
	wholeObserver = func(_ *State, r Result) {
		for _, a := range l.audits {
			a.afterCommand(r)
		}
	}
	return l.wholeWorld, l.failureOf(func() {
		operations, upgrade := l.drawFailingOperations(), l.rng.IntN(failingSteps)
		for step := 1; step <= failingSteps; step++ {
			if l.rng = rand.New(rand.NewPCG(r.seed, uint64(step))); slices.Contains(r.skipped, step) {
				continue
			}
			l.note("step %d", step)
			if step > upgrade && l.s.Version < LatestRules() && l.s.NewRules == nil {
				l.decideRules(LatestRules(), false)
				l.pass(pickOne(l.wholeWorld, 1_000, l.s.Params.LowerSeconds*1000))
			}
			if step == 1 {
				if l.sendAndFall(); l.oneIn(4) {
					l.wait()
				}
			} else {
				pickOne(l.wholeWorld, operations...)()
			}
			check(l.wholeWorld)
		}
		l.note("every obstacle ends")
		l.resumeSweeps()
		l.mineAgain()
		l.settle()
		clear(l.unpriced)
		l.liftAll()
		l.settle()
		l.pass(15_000)
		l.checkState()
	})
}

func (l *failingLoans) open() {
	l.careful, l.losses = true, true
	pools := LendingOf(l.s).Pools.Keys()
	l.rng.Shuffle(len(pools), func(i, j int) { pools[i], pools[j] = pools[j], pools[i] })
	if l.assets = pools[:pickOne(l.wholeWorld, 3, 3, 4)]; l.oneIn(2) && !slices.Contains(l.assets, Bitcoin) {
		l.assets[2] = Bitcoin
	}
	debt, collateral := l.assets[0], l.assets[1]
	lender, borrower := l.lendAgainst(debt, collateral)
	l.lender, l.users = lender, []wholeUser{borrower}
	for _, asset := range l.assets[1:] {
		l.supply(lender.id, asset, l.worth(asset, pickOne[uint64](l.wholeWorld, 400_000, 5_000_000)))
	}
	// The write-off of a second loan leaves a deficit in a pool to which the first borrower sends coins.
	terms := l.plainPayout(address.ActionBorrow, l.assets[2], l.worth(l.assets[2], 250_000), payeePlain)
	pledge := l.worth(collateral, 500_000)
	switch l.rng.IntN(4) {
	case 0, 1:
		second, _ := l.openAs(ETHWallet(3).ID)
		l.supply(second.id, collateral, pledge)
		l.settle()
		l.ask(second, terms)
		l.users = append(l.users, second)
	case 2:
		l.settle()
		if l.s.Version >= 3 {
			terms.AutoReturn, terms.OverpaymentTo = true, terms.To
		}
		if second, code := l.openLoanAs(BTCWallet(3).ID, terms, collateral, pledge, l.newPayee(collateral, payeePlain)); code == OK {
			l.supply(second.id, collateral, l.worth(collateral, 501_000))
			l.settle()
			l.users = append(l.users, second)
		}
	}
	l.settle()
}

func (l *failingLoans) drawFailingOperations() []func() {
	operations := []func(){l.send, l.sendAndFall, l.crash, l.crash, l.liquidateAll}
	for _, op := range []func(){
		l.fall, l.obstruct, l.settle, l.liftSomething, l.liftAll, l.resumeSweeps, l.pause, l.stopPrice, l.jumpPrice, l.toggleToken, l.undo, l.mineAgain, l.recover,
		l.socialiseDeficit, l.takeOut, l.borrowMore, l.cancelOutflow, l.wait,
		func() { l.progress(15_000) }, func() { l.pass(15_000) },
	} {
		operations = append(operations, slices.Repeat([]func(){op}, pickOne(l.wholeWorld, 0, 0, 1, 1, 2))...)
	}
	return operations
}

func (l *failingLoans) sendTo(u wholeUser, asset string, usd uint64) {
	if to := l.s.AddressesOf(u.id, At(&l.s.Pools, asset).Chain, pickOne(l.wholeWorld, PurposeSupply, PurposeRepay)); len(to) > 0 {
		l.transfer(pickOne(l.wholeWorld, to...), asset, l.worth(asset, usd))
	}
}

func (l *failingLoans) send() {
	l.sendTo(l.user(), l.asset(), pickOne[uint64](l.wholeWorld, 1, 500, 15_000, 60_000, 300_000))
}

// sendAndFall usually begins a delay.
func (l *failingLoans) sendAndFall() {
	u, asset := l.user(), l.asset()
	if !l.oneIn(3) {
		l.obstructAsset(asset)
	}
	l.sendTo(u, asset, pickOne[uint64](l.wholeWorld, 30_000, 60_000, 150_000, 400_000))
	if l.oneIn(4) {
		l.settle()
	}
	l.moveHealth(u, pickOne[uint64](l.wholeWorld, 9_900, 9_400, 8_700))
}

// moveHealth moves the price of the collateral so that a borrower's health factor comes near a value.
func (l *failingLoans) moveHealth(u wholeUser, bps uint64) {
	if h, _ := l.s.Health(u.id); h.HF != nil {
		was, _ := Must(fixed.MulDivFloor(h.HF.Min(Must(fixed.Mul(fixed.Wad, fixed.New(5)))), fixed.Bps, fixed.Wad)).Uint64()
		l.movePrice(l.assets[1], bps*100/max(was, 1))
	}
	l.pass(65_000)
}

// movePrice leaves a price suspect until a later round confirms it.
func (l *failingLoans) movePrice(asset string, percent uint64) {
	l.prices[asset] = min(max(l.prices[asset]/100*percent, WholePrices[asset]/20), WholePrices[asset]*2)
	if WholePrices[asset] == 1e8 { // As collateral, a stablecoin is worth a dollar at most.
		l.prices[asset] = min(l.prices[asset], 1e8)
	}
	l.note("   the price of %s becomes %d", asset, l.prices[asset])
	l.pass(15_000)
}

func (l *failingLoans) fall() { l.moveHealth(l.user(), pickOne[uint64](l.wholeWorld, 9_900, 9_000)) }

func (l *failingLoans) recover() {
	l.moveHealth(l.user(), pickOne[uint64](l.wholeWorld, 10_100, 15_000))
}

func (l *failingLoans) crash() {
	l.moveHealth(l.user(), pickOne[uint64](l.wholeWorld, 7_000, 5_000, 3_000))
	l.liquidateAll()
	if l.oneIn(4) {
		l.stopPrice()
	}
}

func (l *failingLoans) jumpPrice() {
	l.movePrice(l.asset(), pickOne[uint64](l.wholeWorld, 70, 90, 110, 130))
}

func (l *failingLoans) stopPrice() {
	l.togglePriceFeed()
	l.pass((l.s.Params.LiquidationAge + 1) * 1000)
}

func (l *failingLoans) obstruct() { l.obstructAsset(l.asset()) }

func (l *failingLoans) obstructAsset(asset string) {
	l.carry(pickOne(l.wholeWorld, StopProposal(asset, FlagFrozen), StopProposal(asset, FlagPaused), StopProposal(asset, FlagPaused), StopProposal(asset, FlagHalt), StopProposal("", FlagHalt),
		SetProposal(asset, core.SettingSupplyCap, "1")))
}

// resumeSweeps lifts pauses and halts. Freezes stay, and so do the limits of pools with a deficit.
func (l *failingLoans) resumeSweeps() {
	clear(l.paused)
	for _, p := range l.lifts() {
		if p.Flag != FlagFrozen {
			l.carry(p)
		}
	}
}

func (l *failingLoans) liftAll() {
	for _, p := range l.lifts() {
		l.carry(p)
	}
}

// liquidateAll has the lender try every pair of a debt and a collateral, which also writes off debt.
func (l *failingLoans) liquidateAll() {
	for _, u := range l.users {
		for _, debt := range l.assets {
			for _, collateral := range l.assets {
				if at := At(&l.s.Accounts, u.id); !at.Position(debt).Debt.IsZero() && l.unhealthy(u) && (collateral == debt || !at.Position(collateral).Supply.IsZero()) {
					l.ask(l.lender, address.Command{
						Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(u.id)), Pool: debt, Amount: l.s.Grammar().MaxAmount(debt),
						CollateralPool: collateral, MaxFee: l.units(collateral, fixed.Int{}),
					})
				}
			}
		}
	}
}

// undo takes a borrower's Bitcoin deposit that is not final out of the chain.
func (l *failingLoans) undo() {
	u := l.user()
	r, found := pickWhere(l.wholeWorld, l.s.RecentInflows(Bitcoin), func(r RecentInflow) bool {
		return At(&l.s.Inflows, r.ID).Account == u.id && LendingOf(l.s).Pending(Unfinal{Chain: Bitcoin, Height: r.Height})
	})
	if found {
		l.undone = append(l.undone, At(&l.s.Inflows, r.ID))
		l.attest(KindReversed, ReversedFact{ID: r.ID, Block: r.Block})
	}
}

func (l *failingLoans) mineAgain() {
	for _, in := range l.undone {
		l.transferAs(in.ID, At(&l.s.Watched, Bitcoin+"/"+in.Address), in.Asset, in.Amount)
	}
	l.undone = nil
}

func (l *failingLoans) socialiseDeficit() {
	if pool, found := pickWhere(l.wholeWorld, l.assets, func(pool string) bool { return !At(&l.s.Pools, pool).Deficit.IsZero() }); found {
		l.carry(Proposal{Kind: ProposeSocialise, Pool: pool})
	}
}

// takeOut has a borrower claim and withdraw all that the ledger allows.
func (l *failingLoans) takeOut() {
	u := l.user()
	for _, asset := range l.assets {
		if held := At(&l.s.Suspense, u.id+"/"+asset).Amount; !held.IsZero() {
			pledged := l.s.Pledged(u.id, asset)
			if l.ask(u, l.plainPayout(address.ActionClaim, asset, l.payable(asset, held), payeePlain)) == OK && pledged {
				l.fail("pledged coins are claimed", "%s %s", held, asset)
			}
		}
		if most := l.payable(asset, l.s.MaxWithdraw(u.id, asset)); !most.IsZero() {
			l.ask(u, l.plainPayout(address.ActionWithdraw, asset, most, payeePlain))
		}
	}
}

func (l *failingLoans) borrowMore() {
	u, asset := l.user(), l.asset()
	owed := l.owes(u)
	if l.ask(u, l.plainPayout(address.ActionBorrow, asset, l.payable(asset, l.s.MaxBorrow(u.id, asset)), payeePlain)) == OK && !owed {
		delete(l.delayed, u.id)
	}
}

// wait lets up to 26 hours pass with reliable prices while a liquidation is delayed, and adds up
// the time for which the lender is refused.
func (l *failingLoans) wait() {
	u, interval := pickMostly(l.wholeWorld, l.users, l.refused), l.s.Params.LiquidationAge*1000-60_000
	l.note("   the lender waits")
	for range 2 { // The long steps skip evaluations, so one comes first, after any vote that is due.
		l.pass(15_000)
	}
	for range pickOne[uint64](l.wholeWorld, 2, 13, 26, 26) * core.HourMillis / interval {
		lines := len(l.trace)
		if !l.refused(u) {
			break
		}
		l.pass(interval)
		if l.trace = slices.Delete(l.trace, lines, lines+1); !l.refused(u) {
			if l.delayed[u.id]+2*interval > MaxDelayMillis {
				l.reached["delays used up"] = true
			}
			break
		}
		if l.delayed[u.id] += interval; l.delayed[u.id] > MaxDelayMillis {
			l.fail("delays exceed 24 hours", "%d ms: %+v", l.delayed[u.id], At(&l.s.Delays, u.id))
		}
	}
}

// refused reports whether a delay alone keeps a borrower from being liquidated.
func (l *failingLoans) refused(u wholeUser) bool {
	why, _ := l.s.LiquidationDelay(u.id)
	positions := At(&l.s.Accounts, u.id).Positions
	return why != "" && slices.ContainsFunc(positions, func(debt Position) bool {
		return !debt.Debt.IsZero() && slices.ContainsFunc(positions, func(collateral Position) bool {
			if LendingOf(l.s).Collateral(At(&l.s.Accounts, u.id), collateral).IsZero() {
				return false
			}
			_, code := LendingOf(l.s.View()).Liquidate(l.lender.id, u.id, debt.Pool, collateral.Pool, fixed.Max)
			return code == Grace
		})
	})
}
