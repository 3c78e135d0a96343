package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// Limits of what is open at once (spec: consensus §9, outflows §4.7).
const (
	MaxOpenOutflows   = 10_000
	MaxAccountOpen    = 16
	maxSenderInFlight = 16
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
			x.refillCaps()
			x.forgetWanted()
			x.forgetGas()
		})
	}
	if beat && x.s.Version >= 3 {
		x.containedTask("estimates", func(x *execution) {
			x.s.renewEstimates()
			x.s.rotateSweeps()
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
	x.eachChain("retry", (*execution).retryDue, (*execution).retryPayments) // key generations too, before there is an epoch with keys
	if x.s.Epoch().Number == 0 {
		return
	}
	x.eachChain("expire", func(x *execution) { x.expire(x.s.Queue.keys()) }, func(x *execution, chain string) { x.expire(x.s.queued(chain)) })
	if beat {
		x.task("loans", (*execution).lookAtLoans)
		x.task("prune", func(x *execution) { x.containedTask("prune", (*execution).pruneIdle) })
	}
	if _, _, paused := x.s.PausedBy(); paused {
		return
	}
	x.eachChain("sweep", (*execution).planSweeps, (*execution).planDueSweeps)
	x.eachChain("plan", (*execution).planQueue, (*execution).planPayouts)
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

// planQueue plans what is owed, oldest first, and passes over what cannot be
// planned for a reason of its own (spec: outflows R-11). From rules version 3 on,
// planPayouts takes its place.
func (x *execution) planQueue() {
	t, room := capTurn{}, x.s.gasRoom()
	for _, id := range x.s.Queue.keys() {
		o := x.s.Outflows.at(id)
		if first := x.s.Outflows.at(o.After); o.After != 0 && first.State != Mined && first.State != Paid {
			continue
		}
		if o.Boosted && o.Heir == "" {
			continue // in rounds, many at once
		}
		if o.Account != "" && x.refused(o) {
			continue
		}
		if x.s.refusedByToken(o) {
			continue // for a reason of its own: it holds up nobody
		}
		if o.Account != "" && slices.Contains(t.unsure, o.Asset) {
			if room > 0 {
				x.tryPlan(o, &room) // members are asked about it too, and it passes nobody
			}
			continue
		}
		known := func(c Code) Code {
			if c == GasUnknown && o.Account != "" {
				t.unsure = append(t.unsure, o.Asset)
			}
			return c
		}
		if !t.next(x.s, o, func() bool { return known(x.tryPlan(o, &room)) == OK }) {
			continue
		}
		code := known(x.planNow(o, &room))
		if code == OK {
			t.planned(o)
		}
		if a, _ := x.s.Asset(o.Asset); code == OutflowCap && a.Chain == Bitcoin {
			x.consolidate(address.RoleMinter, maxInputs) // it waits for fewer, larger coins (spec: outflows U6)
		}
	}
	for _, o := range t.rest(x.s) {
		if x.s.CapsLet(o) {
			x.planNow(o, &room)
		}
	}
}

// refused evaluates the gates of an account that owes anew, at the moment of
// the plan: whoever orders the log could otherwise hold a borrow back and enter
// it later, with hindsight, at the old price (spec: outflows R-12). What cannot
// be evaluated waits; what fails before any plan is refunded.
func (x *execution) refused(o Outflow) bool {
	code := x.s.planGates(o)
	if failsForGood(code) {
		x.refund(o, fixed.Int{}, true) // QUEUED: never planned, or proven unpaid
	}
	if code == PriceStale && x.s.lending().NeedsStaleSupply(o.Account) {
		x.s.stall(o.ID, StallCaps) // It may be an ordinary outage, so the payout keeps its rank.
	}
	return code != OK
}

// planGates is what every plan of an outflow of an account evaluates anew (spec:
// outflows R-12): PAUSED; of an account that owes, both gates; of one that
// liquidated lately, that the prices of what it holds and is paid are fresh.
// Custody's own outflows and claims from suspense depend on no price.
func (s *State) planGates(o Outflow) Code {
	if o.Account == "" {
		return OK
	}
	if s.Pools.at(o.Asset).Paused {
		return Paused
	}
	if o.Kind == OutflowWithdraw && s.Pools.rw.Row(o.Asset).WithdrawOff {
		return Halted
	}
	if o.Kind == OutflowRefund {
		return OK
	}
	if a := s.Accounts.at(o.Account); a.Liquidated != 0 && s.Millis-a.Liquidated < s.Params.LiquidatorSec*1000 {
		if s.Version >= 3 {
			a.Positions = nil // Anybody can send it dust, and its gates check the prices that its debt depends on.
		}
		if code := s.lending().Fresh(a, s.Params.PriceMaxAge, o.Asset); code != OK {
			return code
		}
	}
	return s.lending().Gates(o.Account)
}

// expire gives back those of the queued outflows that were never planned within their time.
func (x *execution) expire(queued []uint64) {
	limit := x.s.Params.QueueSeconds * 1000
	for _, id := range queued {
		o := x.s.Outflows.at(id)
		if o.Account != "" && (o.Binding == 0 || x.s.refusedByToken(o)) && x.s.Millis-o.Created > limit {
			x.refund(o, fixed.Int{}, o.Stall != 0)
		}
	}
}

func (x *execution) plan(o Outflow) Code {
	if x.s.HaltOf(o.Asset) != "" {
		return Halted
	}
	a, _ := x.s.Asset(o.Asset)
	switch a.Chain {
	case Bitcoin:
		return x.planBitcoin(o)
	case Ethereum:
		return x.planEthereum(o)
	}
	return x.planNumbered(o)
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
		x.again(b, true)
	}
	return OK
}
