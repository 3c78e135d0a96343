package ledger_test

import (
	"math/big"
	"math/rand/v2"
	"slices"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file checks five laws after every log entry of every run:
//
//  1. If all of an account's deposits that are not final were reversed, what has just left it would leave no bad debt.
//  2. A reconciled deposit and its withdrawal leave the outflow caps unchanged, unless another payout or a halt comes
//     between them. A day's payouts stay within twice the cap plus three days of inflow.
//  3. A liquidator can pay with any final money that they have deposited, whether or not its pool is frozen.
//  4. A loss is charged exactly once, and queuing never earns more than leaving.
//  5. Of the passed proposals that set a parameter, the last one wins.

// marketRules is the first protocol version under which the laws hold.
const marketRules uint64 = 6

const (
	defectUnfinalLeaves   = "a deposit that is not final pays for something that leaves"
	defectRoundTripDraws  = "a round trip uses up an outflow cap"
	defectFrozenOut       = "a freeze locks out a liquidator"
	defectChargedTwice    = "a planned withdrawal that fails is charged a loss that the other lenders have borne"
	defectQueueEarns      = "a canceled withdrawal has earned interest in the queue"
	defectInsurerEscapes  = "an insurer with debt pays nothing toward a loss"
	defectEarlierVoteWins = "an earlier proposal undoes a later one"

	reachedFinalityWait    = "a payout waits for a deposit to become final"
	reachedFinalityRefund  = "a reversal refunds the payout that waited for its deposit"
	reachedRoundTrip       = "a round trip leaves the outflow caps unchanged"
	reachedFrozenPays      = "a deposit in a frozen pool pays for a liquidation"
	reachedWholeRefund     = "a planned withdrawal fails after a loss and returns whole"
	reachedIdleQueue       = "a withdrawal is canceled after hours in the queue of a pool that earns interest"
	reachedIndebtedInsurer = "an insurer with debt pays toward a loss"
	reachedLastWord        = "a cut ends an earlier raise"
)

var (
	marketDefects = []string{
		defectUnfinalLeaves, defectRoundTripDraws, defectFrozenOut, defectChargedTwice, defectQueueEarns, defectInsurerEscapes, defectEarlierVoteWins,
	}
	marketGoals = []string{
		reachedFinalityWait, reachedFinalityRefund, reachedRoundTrip, reachedFrozenPays, reachedWholeRefund, reachedIdleQueue,
		reachedIndebtedInsurer, reachedLastWord,
	}
)

// wholeMarket is what the laws remember between log entries.
type wholeMarket struct {
	insurers  []AccountID // those that count as named by the genesis
	roundTrip roundTrip
	inflow    map[string][]inflowTotal // by asset, oldest first
	planned   map[uint64]fixed.Int     // the supply index when an open withdrawal was first planned
	passed    []string                 // the hashes of proposals, in the order in which they passed
	lastWord  map[Change]int           // by a Change without a value: the latest place in passed of a proposal that has set it
}

func newWholeMarket() wholeMarket {
	return wholeMarket{inflow: map[string][]inflowTotal{}, planned: map[uint64]fixed.Int{}, lastWord: map[Change]int{}}
}

// roundTrip is the withdrawal of a deposit that was made at ledger time since.
type roundTrip struct {
	payout, since uint64
	account       AccountID
}

// inflowTotal is an asset's total reconciled inflow before a ledger time at which it grew.
type inflowTotal struct {
	millis uint64
	total  fixed.Int
}

// breaksMarket reports a violation of a law in an entry that was applied to a state. Before marketRules it is only recorded.
func (w *wholeWorld) breaksMarket(before *State, kind, format string, args ...any) {
	if before.Version >= marketRules {
		w.fail(kind, format, args...)
	}
	w.reached[kind] = true
}

// watchMarket is called before a log entry, and the function that it returns afterwards.
func (w *wholeWorld) watchMarket() func(Result) {
	before := w.s.View()
	return func(r Result) {
		before.Millis = w.s.Millis // Balances are compared at the same time, so that interest hides nothing.
		w.followInflow(before)
		for _, e := range r.Events {
			switch o := At(&w.s.Outflows, e.Outflow); {
			case e.Name == "outflow-state" && e.Note == Planned.String() && o.Account != "":
				w.checkFinalFunds(before, o.Account)
				w.checkDraw(before, o)
				if o.Kind == OutflowWithdraw && o.Binding == 0 {
					w.market.planned[o.ID] = At(&w.s.Pools, o.Asset).SupplyIndex
				}
			case e.Name == "outflow-state" && e.Note == Refunded.String() && o.Kind == OutflowWithdraw:
				w.checkRefundedWithdrawal(before, o, r)
			case e.Name == EventLiquidates || e.Name == EventEscrowSeizes:
				w.checkFinalFunds(before, e.Account)
			case e.Name == EventBadDebtShared:
				w.checkInsurers(before, e.Asset, r)
			case e.Name == "covered" && LendingOf(w.s).Insures(e.Account) && At(&w.s.Accounts, e.Account).Indebted():
				w.reached[reachedIndebtedInsurer] = true
			case e.Name == "reversed":
				w.followReversal(before, e.Account)
			case e.Name == "rules":
				clear(w.market.lastWord) // An older version has left the earlier proposals pending.
			case e.Name == "proposal-passed":
				w.market.passed = append(w.market.passed, e.Note)
			case e.Name == "proposal-"+DecidedDone:
				w.checkLastWord(before, e.Note)
			case e.Name == "proposal-"+DecidedSuperseded && !slices.ContainsFunc(At(&before.Ballots, e.Note).Left, Change.Stepped):
				w.reached[reachedLastWord] = true
			}
		}
	}
}

// unfinalOf returns the deposits of bitcoin that were credited to an account and have too few confirmations.
func unfinalOf(s *State, id AccountID) []RecentInflow {
	return slices.DeleteFunc(s.RecentInflows(Bitcoin), func(r RecentInflow) bool {
		in := At(&s.Inflows, r.ID)
		return in.Account != id || in.State != InflowCredited && in.State != InflowSuspense ||
			!LendingOf(s).Pending(Unfinal{Chain: Bitcoin, Height: r.Height})
	})
}

// shortfall returns by how much an account's debt exceeds its balances, its escrow and its queued payouts, in USD · 10⁸.
func (w *wholeWorld) shortfall(id AccountID) fixed.Int {
	funds := w.usd(Bitcoin, fixed.New(escrow.Sum(At(&w.s.Escrows, id).Counted)))
	for _, pool := range LendingOf(w.s).Pools.Keys() {
		held := AddCapped(supplyIn(w.s, id, pool), At(&w.s.Suspense, id+"/"+pool).Amount)
		for outflow := range w.s.Queue.All() {
			if o := At(&w.s.Outflows, outflow); o.Account == id && o.Asset == pool {
				held = AddCapped(held, o.Gross)
			}
		}
		funds = AddCapped(funds, w.usd(pool, held))
	}
	return LessOrZero(w.debtValue(id), withSlack(funds))
}

// checkFinalFunds is the first law. It has members reverse the deposits on a copy of the state.
func (w *wholeWorld) checkFinalFunds(before *State, id AccountID) {
	unfinal := unfinalOf(w.s, id)
	if len(unfinal) == 0 || !w.shortfall(id).IsZero() {
		return
	}
	probe := &wholeWorld{s: w.s.View(), rng: rand.New(rand.NewPCG(0, 0)), prices: w.prices}
	seq := w.serial + uint64(len(w.s.Recovered))*SkippedAttestations
	for _, r := range unfinal {
		for _, m := range w.s.Epoch().Members {
			seq++
			a := &Attestation{Cluster: w.s.Cluster, Member: m.ID, Seq: seq, Kind: KindReversed, Body: Marshal(ReversedFact{ID: r.ID, Block: r.Block})}
			probe.s.ExecuteWith(Marshal(Command{Attestation: a}), wholeVerdicts{})
		}
	}
	if short := probe.shortfall(id); w.usd(Bitcoin, fixed.New(roundingUnits)).Less(short) {
		w.breaksMarket(before, defectUnfinalLeaves, "%.6s would lack %s: %+v", id, short, At(&probe.s.Accounts, id).Positions)
	}
}

// followReversal records the cases in which the first law is at risk.
func (w *wholeWorld) followReversal(before *State, id AccountID) {
	for outflow := range before.Queue.All() {
		if o := At(&before.Outflows, outflow); o.Account == id && before.AwaitsFinality(o) {
			w.reached[reachedFinalityWait] = true
			w.reached[reachedFinalityRefund] = w.reached[reachedFinalityRefund] || At(&w.s.Outflows, outflow).State == Refunded
		}
	}
}

func (w *wholeWorld) followInflow(before *State) {
	for asset, row := range w.s.Solvency.All() {
		if was := At(&before.Solvency, asset).Inflow.Reconciled; was != row.Inflow.Reconciled {
			w.market.inflow[asset] = append(w.market.inflow[asset], inflowTotal{w.s.Millis, was})
		}
	}
}

// checkDraw is the second law.
func (w *wholeWorld) checkDraw(before *State, o Outflow) {
	var day, capacity, largest, others fixed.Int
	capped, trip := true, w.market.roundTrip
	for _, d := range w.s.Draws.All() {
		other := At(&w.s.Outflows, d.Outflow)
		if other.Asset != o.Asset || other.Drew+core.DayMillis <= w.s.Millis {
			continue
		}
		day, capacity, largest = AddCapped(day, d.Gross), capacity.Max(d.Day.Peak), largest.Max(LessOrZero(d.Gross, d.Day.Capacity))
		if capped = capped && !d.Day.Capacity.IsZero(); other.ID != o.ID && other.Drew >= trip.since {
			others = AddCapped(others, d.Gross)
		}
	}
	var inflow fixed.Int
	totals := w.market.inflow[o.Asset]
	if i := slices.IndexFunc(totals, func(t inflowTotal) bool { return t.millis+3*core.DayMillis > w.s.Millis }); i >= 0 {
		inflow = LessOrZero(At(&w.s.Solvency, o.Asset).Inflow.Reconciled, totals[i].total)
	}
	// One payout may exceed a capacity that has shrunk since it was accepted.
	if most := AddCapped(AddCapped(capacity, capacity), AddCapped(inflow, largest)); capped && most.Less(day) && before.Genesis.Version >= repairedRules {
		w.fail("a day's payouts exceed their bound", "%s %s, want at most %s", day, o.Asset, most)
	}
	if hour, _ := w.s.Capacities(o.Asset); o.ID != trip.payout || o.Account != trip.account || o.Binding != 0 || !others.IsZero() || hour.IsZero() {
		return
	}
	if was, is := At(&before.Buckets, o.Asset), At(&w.s.Buckets, o.Asset); was.Hour.Amount.Less(is.Hour.Amount) || was.Day.Amount.Less(is.Day.Amount) {
		w.breaksMarket(before, defectRoundTripDraws, "%+v became %+v", was, is)
	} else {
		w.reached[reachedRoundTrip] = true
	}
}

// checkLiquidatorAdmitted is the third law, for a request that was applied to a state.
func (w *wholeWorld) checkLiquidatorAdmitted(before *State, u wholeUser, c address.Command, code Code) {
	held := At(&before.Suspense, u.id+"/"+c.Pool).Amount
	switch {
	case held.IsZero() || !At(&before.Pools, c.Pool).Frozen:
	case code == OK && At(&w.s.Suspense, u.id+"/"+c.Pool).Amount.Less(held):
		w.reached[reachedFrozenPays] = true
	case code != InsufficientBalance || len(unfinalOf(before, u.id)) > 0:
	case before.HaltOf(c.Pool) != "" || LendingOf(before).Pledged(u.id, c.Pool) || LendingOf(before).BarsClaims(u.id):
	case withSlack(LendingOf(before).OwedIn(core.Hex16(c.Borrower), c.Pool)).Less(held):
		w.breaksMarket(before, defectFrozenOut, "%.6s has %s %s", u.id, held, c.Pool)
	}
}

// checkRefundedWithdrawal is the fourth law for lenders. A refund returns at most the amount, and after a plan no less, apart from a fee.
func (w *wholeWorld) checkRefundedWithdrawal(before *State, o Outflow, r Result) {
	index, planned := w.market.planned[o.ID]
	delete(w.market.planned, o.ID)
	if slices.ContainsFunc(r.Events, func(e Event) bool {
		return e.Account == o.Account && e.Outflow != o.ID || e.Name == EventBadDebtShared || e.Name == "socialised" || e.Name == "rules"
	}) || Has(&w.s.Recoveries, o.Account) {
		return // The entry changes the account for another reason too.
	}
	got, pool := minus(netWorth(w.s, o.Account, o.Asset), netWorth(before, o.Account, o.Asset)), At(&w.s.Pools, o.Asset)
	rounding := AddCapped(fixed.New(roundingUnits), Must(fixed.MulDivCeil(pool.SupplyIndex, fixed.New(roundingUnits), fixed.Ray)))
	exceeds := func(a, b *big.Rat) bool { return minus(a, b).Cmp(exact(rounding)) > 0 }
	switch {
	case exceeds(got, exact(o.Gross)):
		w.breaksMarket(before, defectQueueEarns, "payout %d returns %s of %s %s", o.ID, got.FloatString(0), o.Gross, o.Asset)
	case planned && exceeds(exact(LessOrZero(o.Gross, o.MaxFee)), got):
		w.breaksMarket(before, defectChargedTwice, "payout %d returns %s of %s %s", o.ID, got.FloatString(0), o.Gross, o.Asset)
	case planned && pool.SupplyIndex.Less(index):
		w.reached[reachedWholeRefund] = true
	case !planned && !pool.SupplyRate.IsZero() && o.Created+core.HourMillis < w.s.Millis:
		w.reached[reachedIdleQueue] = true
	}
}

// checkInsurers is the fourth law for insurers: lenders bear nothing while one of them could spare final supply.
func (w *wholeWorld) checkInsurers(before *State, pool string, r Result) {
	if _, parties := sharedLoss(pool, r); len(w.s.Params.Insurance) > 0 && w.s.Has(core.BookedLosses) {
		for _, id := range w.s.Params.Insurance {
			h, _ := w.s.Health(id)
			spares := h.HF != nil && withSlack(fixed.Wad).Less(*h.HF) && w.worth(pool, 1).Less(w.finalSupply(id, pool))
			if LendingOf(w.s).Insures(id) && spares && !parties[id] && len(unfinalOf(w.s, id)) == 0 && At(&w.s.Pools, pool).Param.LT > 0 {
				w.breaksMarket(before, defectInsurerEscapes, "%.6s keeps %s %s", id, w.finalSupply(id, pool), pool)
			}
		}
	}
}

// checkLastWord is the fifth law, for a proposal that has just taken effect.
func (w *wholeWorld) checkLastWord(before *State, hash string) {
	place := slices.Index(w.market.passed, hash)
	value := func(s *State, c Change) string {
		all := s.Settings()
		return all[slices.IndexFunc(all, func(v Setting) bool { return v.Pool == c.Pool && v.Name == c.Name })].Value
	}
	for _, d := range slices.Backward(w.s.Decided) {
		if d.Proposal.Hash().String() != hash {
			continue
		}
		for _, c := range d.Proposal.Changes {
			parameter := Change{Pool: c.Pool, Name: c.Name}
			if place >= w.market.lastWord[parameter] {
				w.market.lastWord[parameter] = place
			} else if was := value(before, c); was != c.Value && value(w.s, c) == c.Value {
				w.breaksMarket(before, defectEarlierVoteWins, "%s of %q went from %s to %s", c.Name, c.Pool, was, c.Value)
			}
		}
		return
	}
}
