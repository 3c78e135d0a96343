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
	if r.refused || s.payouts().RefusedDestination(r.account, r.To) {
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
	s.payouts().PutPayouts(r.account, p)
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
	s.payouts().PutPayouts(r.account, p)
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
	s.payouts().PutPayouts(r.account, p)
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
