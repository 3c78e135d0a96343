package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// tick runs when ledger time advanced. Each task has a guard of its own: one
// that breaks changes nothing and halts outflows, and time goes on. A task that
// comes late or twice finds the same to do or nothing.
func (x *execution) tick() {
	s := x.s
	mark := s.Time() / lending.AccrualSeconds
	beat := mark > s.LastTick
	if s.Version >= 3 {
		x.containedTask("outages", func(x *execution) { x.s.noteOutages() })
	}
	if beat && s.Pledges.len()+s.Ceilings.len() > 0 {
		x.containedTask("pledges", func(x *execution) { x.lending().ReleaseRescued() })
	}
	if beat && s.Placements.len() > 0 { // The accrual then finds a default at once.
		x.containedTask("custodian fees", (*execution).payCustodians) // The last period ends together with the term.
		x.containedTask("placements", (*execution).reviewPlacements)
	}
	if beat {
		x.task("accrue", func(x *execution) {
			x.s.LastTick = mark
			lendingOf(x.s).Sync()
			lendingOf(x.s).RefreshRates()
			x.noteDips()
			lendingOf(x.s).ForgetSeen()
			custodyOf(x.s).ForgetRecent()
			x.payouts().RefillCaps()
			x.payouts().ForgetWanted()
			x.payouts().ForgetGas()
			if x.s.Has(core.ExpiringTallies) && x.payouts().Every("tallies", core.HourMillis/1000) {
				committeeOf(x.s).ExpireTallies()
			}
		})
	}
	if beat && x.s.Recoveries.len() > 0 {
		x.containedTask("recoveries", (*execution).recoverWaiting)
	}
	if beat && x.s.Version >= 3 {
		x.containedTask("estimates", func(x *execution) {
			payoutsOf(x.s).RenewEstimates()
			payoutsOf(x.s).RotateSweeps()
		})
	}
	if mark := x.s.Time() / lending.InsuranceSeconds; mark > x.s.LastInsured {
		x.task("insure", func(x *execution) {
			x.s.LastInsured = mark
			x.lending().SweepInsurance()
		})
	}
	if beat && x.s.Offers.len() > 0 {
		x.containedTask("offers", func(x *execution) { x.lending().SweepOffers() })
	}
	if beat && x.s.Faults.len() > 0 {
		x.task("faults", (*execution).dueFaults)
	}
	x.s.followLostHistory()
	x.dueBallots() // whatever else stands still: a vote lifts it
	x.countOpenLosses()
	if x.s.Added != nil && len(x.s.Added.Unaddressed) > 0 {
		x.task("addresses", (*execution).addressAccounts)
	}
	if x.s.Converting != nil {
		x.task("convert", (*execution).convertAccounts)
	}
	x.task("solvency", (*execution).askBalances)
	if s = x.s; s.Opening != nil {
		return // an epoch is flipping: nothing is planned
	}
	if !custodyOf(s).Broken() { // a halt of outflows is no reason to keep a traitor's seat
		x.task("epoch", (*execution).planEpoch)
	}
	x.rotateKeys()
	x.lookAtEscrows()
	x.moveDuringRecovery()
	if s = x.s; s.OutflowsHalt != "" {
		if !custodyOf(s).Broken() && !s.Catching {
			x.task("retry", (*execution).retryKeys)
		}
		return
	}
	if x.s.Catching {
		return
	}
	if x.s.quenching() {
		x.task("quench", (*execution).spendBack)
		return
	}
	if x.s.Version >= 3 {
		x.task("retry", (*execution).retryKeys)
	}
	if x.s.AwaitsRefresh() {
		return
	}
	x.eachChain("retry", func(x *execution) { x.payouts().RetryDue() }, func(x *execution, chain string) { x.payouts().RetryPayments(chain) }) // key generations too, before there is an epoch with keys
	if x.s.Epoch().Number == 0 {
		return
	}
	x.eachChain("expire", func(x *execution) { x.payouts().Expire(x.s.Queue.keys()) }, func(x *execution, chain string) { x.payouts().Expire(payoutsOf(x.s).Queued(chain)) })
	if beat {
		x.task("loans", (*execution).lookAtLoans)
		x.task("prune", func(x *execution) { x.containedTask("prune", (*execution).pruneIdle) })
		x.archiveIfDue()
	}
	if _, _, paused := x.s.PausedBy(); paused {
		return
	}
	x.eachChain("sweep", func(x *execution) { x.payouts().PlanSweeps() }, func(x *execution, chain string) { x.payouts().PlanDueSweeps(chain) })
	x.eachChain("plan", func(x *execution) { x.payouts().PlanQueue() }, func(x *execution, chain string) { x.payouts().PlanPayouts(chain) })
	for _, chain := range x.s.UTXOChains() {
		x.bitcoinTasks(chain)
	}
}

func (x *execution) task(name string, f func(*execution)) {
	x.guard(name, succeeds(f))
}

// eachChain runs a task for all chains together under rules versions 1 and 2. From version 3
// on it runs it for one chain at a time, so that a panic halts only that chain.
func (x *execution) eachChain(name string, together func(*execution), one func(x *execution, chain string)) {
	if x.s.Version < 3 {
		x.task(name, together)
		return
	}
	for _, c := range x.s.Chains {
		x.chainTask(c.Name, name, func(x *execution) { one(x, c.Name) })
	}
}

// gaveUp: at f+1 words, one of them honest, the next attempt is planned; that of a
// resharing already by the word of one who needs a share of it and has none.
//
// Why one word there: all of the next epoch must have a share, so no word of others can
// save the try. A member that comes back from a crash in it may be alone in knowing
// that, the others long done; they would wait for the try's deadline. A traitor wins
// nothing: it stops the change by its silence too, has three tries either way, and is
// named as the one that is missing. Why not in a key generation, whose tries have no
// end: each costs every member pre-parameters.
func (x *execution) gaveUp(m MemberID, g GaveUp) Code {
	s := x.s
	b, ok := s.Batches.get(g.Batch)
	if !ok || b.Done || b.Spent != nil || b.Newest().K != g.Attempt {
		return OK // about an attempt that is no more
	}
	if len(g.Blamed) > core.MaxReports {
		return Malformed
	}
	a := b.Newest()
	e, ok := committeeOf(s).EpochNumber(a.Epoch)
	if !ok { // key generation and first test signatures of the epoch being prepared
		if s.Next == nil {
			return OK
		}
		e = s.Next.Epoch
	}
	if !e.Has(m) && !slices.Contains(a.Dealers, m) {
		return NotAllowed
	}
	x.committee().NoteBlamed(b, g.Blamed)
	a.Gave = core.WithMember(a.Gave, m)
	b.Attempts = slices.Clone(b.Attempts)
	b.Attempts[len(b.Attempts)-1] = a
	s.Batches.put(b.ID, b)
	halted := s.OutflowsHalt != "" && (b.Kind == BatchPay && !s.Evacuates(b) || custodyOf(s).Broken())
	if (len(a.Gave) >= e.F+1 || committeeOf(s).Lost(b)) && !halted && s.Opening == nil && !s.Catching {
		x.payouts().Again(b, true)
	}
	return OK
}

// bitcoinTasks are the timers of spec outflows §6.3 that plan something on a UTXO chain.
func (x *execution) bitcoinTasks(chain string) {
	every := func(name string, seconds uint64, f func(*payouts.Execution)) {
		x.chainTask(chain, name, func(x *execution) {
			if x.payouts().Every(address.OnNetwork(chain, name), seconds) {
				f(x.payouts())
			}
		})
	}
	x.chainTask(chain, "rates", func(x *execution) { x.payouts().NoteRate(chain) })
	if core.HasPoolVault(chain) {
		every("burn", payouts.BurnSeconds, (*payouts.Execution).BurnBoost)
		every("boost", x.s.Params.BoostSeconds, (*payouts.Execution).PlanBoosted)
	}
	every("reuse", payouts.ReuseSeconds, func(x *payouts.Execution) { x.ReuseCoins(chain) })
	every("consolidate", payouts.ConsolidateSeconds, func(x *payouts.Execution) {
		if x.State.CheapToday(chain) {
			for _, role := range address.ChainOf(chain).Vaults {
				x.Consolidate(chain, role, payouts.ManyCoins)
			}
		}
	})
}

// retryKeys is retryDue for the sessions that make KeyShares, test them, or sign for an escrow: a halt
// of outflows does not stop those.
func (x *execution) retryKeys() {
	for _, id := range x.s.Live.keys() {
		if b := x.s.Batches.at(id); b.Kind != BatchPay && !b.Done {
			x.payouts().Again(b, x.s.Millis > b.Newest().Deadline || committeeOf(x.s).Lost(b))
		}
	}
}

// noteDips evaluates who is below HF 1 (spec: lending §8.4, first-dip grace).
// Afterwards an account is in Dips if and only if its HF is below 1 at indices
// as synced and closed prices, however old; an account that cannot be weighed
// is not. Since and Round of one that was in Dips before stay.
func (x *execution) noteDips() {
	x.lending().NoteDips(func(id AccountID, queued *lending.QueuedPayouts) {
		x.containedTask("protection", func(x *execution) { x.protect(id, queued) })
	})
}

// gas takes a member's estimates. Once 2f+1 are there for a transaction, the upper
// middle counts, and what waited for it is planned.
func (x *execution) gas(m MemberID, reports []GasReport) Code {
	s := x.s
	if s.Version < 2 || len(reports) == 0 || len(reports) > core.MaxReports {
		return Malformed
	}
	e, agreed := s.Epoch(), false
	for _, r := range reports {
		if len(r.Of) > core.MaxTextInFacts {
			return Malformed
		}
		if !s.WantsGas(m, r.Of) {
			continue
		}
		a := s.Gas.at(r.Of)
		a.Words = append(slices.Clone(a.Words), GasWord{Member: m, Gas: r.Gas})
		slices.SortFunc(a.Words, func(a, b GasWord) int { return slices.Compare(a.Member[:], b.Member[:]) })
		var said []uint64
		for _, w := range a.Words {
			switch {
			case !e.Has(w.Member):
			case w.Gas > a.Most() && s.Has(core.HighEstimates):
				said = append(said, payouts.TooHigh)
			case w.Gas == 0 || w.Gas > a.Most():
				said = append(said, payouts.TooMuch) // dearer than any
			default:
				said = append(said, w.Gas)
			}
		}
		slices.Sort(said)
		switch {
		case len(said) < 2*e.F+1:
		case said[len(said)/2] == payouts.TooHigh:
			payoutsOf(s).EstimatedTooHigh(r.Of)
		default:
			need := said[len(said)/2]
			agreed, a.Millis = true, s.Millis
			if a.Fails = need == payouts.TooMuch; !a.Fails {
				a.Gas = need // exact on numbered chains
				if !Numbered(a.Chain) {
					a.Gas = payouts.WithRoom(need)
				}
			}
		}
		s.Gas.put(r.Of, a)
		if _, payout := payouts.OutflowOfAsk(r.Of); s.Version >= 3 && !payout && !a.Open() {
			payoutsOf(s).SweepEstimated(r.Of, a.Fails)
		} else if a.Fails {
			x.payouts().WouldFail(r.Of)
		}
		s = x.s
	}
	if agreed {
		x.tick()
	}
	return OK
}
