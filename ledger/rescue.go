package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// rescue applies what it can to a loan, and stops as soon as the account is healthy: first the
// payouts that have not left; then suspense; and last the supply of an asset that the account also
// owes, which may be a repayment sent to the wrong address.
func (x *execution) rescue(id AccountID, queued *lending.QueuedPayouts) {
	s := x.s
	needed := func() bool {
		legs, code := lendingOf(s).Legs(s.Accounts.at(id), lending.Generous)
		return code == OK && !healthy(legs)
	}
	for _, o := range queuedOf(queued, s, s.Accounts.at(id)) {
		x.payouts().Refund(o, fixed.Int{}, true)
	}
	for _, pool := range storage.KeysBelow(suspendedByNameRows(&s.Suspense), id+"/", s.Pools.Len()) {
		if needed() {
			x.lending().Pledge(id, pool, s.Millis)
		}
	}
	for _, at := range s.Accounts.at(id).Positions {
		if !at.Supply.IsZero() && !at.Debt.IsZero() && lendingOf(s).NetsSupply(at.Pool) && needed() {
			x.try(func(x *execution) Code { return x.repayOwnDebt(id, at.Pool, fixed.Int{}, true) })
		}
	}
}

// refundQueuedBorrows refunds the queued borrows of an unhealthy account, as planning does unless it is paused.
// A liquidator's supply could otherwise repay one, and come back by its cancellation without the losses in between.
func (x *execution) refundQueuedBorrows(a Account, queued *lending.QueuedPayouts) {
	if !x.s.Has(core.LockedWithdrawals) {
		return
	}
	for _, o := range queuedOf(queued, x.s, a) {
		if o.Kind == OutflowBorrow {
			x.payouts().Refund(o, fixed.Int{}, true)
		}
	}
}

// pledgeUncovered applies to an unhealthy account the deposits that only the cover limit has
// suspended, even if they do not cure it. Other depositors can fill that limit, and must not be able
// to make a liquidation larger.
func (x *execution) pledgeUncovered(id AccountID) {
	s := x.s
	for _, pool := range storage.KeysBelow(suspendedByNameRows(&s.Suspense), id+"/", s.Pools.Len()) {
		if s.Suspense.at(id+"/"+pool).Reason == string(Uncovered) {
			x.lending().Pledge(id, pool, s.Millis)
		}
	}
}

// depositCredited applies a deposit that has protected its account's loan and was then set aside.
// Any deposit may also be what an unhealthy account was missing.
func (x *execution) depositCredited(in Inflow) {
	s := x.s
	if s.Version < 3 {
		return
	}
	protected := s.Accounts.at(in.Account).Indebted() && in.Millis <= s.Delays.at(in.Account).PledgedAt
	if (protected || lendingOf(s).OwesWrittenOff(in.Account, in.Millis)) && s.Suspense.has(in.Account+"/"+in.Asset) {
		x.lending().Pledge(in.Account, in.Asset, in.Millis)
	}
	lendingOf(s).EndReinstatement(in.Account)
	if s.Dips.has(in.Account) && s.Accounts.at(in.Account).Indebted() {
		x.protect(in.Account, &lending.QueuedPayouts{})
	}
}

// awaitsCoins reports whether an account has pledged coins, or uncredited or reversed deposits,
// that were attested by a time.
func (s *State) awaitsCoins(id AccountID, millis uint64) bool {
	for _, in := range append(s.incomingFor(id), custodyOf(s).ExpectedBack(id)...) {
		if in.Millis <= millis {
			return true
		}
	}
	for _, pool := range storage.KeysBelow(suspendedByNameRows(&s.Suspense), id+"/", s.Pools.Len()) {
		if since, pledged := s.Pledges.get(pool + "/" + id); pledged && since <= millis {
			return true
		}
	}
	return false
}
