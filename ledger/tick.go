package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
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
	if beat {
		x.task("accrue", func(x *execution) {
			x.s.LastTick = mark
			x.s.lending().Sync()
			x.s.lending().RefreshRates()
			x.noteDips()
			x.s.lending().ForgetSeen()
			x.s.custody().ForgetRecent()
			x.payouts().RefillCaps()
			x.payouts().ForgetWanted()
			x.payouts().ForgetGas()
		})
	}
	if beat && x.s.Version >= 3 {
		x.containedTask("estimates", func(x *execution) {
			x.s.payouts().RenewEstimates()
			x.s.payouts().RotateSweeps()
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
	x.dueBallots() // whatever else stands still: a vote lifts it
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
	if !s.custody().Broken() { // a halt of outflows is no reason to keep a traitor's seat
		x.task("epoch", (*execution).planEpoch)
	}
	if s = x.s; s.OutflowsHalt != "" {
		if !s.custody().Broken() && !s.Catching {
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
	x.eachChain("retry", func(x *execution) { x.payouts().RetryDue() }, func(x *execution, chain string) { x.payouts().RetryPayments(chain) }) // key generations too, before there is an epoch with keys
	if x.s.Epoch().Number == 0 {
		return
	}
	x.eachChain("expire", func(x *execution) { x.payouts().Expire(x.s.Queue.keys()) }, func(x *execution, chain string) { x.payouts().Expire(x.s.payouts().Queued(chain)) })
	if beat {
		x.task("loans", (*execution).lookAtLoans)
		x.task("prune", func(x *execution) { x.containedTask("prune", (*execution).pruneIdle) })
	}
	if _, _, paused := x.s.PausedBy(); paused {
		return
	}
	x.eachChain("sweep", func(x *execution) { x.payouts().PlanSweeps() }, func(x *execution, chain string) { x.payouts().PlanDueSweeps(chain) })
	x.eachChain("plan", func(x *execution) { x.payouts().PlanQueue() }, func(x *execution, chain string) { x.payouts().PlanPayouts(chain) })
	x.bitcoinTasks()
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
	e, ok := s.committee().EpochNumber(a.Epoch)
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
	halted := s.OutflowsHalt != "" && (b.Kind == BatchPay || s.custody().Broken())
	if (len(a.Gave) >= e.F+1 || s.committee().Lost(b)) && !halted && s.Opening == nil && !s.Catching {
		x.payouts().Again(b, true)
	}
	return OK
}
