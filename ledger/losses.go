package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// This file finds an account's held funds and funds in transit for the booking of its bad debt
// (docs/protocol/losses.md). Package lending does the accounting.

type (
	// Recovery is the record of an account that had funds in transit when its debt was assessed.
	Recovery = lending.Recovery
	// RecoveryEntry is one pool's part of a Recovery.
	RecoveryEntry = lending.RecoveryEntry
)

// The events of a loss that lenders bear and of a recovery, and the notes of the latter.
const (
	EventBadDebtShared = lending.EventBadDebtShared
	EventLossRecovered = lending.EventLossRecovered
	RecoveredSupply    = lending.RecoveredSupply
	RecoveredSuspense  = lending.RecoveredSuspense
)

// The feature that makes queued payouts bear losses, and the events of an account that makes up for such a loss.
const (
	LockedWithdrawals    = core.LockedWithdrawals
	EventCoveredBySupply = lending.EventCoveredBySupply
	EventCoveredByDebt   = lending.EventCoveredByDebt
)

// PayoutValue returns the amount of an open payout, less the losses that its account bears unless it is paid.
func (s *State) PayoutValue(o Outflow) fixed.Int {
	return subFloored(o.Gross, lendingOf(s).Shortfall(o))
}

// dueForAssessment reports whether an account has debt and no supply that a liquidator could take.
func (s *State) dueForAssessment(id AccountID) bool {
	a := s.Accounts.at(id)
	return s.Has(core.BookedLosses) && a.Indebted() && !lendingOf(s).HasSeizableSupply(a) && !s.mayLackRepayment(id)
}

// assess applies the held funds of an account that is dueForAssessment, and books the debt that its
// funds in transit do not cover. It reports whether the held funds changed the account's positions.
func (x *execution) assess(id AccountID, queued *lending.QueuedPayouts) (lost []BadDebt, applied bool) {
	s := x.s
	if !s.dueForAssessment(id) {
		return nil, false
	}
	lendingOf(s).Sync()
	before := s.Accounts.at(id)
	for _, o := range queuedOf(queued, s, before) {
		x.payouts().Refund(o, fixed.Int{}, true)
	}
	for _, pool := range storage.KeysBelow(suspendedByNameRows(&s.Suspense), id+"/", s.Pools.Len()) {
		if s.Accounts.at(id).Indebted() {
			x.lending().Pledge(id, pool, s.Millis)
		}
	}
	applied = !slices.Equal(before.Positions, s.Accounts.at(id).Positions)
	if s.dueForAssessment(id) {
		lost = x.lending().BookLoss(id, s.inTransit(id))
	}
	return lost, applied
}

func (x *execution) emitWrittenOff(borrower, requester AccountID, lost []BadDebt) {
	for _, b := range lost {
		x.emit(Event{Name: EventWrittenOff, Account: borrower, Asset: b.Pool, Amount: b.Debt.String(), Note: requester})
	}
}

// inTransit adds up an account's funds in transit by pool, apart from its supply. Deposits count with
// their fee, so that a gas spike books nothing, unless the fee would take all of them.
func (s *State) inTransit(id AccountID) map[string]fixed.Int {
	funds := map[string]fixed.Int{}
	for _, d := range s.arriving(new(fixed.Calc), s.incomingFor(id)) {
		if d.fee.Less(d.amount) {
			funds[d.asset] = addCapped(funds[d.asset], d.amount)
		}
	}
	for _, in := range custodyOf(s).ExpectedBack(id) {
		funds[in.Asset] = addCapped(funds[in.Asset], in.Amount)
	}
	for _, o := range s.openPayouts(id) {
		funds[o.Asset] = addCapped(funds[o.Asset], s.PayoutValue(o))
	}
	for _, e := range escrowsOf(s).LiquidatedBy(id) {
		if asset := e.Contract.Terms.Asset; e.Phase == EscrowSeized { // Once guardians have signed, a refund is unlikely.
			funds[asset] = addCapped(funds[asset], e.Collection.Repaid)
		}
	}
	for _, pool := range storage.KeysBelow(suspendedByNameRows(&s.Suspense), id+"/", s.Pools.Len()) {
		funds[pool] = addCapped(funds[pool], s.Suspense.at(id+"/"+pool).Amount)
	}
	if s.Escrows.has(id) { // Other assets never become its supply, so no liquidator could turn them into a repayment.
		a, owed := s.Accounts.at(id), map[string]fixed.Int{}
		for _, at := range a.Positions {
			owed[at.Pool] = funds[at.Pool]
		}
		return owed
	}
	return funds
}

// openPayouts returns an account's payouts that are neither paid nor refunded.
func (s *State) openPayouts(id AccountID) (open []Outflow) {
	missing := s.Accounts.at(id).Outflows
	add := func(outflow uint64) {
		o := s.Outflows.rw.Row(outflow)
		if o != nil && o.Account == id && o.Reserves() && !slices.ContainsFunc(open, func(known Outflow) bool { return known.ID == outflow }) {
			open, missing = append(open, *o), missing-1
		}
	}
	for _, batches := range []*numberByNumber{&s.Live, &s.OnHold} {
		for batch := range batches.All() {
			if missing == 0 {
				return open
			}
			for _, outflow := range s.Batches.row(batch).Outflows {
				add(outflow)
			}
		}
	}
	for outflow := range s.Queue.All() {
		if missing == 0 {
			break
		}
		add(outflow)
	}
	return open
}

// expectDeposit is called before a deposit is credited, and the function that it returns afterwards.
// A deposit without a state is being attested now, so it was not in transit.
func (s *State) expectDeposit(in Inflow) (credited func()) {
	if r := s.Recoveries.row(in.Account); r != nil && in.State != 0 && in.Millis <= r.Millis {
		return lendingOf(s).ExpectArrival(in.Account, in.Asset)
	}
	return func() {}
}

// recoverChanged follows up the recoveries of the accounts that were written since an earlier state,
// so that no later request finds recoverable funds in an account without debt.
func (x *execution) recoverChanged(before *State) {
	s := x.s
	if s.Recoveries.len() == 0 {
		return
	}
	for w := s.Accounts.rw.Written; w != nil && w != before.Accounts.rw.Written; w = w.Before {
		if s.Recoveries.has(w.Id) {
			x.recoverLoss(w.Id)
		}
	}
}

// recoverWaiting follows up the recoveries that may have waited for a reliable price.
func (x *execution) recoverWaiting() {
	for _, id := range x.s.Recoveries.keys() {
		if lendingOf(x.s).HoldsRecoverable(id) {
			x.recoverLoss(id)
		}
	}
}

func (x *execution) recoverLoss(id AccountID) {
	s := x.s
	r := s.Recoveries.at(id)
	awaited := slices.ContainsFunc(append(s.incomingFor(id), custodyOf(s).Undone(id)...), func(in Inflow) bool { return in.Millis <= r.Millis }) ||
		slices.ContainsFunc(s.openPayouts(id), func(o Outflow) bool { return o.ID < r.NextOutflow }) ||
		slices.ContainsFunc(escrowsOf(s).LiquidatedBy(id), escrowsOf(s).ServesLoss)
	x.lending().Recover(id, awaited || s.dueForAssessment(id))
}

// mayMoveFunds rejects the requests that take supply out of an account other than by a payout, while a
// loss, a debit or a reversed deposit may have a claim on it. Payouts have checks of their own.
func (s *State) mayMoveFunds(r Request) Code {
	switch {
	case !r.spendsSupply():
		return OK
	case lendingOf(s).HoldsRecoverable(r.account):
		return HasDebt
	case s.mayLoseBalance(r.account) || r.Action == address.ActionFillOffer && s.mayLoseBalance(core.Hex16(r.Borrower)):
		return Halted
	}
	return OK
}

// mayLoseBalance reports whether a debit or a reversed deposit is about to be charged to an account.
func (s *State) mayLoseBalance(id AccountID) bool {
	return s.AwaitsDebit(id) || slices.Contains(payoutsOf(s).ReversedDepositors(), id)
}
