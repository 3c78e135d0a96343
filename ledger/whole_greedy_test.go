package ledger_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file has the runs of the whole-ledger test in which one user controls several accounts and most of the money.
// They use the model genesis, and members and chains make no mistakes. whole_greedy_laws_test.go has their laws.

// mostGreedyRuns is many times what the tests usually need to reach their goals.
const mostGreedyRuns = 500

// TestGreedyUser verifies that no sequence of the greedy user's moves harms a passive lender.
func TestGreedyUser(t *testing.T) {
	if *InitialVersion < fairRules {
		t.Skip("earlier protocol versions break these laws")
	}
	t.Parallel()
	switch r := (wholeRun{seed: *wholeSeed}); {
	case r.seed != 0:
		if _, failure := r.playGreedy(wholeCoverage{}); failure.kind != "" {
			playReported(t, r.shrink(failure.kind, wholeRun.playGreedy), wholeRun.playGreedy, wholeCoverage{})
		}
	case *wholeFor > 0:
		for deadline := time.Now().Add(*wholeFor); time.Now().Before(deadline); {
			playReported(t, wholeRun{seed: rand.Uint64N(1 << 40)}, wholeRun.playGreedy, wholeCoverage{})
		}
	default:
		playUntil(t, wholeRun.playGreedy, 0, series.Of[uint64](16, 100), mostGreedyRuns, series.Of(greedyGoals, slices.Concat(greedyGoals, rareGreedyGoals)))
	}
}

// TestGreedyUserFindsKnownDefects proves the reach of the moves and of the laws. Protocol version 4 keeps one way to
// break each law, and the same runs must find both without a script.
func TestGreedyUserFindsKnownDefects(t *testing.T) {
	if *InitialVersion < fairRules-1 {
		t.Skip("earlier protocol versions have no escrow loans")
	}
	t.Parallel()
	playUntil(t, wholeRun.playGreedy, fairRules-1, 0, mostGreedyRuns, []string{defectQueueEscapes, defectUncollectableInterest})
}

// greedyWorld is a wholeWorld whose users all belong to the greedy user.
type greedyWorld struct {
	*wholeWorld
	accounts   []wholeUser // those of the users that are neither simple loans nor escrow loans
	remainders []wholeUser // the accounts that have taken over remainders
	favorite   string      // the stablecoin pool in which most moves take place

	lender     wholeUser // supplies every pool once
	borrower   wholeUser // borrows once
	liquidator wholeUser // is honest, and deposits what each liquidation needs

	calm   bool // prices are constant, and the honest liquidator acts after every move
	stakes greedyStakes
}

// greedyMoves are the moves of every run. Each is one thing that an ordinary user might also do.
var greedyMoves = []func(*greedyWorld){
	(*greedyWorld).lend, (*greedyWorld).borrowMuch, (*greedyWorld).borrowMuch, (*greedyWorld).borrowOnEscrow,
	(*greedyWorld).withdrawMuch, (*greedyWorld).withdrawMuch, (*greedyWorld).withdrawMuch, (*greedyWorld).cancelOutflow,
	(*greedyWorld).liquidateAnyone, (*greedyWorld).wait, (*greedyWorld).planPayouts, (*greedyWorld).juggle,
}

// optionalGreedyMoves are each part of one run in three.
var optionalGreedyMoves = []func(*greedyWorld){
	(*greedyWorld).withdraw, (*greedyWorld).borrow, (*greedyWorld).repay, (*greedyWorld).repayFromSupply, (*greedyWorld).claim,
	(*greedyWorld).fundLoan, (*greedyWorld).fillOffer, (*greedyWorld).lendOnEscrow, (*greedyWorld).repayEscrow,
	(*greedyWorld).lockBond, (*greedyWorld).fillSupplyCap, (*greedyWorld).reconcile, (*greedyWorld).leaveDustDebt, (*greedyWorld).changeFixedRate,
	(*greedyWorld).leaveRemainder,
}

// volatileMoves are part of the runs that are not calm.
var volatileMoves = []func(*greedyWorld){
	(*greedyWorld).movePrices, (*greedyWorld).crash, (*greedyWorld).crash, (*greedyWorld).crash, (*greedyWorld).lend,
	(*greedyWorld).hurry, (*greedyWorld).liquidateAll, (*greedyWorld).withholdPayout,
}

// hurriedMoves take no more than seconds.
var hurriedMoves = []func(*greedyWorld){
	(*greedyWorld).withdrawMuch, (*greedyWorld).withdrawMuch, (*greedyWorld).withdrawMuch, (*greedyWorld).borrowMuch, (*greedyWorld).borrowMuch,
	(*greedyWorld).cancelOutflow, (*greedyWorld).liquidateAnyone, (*greedyWorld).liquidateAnyone, (*greedyWorld).planPayouts,
}

// playGreedy is play for a run with a greedy user. Every second run is calm, and every third one begins under
// protocol version 4 and votes for the newest.
func (r wholeRun) playGreedy(reached wholeCoverage) ([]string, wholeFailure) {
	source := func(stream int) *rand.Rand { return rand.New(rand.NewPCG(r.seed, uint64(stream))) }
	g := &greedyWorld{wholeWorld: emptyWholeWorld(source(0), reached), calm: r.seed%2 == 0}
	failure := g.failureOf(func() {
		version, upgradeAt := NewestRules, 0
		if r.frozenRules != 0 {
			version = r.frozenRules
		} else if r.seed%3 == 0 {
			version, upgradeAt = fairRules-1, 10+g.rng.IntN(wholeSteps/2)
		}
		moves, pace := g.drawMoves(), pickOne(g.wholeWorld, 2, 4, 8)
		if r.frozenRules == 0 && r.seed%4 >= 2 {
			moves = append(moves, greedyCustodianMoves...)
		}
		g.open(version)
		for step := 1; step <= wholeSteps; step++ {
			if g.rng = source(step); step == upgradeAt {
				g.decideRules(NewestRules, false)
				g.pass(g.s.Params.LowerSeconds * 1000)
			}
			if slices.Contains(r.skipped, step) {
				continue
			}
			g.note("step %d", step)
			g.careful = !g.oneIn(4)
			pickOne(g.wholeWorld, moves...)(g)
			if g.careful = true; g.oneIn(pace) {
				g.progress(15_000)
			}
			if g.calm {
				g.liquidateAll()
			}
			g.checkInvariants()
		}
		g.rng = source(wholeSteps + 1)
		g.walkAway()
	})
	return g.trace, failure
}

func (g *greedyWorld) drawMoves() (moves []func(*greedyWorld)) {
	for _, move := range greedyMoves {
		for range 1 + g.rng.IntN(2) {
			moves = append(moves, move)
		}
	}
	for _, move := range optionalGreedyMoves {
		if g.oneIn(3) {
			moves = append(moves, move)
		}
	}
	if g.calm {
		return append(moves, (*greedyWorld).wait, (*greedyWorld).wait)
	}
	return append(moves, volatileMoves...)
}

// open starts the cluster, funds all accounts, and pays out the passive borrower's loan.
func (g *greedyWorld) open(version uint64) {
	w := g.wholeWorld
	w.catalog, w.careful = ModelGenesis(), true
	w.catalog.Version, w.catalog.Params.LowerSeconds = version, 60 // Queued payouts must outlast the delay of an upgrade.
	w.catalog.Params.OutageGraceSeconds = 1                        // Skipped time looks like an outage of the prices, but stands for none.
	WithEscrows(&w.catalog)
	w.create(w.catalog)
	w.assets, g.favorite = []string{Bitcoin, "sol", "usdc.sol", USDTPool}, pickOne(w, "usdc.sol", USDTPool)
	w.note("model genesis: rules %d, constant prices: %v", version, g.calm)
	w.catchUp(w.s.Millis + 1_000)
	w.finishEpoch()
	w.progress(15_000)

	g.lender = g.funded("the passive lender", pickOne[uint64](w, 1_000, 10_000), w.assets...)
	g.borrower = g.funded("the passive borrower", 2_000, Bitcoin)
	g.liquidator = g.funded("the honest liquidator", 100, "sol")
	for _, pool := range append([]string{g.favorite}, w.assets...) {
		g.accounts = append(g.accounts, g.funded("the greedy user", pickOne[uint64](w, 5_000, 20_000, 50_000), pool))
	}
	w.users = slices.Clone(g.accounts)
	w.settle()
	w.accepted("loan", w.ask(g.borrower, w.plainPayout(address.ActionBorrow, g.favorite, w.worth(g.favorite, 500), payeePlain)))
	w.settle()
	g.recordPrincipal()
	w.greedy = g
}

// funded opens an account, and sends it the same value in each of some assets.
func (g *greedyWorld) funded(role string, usd uint64, pools ...string) wholeUser {
	g.note("%s", role)
	u, code := g.openAs(ETHWallet(int(g.next())).ID)
	g.accepted("account", code)
	for _, pool := range pools {
		g.supply(u.id, pool, g.worth(pool, usd))
	}
	return u
}

// walkAway ends a run. The greedy user repays nothing more, so every escrow loan becomes due and is liquidated.
func (g *greedyWorld) walkAway() {
	g.note("the greedy user walks away")
	g.settle()
	for _, l := range g.escrows.loans {
		for l.was.Phase == EscrowActive && g.heights[Bitcoin] < l.exit() {
			g.elapse(longestGapMillis)
			g.liquidateAll()
		}
	}
	g.liquidateAll()
	g.checkBacking()
	g.checkState()
}

// The greedy user's moves.

func (g *greedyWorld) pool() string {
	return pickOne(g.wholeWorld, g.favorite, g.favorite, g.favorite, g.asset())
}

// hurry makes several moves before any payout is confirmed.
func (g *greedyWorld) hurry() {
	for range 3 + g.rng.IntN(6) {
		pickOne(g.wholeWorld, hurriedMoves...)(g)
	}
}

// much returns all or a large part of a limit, as far as one payout can carry it.
func (g *greedyWorld) much(pool string, limit fixed.Int) fixed.Int {
	perMille := pickOne[uint64](g.wholeWorld, 1_000, 999, 999, 900, 500, 200)
	return g.payable(pool, Must(fixed.MulDivFloor(limit, fixed.New(perMille), fixed.New(1_000))))
}

func (g *greedyWorld) lend() {
	pool := g.asset()
	if !g.calm && g.oneIn(2) { // In a calm run, scarce cash and high rates matter more.
		pool = g.favorite
	}
	g.supply(pickOne(g.wholeWorld, g.accounts...).id, pool, g.worth(pool, pickOne[uint64](g.wholeWorld, 2_000, 10_000, 40_000)))
}

// fillSupplyCap deposits as much as a pool still admits, which leaves no room for a liquidator's deposit.
func (g *greedyWorld) fillSupplyCap() {
	m, _ := g.s.Market(g.favorite)
	used := AddCapped(m.Capped, g.worth(g.favorite, 10))
	if room := LessOrZero(At(&g.s.Pools, g.favorite).Param.SupplyCap, used); !room.IsZero() {
		g.supply(g.accounts[0].id, g.favorite, room)
	}
}

func (g *greedyWorld) borrowMuch()   { g.takeMuch(address.ActionBorrow, g.s.MaxBorrow) }
func (g *greedyWorld) withdrawMuch() { g.takeMuch(address.ActionWithdraw, g.s.MaxWithdraw) }

// takeMuch has one account request a large payout. Some payees make their payment fail after it is planned.
func (g *greedyWorld) takeMuch(action string, limit func(id, pool string) fixed.Int) {
	pool := g.pool()
	for _, i := range g.rng.Perm(len(g.accounts)) {
		if most := limit(g.accounts[i].id, pool); g.worth(pool, 100).Less(most) {
			g.ask(g.accounts[i], g.plainPayout(action, pool, g.much(pool, most), pickOne(g.wholeWorld, payeePlain, payeePlain, payeePlain, payeeReverts)))
			return
		}
	}
}

// juggle has one account with further collateral queue, cancel and net small payouts of one pool in any order.
func (g *greedyWorld) juggle() {
	u, pool := g.accounts[0], g.favorite
	if g.balance(u.id, "sol").IsZero() {
		g.supply(u.id, "sol", g.worth("sol", 20_000))
		g.settle()
	}
	amount := g.balance(u.id, pool).Min(g.worth(pool, 1_000)).Max(g.worth(pool, 100))
	for range 8 {
		c := g.plainPayout(address.ActionBorrow, pool, amount, payeePlain)
		switch own := func(id uint64) bool { return At(&g.s.Outflows, id).Account == u.id }; g.rng.IntN(4) {
		case 0:
			c.Action, c.Amount = address.ActionWithdraw, g.s.Grammar().MaxAmount(pool)
		case 1:
			id, _ := pickWhere(g.wholeWorld, Keys(&g.s.Queue), own)
			c = address.Command{Action: address.ActionCancelOutflow, Outflow: id}
		case 2:
			c = address.Command{Action: address.ActionRepayFromSupply, Pool: pool, Amount: g.s.Grammar().MaxAmount(pool)}
		}
		g.ask(u, c)
	}
}

// borrowOnEscrow opens and funds a large escrow loan.
func (g *greedyWorld) borrowOnEscrow() {
	w, pool := g.wholeWorld, pickOne(g.wholeWorld, g.favorite, g.favorite, "usdc.sol", USDTPool)
	amount := g.much(pool, At(&w.s.Pools, pool).Cash.Min(w.worth(pool, w.s.Params.EscrowMaxLoan)))
	usd, _ := w.usd(pool, amount).Uint64()
	sats := w.worth(Bitcoin, 100+usd/1e8*pickOne[uint64](w, 170, 200, 400)/100)
	c := w.escrowTerms(w.plainPayout(address.ActionBorrow, pool, amount, payeePlain), sats)
	c.Blocks = pickOne[uint64](w, escrow.MinBlocks, 60*144, 90*144)
	if l, code := w.openEscrowAs(g.accounts[0].wallet, c); code == OK {
		w.sendToEscrow(l, sats)
		w.serveEscrow(l)
		w.pass(16_000)
	}
}

// liquidateAnyone has the greedy user's accounts try to liquidate one loan, which is usually that user's own.
func (g *greedyWorld) liquidateAnyone() {
	debtor, found := pickWhere(g.wholeWorld, g.debtors(), g.liquidatable)
	for _, i := range g.rng.Perm(len(g.accounts)) {
		if found && g.liquidatable(debtor) && slices.Contains(g.seizeFrom(debtor, g.accounts[i]), OK) && debtor != g.borrower {
			g.reach(reachedOwnLiquidation)
		}
	}
}

// Time and markets.

// longestGapMillis is the longest time in which nobody looks at the loans. A debt grows by less than 9% in it, even
// at the highest rate, while a loan at its threshold has a margin of 28%.
const longestGapMillis = 10 * core.DayMillis

// wait lets minutes or weeks pass. Before a long wait, members pay what the caps allow.
func (g *greedyWorld) wait() {
	ms := pickOne[uint64](g.wholeWorld, 600_000, 6*core.HourMillis, longestGapMillis, longestGapMillis)
	if ms == longestGapMillis {
		g.progress(15_000)
	}
	if g.elapse(ms); g.oneIn(2) {
		g.liquidateAnyone()
	}
}

// crash lowers the price of a collateral faster than anybody can liquidate, or ends such a crash. The greedy user is the
// first to react, and has often just borrowed against that collateral with a new account.
func (g *greedyWorld) crash() {
	asset := pickOne(g.wholeWorld, Bitcoin, "sol")
	if g.oneIn(2) {
		u := g.funded("the greedy user", 3_000, asset)
		g.users = append(g.users, u)
		g.settle()
		g.ask(u, g.plainPayout(address.ActionBorrow, g.favorite, g.much(g.favorite, g.s.MaxBorrow(u.id, g.favorite)), payeePlain))
		g.progress(1_000)
	}
	if g.prices[asset] = g.prices[asset] / 100 * pickOne[uint64](g.wholeWorld, 30, 50, 60); g.prices[asset] < usualPrice(asset)/5 {
		g.prices[asset] = usualPrice(asset)
	}
	g.note("   the price of %s becomes %d", asset, g.prices[asset])
	g.pass(15_000)
	g.pass(65_000)
	if slices.ContainsFunc(g.debtors(), g.liquidatable) {
		g.hurry()
	}
}

// reconcile has members confirm a pool's custody, after which its deposits refill the outflow caps.
func (g *greedyWorld) reconcile() {
	g.reportBalance(g.pool(), address.RoleHot, fixed.Int{}, fixed.Int{})
}

// Liquidations.

func (g *greedyWorld) debtors() []wholeUser {
	return slices.DeleteFunc(slices.Concat(g.users, g.remainders, []wholeUser{g.borrower}), func(u wholeUser) bool { return !g.owes(u) })
}

// escrowOf returns the escrow loan that an account belongs to, or nil.
func (g *greedyWorld) escrowOf(id AccountID) *escrowLife {
	for _, l := range g.escrows.loans {
		if l.id == id && !l.pruned {
			return l
		}
	}
	return nil
}

// liquidatable reports whether a loan can be liquidated now or after a grace period.
func (g *greedyWorld) liquidatable(u wholeUser) bool {
	if g.escrowOf(u.id) != nil {
		_, code := g.s.QuoteCollection(u.id)
		return code == OK || code == Grace
	}
	return g.unhealthy(u) && g.hasCollateral(u.id, fixed.Int{})
}

// seizeFrom has an account try to repay each debt of a loan against each collateral. In a calm run, guardians sign at once.
func (g *greedyWorld) seizeFrom(debtor, by wholeUser) (codes []Code) {
	if l := g.escrowOf(debtor.id); l != nil {
		code := g.seizeEscrow(by, l)
		if l.stall = stallNothing; code == OK && (g.calm || g.oneIn(2)) {
			g.serveEscrow(l)
			g.pass(1_000)
			g.serveEscrow(l)
		}
		return []Code{code}
	}
	for _, debt := range g.assets {
		for _, collateral := range g.assets {
			if a := At(&g.s.Accounts, debtor.id); !a.Position(debt).Debt.IsZero() && !a.Position(collateral).Supply.IsZero() {
				codes = append(codes, failingLoan{wholeWorld: g.wholeWorld, lender: by, borrower: debtor, debt: debt}.seize(collateral))
			}
		}
	}
	return codes
}

// liquidateAll has the honest liquidator take every loan that can be liquidated.
func (g *greedyWorld) liquidateAll() {
	const tries = 8
	for _, debtor := range g.debtors() {
		for try := 0; try < tries && g.liquidatable(debtor); try++ {
			switch codes := g.seizeFrom(debtor, g.liquidator); {
			case slices.Contains(codes, OK):
			case slices.Contains(codes, InsufficientBalance):
				if !g.fundLiquidator(debtor) {
					g.lockedOut(debtor)
					try = tries
				}
			default:
				g.progress(65_000) // A first dip, or funds in transit, protect the loan.
			}
		}
	}
}

// fundLiquidator deposits what the honest liquidator lacks to repay a loan, and reports whether it lacked anything.
func (g *greedyWorld) fundLiquidator(debtor wholeUser) (lacked bool) {
	for _, pool := range g.assets {
		owed := LendingOf(g.s).OwedIn(debtor.id, pool)
		if has := AddCapped(g.balance(g.liquidator.id, pool), At(&g.s.Suspense, g.liquidator.id+"/"+pool).Amount); has.Less(owed) {
			g.supply(g.liquidator.id, pool, AddCapped(LessOrZero(owed, has), g.worth(pool, 100)))
			lacked = true
		}
	}
	if lacked {
		g.settle()
	}
	return lacked
}
