package ledger_test

import (
	"maps"
	"math/big"
	"math/rand/v2"
	"slices"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file checks two laws after every log entry of a run with a greedy user:
//
//  1. At constant prices, without losses of custody, and with prompt liquidations, a passive lender loses no principal.
//  2. The loss that remains after the treasury, insurers and bonds costs every lender of the pool the same fraction of
//     their stake, including what they have queued for withdrawal.
//
// It judges by the balances that users see, and reads neither shares nor indices. To learn what a queued payout is
// worth to its owner, it cancels the payout on a copy of the state.

// fairRules is the first protocol version under which the laws hold.
const fairRules uint64 = 5

// These are the violations of the laws.
const (
	defectLenderLoses           = "a passive lender's balance falls at constant prices"
	defectUncollectableInterest = "a passive lender pays for interest above an escrow loan's ceiling"
	defectUnequalLoss           = "a lender bears another part of a loss than their part of the pool"
	defectQueueEscapes          = "a queued payout escapes a loss"
	defectRefundEscapes         = "a planned withdrawal escapes a loss and is refunded"
	defectSupplyParked          = "supply repays a queued borrow, whose cancellation returns it regardless of losses"
	defectLiquidatorLockedOut   = "a liquidator cannot pay with the money that they have deposited"
)

// These goals count only under fairRules.
const (
	reachedOwnLiquidation  = "the greedy user liquidates their own loan"
	reachedCalmLiquidation = "interest alone leads to a liquidation"
	reachedCalmCollection  = "an escrow loan is liquidated at constant prices after days of a pool rate above its ceiling"
	reachedQueuedLoss      = "a queued withdrawal bears a loss"
	reachedNettedLoss      = "the netted part of a queued borrow bears a loss"
	reachedUncoveredPayout = "a loss leaves a queued withdrawal uncovered"
	reachedRefundAfterLoss = "a withdrawal that was planned before a loss is refunded"
	reachedUpgradedLoan    = "an escrow loan is open during the upgrade"
	reachedUpgradedQueue   = "a withdrawal is queued during the upgrade"
	reachedUpgradedExcess  = "an escrow loan exceeds its ceiling during the upgrade"
)

// greedyGoals must be reached, so that no law holds only because its case never came up. The long series must also
// reach rareGreedyGoals.
var (
	greedyGoals = []string{
		reachedOwnLiquidation, reachedCalmLiquidation, reachedCalmCollection, reachedQueuedLoss, reachedUpgradedLoan, reachedUpgradedQueue,
		reachedWithheldPayout, reachedOwnRemainder, reachedSoldCoin, reachedInflatedShare, reachedCalmDefault,
	}
	rareGreedyGoals = []string{
		reachedNettedLoss, reachedUncoveredPayout, reachedRefundAfterLoss, reachedUpgradedExcess,
		reachedSuspendedPays, reachedSuspendedSeizes, reachedDustRejected,
	}
)

// greedyStakes is what the laws remember between log entries.
type greedyStakes struct {
	highest map[string]fixed.Int // the passive lender's highest balance, by pool

	queued   map[uint64]bool      // payouts from supply that have never been planned
	planned  map[uint64]fixed.Int // the passive lender's balance when an open withdrawal was first planned
	strained map[AccountID]bool   // escrow loans whose pool has charged more than their ceiling's rate for days
	millis   uint64               // ledger time after the last entry

	excused bool // the first law does not apply, because of what happened under protocol version 4
}

// roundingUnits bounds what the few conversions between amounts and shares in one check can lose, in base units.
const roundingUnits = 20

func (g *greedyWorld) reach(goal string) {
	g.reached[goal] = g.reached[goal] || g.s.Version >= fairRules
}

// breaks reports a violation of a law. Before fairRules it is only recorded.
func (g *greedyWorld) breaks(kind, format string, args ...any) {
	if g.s.Version >= fairRules {
		g.fail(kind, format, args...)
	}
	g.reached[kind] = true
}

// lockedOut reports that the honest liquidator cannot keep the condition of the first law.
func (g *greedyWorld) lockedOut(debtor wholeUser) {
	g.breaks(defectLiquidatorLockedOut, "%.6s: %+v", debtor.id, At(&g.s.Accounts, debtor.id).Positions)
	g.stakes.excused = true
}

func supplyIn(s *State, id AccountID, pool string) fixed.Int {
	return LendingOf(s).SuppliedIn(id, pool)
}

// netWorth returns what an account has in a pool, less what it owes there.
func netWorth(s *State, id AccountID, pool string) *big.Rat {
	has := AddCapped(supplyIn(s, id, pool), At(&s.Suspense, id+"/"+pool).Amount)
	return minus(exact(has), exact(LendingOf(s).OwedIn(id, pool)))
}

func minus(a, b *big.Rat) *big.Rat { return new(big.Rat).Sub(a, b) }

// nearly reports whether two amounts differ only by rounding.
func nearly(a, b *big.Rat) bool {
	return new(big.Rat).Abs(minus(a, b)).Cmp(big.NewRat(roundingUnits, 1)) <= 0
}

// recordPrincipal starts the laws from the present state.
func (g *greedyWorld) recordPrincipal() {
	principal := map[string]fixed.Int{}
	for _, pool := range g.assets {
		principal[pool] = supplyIn(g.s, g.lender.id, pool)
	}
	g.stakes = greedyStakes{
		highest: principal, millis: g.s.Millis,
		queued: map[uint64]bool{}, planned: map[uint64]fixed.Int{}, strained: map[AccountID]bool{},
	}
}

// watchLenders is called before a log entry, and the function that it returns afterwards. g may be nil.
func (g *greedyWorld) watchLenders() func(Result) {
	if g == nil {
		return func(Result) {}
	}
	before := g.s.View()
	return func(r Result) {
		before.Millis = g.s.Millis // Balances are compared at the same time, so that interest hides nothing.
		if before.Version != g.s.Version {
			g.followUpgrade(before)
		}
		if g.calm && !g.stakes.excused {
			g.checkPrincipal(r)
			g.followCalmLoans(before, r)
		}
		for _, pool := range g.assets {
			g.checkEqualLoss(before, pool, r)
		}
		g.checkParkedSupply(before, r)
		g.followPayouts(before, r)
		g.checkRemainders(r)
	}
}

// followUpgrade exempts what the new rules inherit: payouts finish under the rules that accepted them, and debt above
// a ceiling is a loss.
func (g *greedyWorld) followUpgrade(before *State) {
	if len(g.stakes.queued) > 0 {
		g.reach(reachedUpgradedQueue)
	}
	for _, l := range g.escrows.loans {
		owed := LendingOf(before).OwedIn(l.id, l.request.Pool)
		if !owed.IsZero() {
			g.reach(reachedUpgradedLoan)
		}
		if l.ceiling(At(&g.s.Tips, Bitcoin).Height).Cmp(exact(owed)) < 0 {
			g.reach(reachedUpgradedExcess)
		}
	}
	g.recordPrincipal()
	g.stakes.excused = slices.ContainsFunc(g.debtors(), g.unhealthy) // Such losses may have taken a loan's collateral.
}

// checkPrincipal is the first law. It allows no loss of earned interest either, because that would be the principal of
// a lender who came later.
func (g *greedyWorld) checkPrincipal(r Result) {
	positions, _ := g.s.PositionOf(g.lender.id)
	if len(positions) != len(g.assets) {
		g.fail(defectLenderLoses, "only %+v are left", positions)
	}
	for _, p := range positions {
		highest, has := g.stakes.highest[p.Pool], AddCapped(p.Supplied, fixed.New(roundingUnits))
		if g.stakes.highest[p.Pool] = highest.Max(p.Supplied); !has.Less(highest) {
			continue
		}
		kind := defectLenderLoses
		if slices.ContainsFunc(r.Events, func(e Event) bool {
			l := g.escrowOf(e.Account)
			return e.Name == EventWrittenOff && e.Asset == p.Pool && l != nil && l.claim != nil &&
				nearly(exact(l.claim.repaid), l.ceiling(l.was.Collection.Height))
		}) {
			kind = defectUncollectableInterest
		}
		g.breaks(kind, "from %s to %s %s", highest, p.Supplied, p.Pool)
		g.stakes.highest[p.Pool] = p.Supplied
	}
}

// followCalmLoans records the cases in which the first law is at risk.
func (g *greedyWorld) followCalmLoans(before *State, r Result) {
	if g.s.Millis-g.stakes.millis > longestGapMillis/2 {
		for _, l := range g.escrows.loans {
			rate := exact(At(&before.Pools, l.request.Pool).BorrowRate)
			if l.was.Phase == EscrowActive && rate.Cmp(scaled(exact(fixed.Ray), l.params.EscrowRateBps, 10_000)) > 0 {
				g.stakes.strained[l.id] = true
			}
		}
	}
	g.stakes.millis = g.s.Millis
	for _, e := range r.Events {
		if e.Name == EventLiquidated {
			if At(&before.Placements, e.Account).Phase == PlacementDefaulted {
				g.reach(reachedCalmDefault)
			} else {
				g.reach(reachedCalmLiquidation)
			}
		} else if e.Name == EventEscrowSeized && g.stakes.strained[e.Account] {
			g.reach(reachedCalmCollection)
		}
	}
}

// checkBacking completes the first law at the end of a run: no loss is merely waiting to be booked.
func (g *greedyWorld) checkBacking() {
	if !g.calm || g.stakes.excused {
		return
	}
	for _, u := range g.debtors() {
		if _, funds := g.transitValue(u.id); withSlack(funds).Less(g.debtValue(u.id)) {
			g.breaks("a debt is left without collateral at constant prices", "%.6s: %+v", u.id, At(&g.s.Accounts, u.id).Positions)
		}
	}
	for _, pool := range g.assets {
		if deficit := At(&g.s.Pools, pool).Deficit; !deficit.IsZero() && !g.losses {
			g.breaks("a deficit is left at constant prices", "%s %s", deficit, pool)
		}
	}
}

// canceling returns a copy of a state in which the owners of some payouts have canceled them.
func (g *greedyWorld) canceling(s *State, payouts []Outflow) *State {
	probe := wholeWorld{s: s.View(), rng: rand.New(rand.NewPCG(0, 0))}
	for _, o := range payouts {
		if At(&probe.s.Outflows, o.ID).State != Queued {
			continue
		}
		in := probe.intent(wholeUser{id: o.Account}, address.Command{Action: address.ActionCancelOutflow, Outflow: o.ID})
		if code := probe.s.ExecuteWith(Marshal(Command{Intent: in}), wholeVerdicts{}).Code; code != OK {
			g.fail("a queued payout cannot be canceled", "%s: %+v", code, o)
		}
	}
	return probe.s
}

// stakeIn returns an account's supply, and what canceling its queued payouts gains it beyond the loans that they pay out.
func stakeIn(s, canceled *State, id AccountID, pool string, payouts []Outflow) *big.Rat {
	stake := minus(netWorth(canceled, id, pool), netWorth(s, id, pool))
	for _, o := range payouts {
		if o.Account == id && At(&s.Outflows, o.ID).State == Queued {
			stake.Sub(stake, exact(LessOrZero(o.Gross, o.FromSupply())))
		}
	}
	return stake.Add(stake, exact(supplyIn(s, id, pool)))
}

// checkEqualLoss is the second law. If lenders bear a loss L and are left with T in total, each of them has lost
// L/(T+L) of their stake.
func (g *greedyWorld) checkEqualLoss(before *State, pool string, r Result) {
	loss, parties := sharedLoss(pool, r)
	if loss.IsZero() {
		return
	}
	var queued []Outflow
	for _, id := range slices.Sorted(maps.Keys(g.stakes.queued)) {
		o := At(&before.Outflows, id)
		if o.Asset != pool {
			continue
		}
		if queued = append(queued, o); !parties[o.Account] && At(&g.s.Outflows, id).State != Queued {
			return // Balances do not show whether the payout left the queue before the loss or after it.
		}
	}
	was, is := g.canceling(before, queued), g.canceling(g.s, queued)
	total := exact(AddCapped(is.Treasury(pool).Balance, loss))
	for id := range g.s.Accounts.All() {
		total.Add(total, stakeIn(g.s, is, id, pool, queued))
	}
	fraction := new(big.Rat).Quo(exact(loss), total)
	for _, u := range append(slices.Clone(g.users), g.lender, g.borrower, g.liquidator) {
		stake := stakeIn(before, was, u.id, pool, queued)
		if parties[u.id] || stake.Sign() == 0 {
			continue
		}
		own := slices.DeleteFunc(slices.Clone(queued), func(o Outflow) bool { return o.Account != u.id })
		lost := minus(netWorth(was, u.id, pool), netWorth(is, u.id, pool))
		for _, o := range own { // From ExitAtPlan on, a payout's interest is part of its stake only until it leaves the queue.
			forfeited := minus(g.forfeitedBy(g.s, o.ID), g.forfeitedBy(before, o.ID))
			lost, stake = minus(lost, forfeited), new(big.Rat).Add(stake, g.forfeitedBy(before, o.ID))
		}
		fair := new(big.Rat).Mul(stake, fraction)
		if !nearly(lost, fair) {
			kind := defectUnequalLoss
			if len(own) > 0 && lost.Cmp(fair) < 0 {
				kind = defectQueueEscapes
			}
			g.breaks(kind, "%.6s loses %s of %s %s, want %s", u.id, lost.FloatString(0), stake.FloatString(0), pool, fair.FloatString(0))
		}
		for _, o := range own {
			switch {
			case o.Kind == OutflowBorrow:
				g.reach(reachedNettedLoss)
			case supplyIn(is, u.id, pool).Less(o.Gross):
				g.reach(reachedUncoveredPayout)
			default:
				g.reach(reachedQueuedLoss)
			}
		}
	}
}

// forfeitedBy returns what the treasury gains if a queued payout is canceled.
func (g *greedyWorld) forfeitedBy(s *State, id uint64) *big.Rat {
	o, synced := At(&s.Outflows, id), s.View()
	LendingOf(synced).Sync()
	return minus(exact(g.canceling(synced, []Outflow{o}).Treasury(o.Asset).Balance), exact(synced.Treasury(o.Asset).Balance))
}

// sharedLoss returns the loss that an entry charges to a pool's lenders, and the accounts whose balances the entry
// also changes as borrowers or liquidators.
func sharedLoss(pool string, r Result) (loss fixed.Int, parties map[AccountID]bool) {
	parties = map[AccountID]bool{}
	for _, e := range r.Events {
		switch e.Name {
		case EventBadDebtShared:
			if e.Asset == pool {
				loss = AddCapped(loss, Num(e.Amount))
			}
		case EventLiquidated, EventLiquidates, EventWrittenOff, EventEscrowRefunded:
			parties[e.Account] = true
		}
	}
	return loss, parties
}

// checkParkedSupply extends the second law to supply that repays a debt. If that debt belongs to a queued borrow, the
// coins stay in the pool, and no share stands for them until the borrow is canceled.
func (g *greedyWorld) checkParkedSupply(before *State, r Result) {
	if r.Request == nil { // Deposits may repay such a debt, because they have never been supply.
		return
	}
	refundsNetted := func(e Event) bool {
		was, _ := before.Outflows.Get(e.Outflow)
		is, _ := g.s.Outflows.Get(e.Outflow)
		return !was.Netted.IsZero() && is.State == Refunded
	}
	if slices.ContainsFunc(r.Events, refundsNetted) {
		return // KI-107 in docs/known-issues.md. Seed 1000047 of TestGreedyUser fails without this exception.
	}
	repaid := func(s *State, id AccountID, pool string) (loans fixed.Int) {
		for outflow := range s.Queue.All() {
			if o := At(&s.Outflows, outflow); o.Kind == OutflowBorrow && o.Account == id && o.Asset == pool {
				loans = AddCapped(loans, LessOrZero(o.Gross, o.Netted))
			}
		}
		return LessOrZero(loans, LendingOf(s).OwedIn(id, pool))
	}
	for id := range g.s.Queue.All() {
		o := At(&g.s.Outflows, id)
		if o.Kind != OutflowBorrow {
			continue
		}
		if parked := LessOrZero(repaid(g.s, o.Account, o.Asset), repaid(before, o.Account, o.Asset)); fixed.New(roundingUnits).Less(parked) {
			g.breaks(defectSupplyParked, "%s %s of payout %d", parked, o.Asset, id)
		}
	}
}

// followPayouts follows the payouts that come from supply, from their acceptance to their end.
func (g *greedyWorld) followPayouts(before *State, r Result) {
	for _, id := range slices.Sorted(maps.Keys(g.stakes.planned)) {
		if o := At(&g.s.Outflows, id); !o.Reserves() {
			if o.State == Refunded {
				g.checkLateRefund(before, o, r)
			}
			delete(g.stakes.planned, id)
		}
	}
	for id := before.NextOutflow; id < g.s.NextOutflow; id++ {
		if !At(&g.s.Outflows, id).FromSupply().IsZero() {
			g.stakes.queued[id] = true
		}
	}
	for id := range g.stakes.queued {
		if o := At(&g.s.Outflows, id); o.State != Queued {
			if delete(g.stakes.queued, id); o.Reserves() && o.Kind == OutflowWithdraw {
				g.stakes.planned[id] = supplyIn(g.s, g.lender.id, o.Asset)
			}
		}
	}
}

// checkLateRefund extends the second law to a withdrawal that fails after it was planned. Under protocol version 5, it
// returns no larger a part of its amount than the passive lender has kept since then. Later it has left the pool.
func (g *greedyWorld) checkLateRefund(before *State, o Outflow, r Result) {
	if slices.ContainsFunc(r.Events, func(e Event) bool { return e.Account == o.Account && e.Outflow != o.ID }) {
		return // The entry changes the account for another reason too.
	}
	then, now := g.stakes.planned[o.ID].Max(fixed.New(1)), AddCapped(supplyIn(before, g.lender.id, o.Asset), fixed.New(1))
	most := AddCapped(Must(fixed.MulDivCeil(o.Gross, now.Min(then), then)), fixed.New(roundingUnits))
	if got := minus(netWorth(g.s, o.Account, o.Asset), netWorth(before, o.Account, o.Asset)); got.Cmp(exact(most)) > 0 && !g.s.Has(core.ExitAtPlan) {
		g.breaks(defectRefundEscapes, "payout %d returns %s of %s %s, want at most %s", o.ID, got.FloatString(0), o.Gross, o.Asset, most)
	}
	if now.Less(then) {
		g.reach(reachedRefundAfterLoss)
	}
}
