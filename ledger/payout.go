package ledger

import (
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// addPayee lists an address, which may be paid after the delay: whoever stole a
// key is seen before he is paid. One that is listed keeps its time. Codes:
// DESTINATION_REFUSED as for a payment, NOT_ALLOWED beyond 64.
func (x *execution) addPayee(r Request) Code {
	s, to := x.s, r.To.String()
	if r.refused || payoutsOf(s).RefusedDestination(r.account, r.To) {
		return DestinationRefused
	}
	p := s.Payouts.at(r.account)
	if p.Find(to) >= 0 {
		return OK
	}
	if len(p.Payees) >= payouts.MaxPayees || s.Version >= 3 && len(p.Payees) >= payouts.MaxIdlePayees && isIdle(s.Accounts.at(r.account)) {
		return NotAllowed
	}
	p.Payees = append(slices.Clone(p.Payees), Payee{To: to, From: s.Millis + s.Params.PayoutDelaySeconds*1000})
	slices.SortFunc(p.Payees, func(a, b Payee) int { return strings.Compare(a.To, b.To) })
	payoutsOf(s).PutPayouts(r.account, p)
	x.emit(Event{Name: "payee-added", Account: r.account, Note: to})
	return OK
}

// removePayee takes an address off the list at once. DESTINATION_NOT_LISTED if
// it is not on it.
func (x *execution) removePayee(r Request) Code {
	s, to := x.s, r.To.String()
	p := s.Payouts.at(r.account)
	i := p.Find(to)
	if i < 0 {
		return DestinationNotList
	}
	p.Payees = slices.Delete(slices.Clone(p.Payees), i, i+1)
	payoutsOf(s).PutPayouts(r.account, p)
	x.emit(Event{Name: "payee-removed", Account: r.account, Note: to})
	return OK
}

// requirePayees turns the list on at once, or off after the delay. Saying the
// same again changes nothing: a pending end keeps its time, and "yes" takes it
// back.
func (x *execution) requirePayees(r Request) Code {
	s := x.s
	p := s.Payouts.at(r.account)
	note := "yes"
	switch on := p.Requires(s.Millis); {
	case r.On:
		p.Required, p.Off = true, 0
	case !on:
		p.Required, p.Off, note = false, 0, "no"
	case p.Off == 0:
		p.Off, note = s.Millis+s.Params.PayoutDelaySeconds*1000, "no"
	}
	payoutsOf(s).PutPayouts(r.account, p)
	x.emit(Event{Name: "payout-list", Account: r.account, Note: note})
	return OK
}

// payment is what a request asks to be paid.
func (r Request) payment(kind OutflowKind) (payouts.Payment, Code) {
	p := payouts.Payment{Kind: kind, Account: r.account, Pool: r.Pool, To: r.To, Refused: r.refused, Max: r.Amount.Max}
	var err error
	if p.MaxFee, err = fixed.Parse(r.MaxFee.Units); err != nil {
		return p, Malformed
	}
	if kind != OutflowRefund && !p.Max {
		if p.Amount, err = fixed.Parse(r.Amount.Units); err != nil {
			return p, Malformed
		}
	}
	return p, OK
}

// forgetUnplanned notes a payout that was refunded, and if it was never planned, forgets the
// oldest such payout beyond maxUnplannedKept. The borrow of a simple loan is kept with its loan.
func (s *State) forgetUnplanned(o Outflow) {
	if s.Version < 3 || o.Batch != 0 || o.Binding != 0 || s.Loans.at(o.Account).Outflow == o.ID {
		return
	}
	first, oldest, _ := s.FreeRefunds.first()
	s.FreeRefunds.put(first+uint64(s.FreeRefunds.len()), o.ID)
	if s.FreeRefunds.len() > payouts.MaxUnplannedKept {
		s.FreeRefunds.delete(first)
		s.Outflows.rw.Delete(oldest)
	}
}

// BorrowLimit is MaxBorrow within the hourly outflow cap. A custodian cannot borrow.
func (s *State) BorrowLimit(id AccountID, pool string) RequestLimit {
	if s.Placements.has(id) {
		return RequestLimit{By: NotAllowed}
	}
	return s.payoutLimit(id, pool, s.MaxBorrow(id, pool), s.Pools.at(pool).Param.MinBorrow, func(v *State, amount fixed.Int) Code {
		_, code := lendingOf(v).Borrow(id, pool, amount)
		return code
	})
}

// WithdrawLimit is MaxWithdraw within the hourly outflow cap.
func (s *State) WithdrawLimit(id AccountID, pool string) RequestLimit {
	return s.payoutLimit(id, pool, s.MaxWithdraw(id, pool), s.Pools.at(pool).Param.MinWithdraw, func(v *State, amount fixed.Int) Code {
		_, code := lendingOf(v).Withdraw(id, pool, amount, false)
		return code
	})
}

func (s *State) payoutLimit(id AccountID, pool string, most, least fixed.Int, try func(*State, fixed.Int) Code) RequestLimit {
	if most.IsZero() {
		return RequestLimit{By: try(s.synced(id).View(), least.Max(fixed.New(1)))}
	}
	if payoutsOf(s).OverHour(pool, most) {
		hour, _ := s.Capacities(pool)
		return RequestLimit{Amount: hour, By: OutflowCap}
	}
	return RequestLimit{Amount: most, By: try(s.synced(id).View(), addCapped(most, fixed.New(1)))}
}
