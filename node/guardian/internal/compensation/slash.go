package compensation

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// MaxPayments limits the outputs of a slash to 21,500 vB. Later orders pay the other requests.
const MaxPayments = 500

// Request is a depositor's verified request for compensation.
type Request struct {
	Intent  ledger.Intent
	Account ledger.AccountID
	To      string
	// Deferred is the part of the claim that this order leaves to a later one. Only orders of release 0.4.0 have one.
	Deferred uint64
}

func byAccount(a, b Request) int { return cmp.Compare(a.Account, b.Account) }

// Payable returns the requests that the next slash should pay, given the fee for each size. It prefers the largest
// amounts, so that small claims cannot crowd them out. The requests that it skips keep their share.
func (e Estate) Payable(requests []Request, fee func(size uint64) uint64) []Request {
	t := e.tally()
	due := func(q Request) uint64 { return t.due(q, t.part(0)) }
	requests = slices.DeleteFunc(slices.Clone(requests), func(q Request) bool { return due(q) < dust })
	slices.SortStableFunc(requests, func(a, b Request) int { return cmp.Compare(due(b), due(a)) })
	requests = requests[:min(len(requests), MaxPayments)]
	slices.SortFunc(requests, byAccount)
	for {
		_, _, err := t.slash(requests, fee(e.Size(len(requests))))
		small, ok := errors.AsType[dustError](err)
		if !ok {
			return requests
		}
		requests = slices.DeleteFunc(requests, func(q Request) bool { return q.Account == small.account })
	}
}

// dustError names the smallest payment of an order if it is too small to send.
type dustError struct{ account ledger.AccountID }

func (e dustError) Error() string {
	return fmt.Sprintf("account %s has already been paid, or its payment would be too small to send", e.account)
}

// Slash returns the outputs of the order that pays the requests, and how much of all claims the bonds cover.
//
// The fee comes from the surplus. Where there is none, the cost of taking the bonds reduces all
// shares alike, because otherwise the creator of the first order could put it on one depositor. The
// order's own payments bear the rest of the fee in proportion.
func (e Estate) Slash(requests []Request, fee uint64) (pays []Payment, part uint64, err error) {
	requests = slices.SortedFunc(slices.Values(requests), byAccount)
	for i := 1; i < len(requests); i++ {
		if requests[i].Account == requests[i-1].Account {
			return nil, 0, fmt.Errorf("the order would pay account %s twice", requests[i].Account)
		}
	}
	return e.tally().slash(requests, fee)
}

func (t tally) slash(requests []Request, fee uint64) ([]Payment, uint64, error) {
	bonds := slices.DeleteFunc(slices.Clone(t.Inputs), func(c Coin) bool { return !c.IsBond() })
	var common uint64
	switch {
	case len(requests) == 0 && (len(bonds) == 0 || !t.compensated()):
		return nil, 0, errors.New("there are no unpaid claims that are large enough to send: depositors submit them with coffer redeem")
	case fee >= Sum(t.Inputs):
		return nil, 0, errFee
	case len(requests) == 0: // Thieves could otherwise keep their bonds by splitting them into many coins.
		pays, err := t.withRemainder(nil, Sum(t.Inputs)-fee)
		return pays, t.part(fee), err
	case len(bonds) > 0:
		common = proportion(fee, VirtualSize(bonds, 0), t.Size(len(requests)))
	}
	part := t.part(common)
	borne := less(fee, t.funds-part)
	left, total := Sum(t.Inputs)-(fee-borne), uint64(0)
	pays := make([]Payment, len(requests))
	for i, q := range requests {
		sats := min(t.due(q, part), left)
		pays[i] = Payment{Account: q.Account, To: q.To, Sats: sats}
		left, total = left-sats, total+sats
	}
	smallest := slices.MinFunc(pays, func(a, b Payment) int { return cmp.Compare(a.Sats, b.Sats) }).Account
	for i := range pays {
		p := &pays[i]
		p.Fee = proportion(borne, p.Sats, total)
		if p.Sats < p.Fee+dust {
			return nil, 0, dustError{smallest}
		}
		borne, total = borne-p.Fee, total-p.Sats
		p.Sats -= p.Fee
	}
	pays, err := t.withRemainder(pays, left)
	return pays, part, err
}

// part returns how much of all claims the bonds cover after a common cost.
func (t tally) part(cost uint64) uint64 { return min(t.claimed, less(t.funds, cost)) }

// due returns what a request can still receive from these guardians.
func (t tally) due(q Request, part uint64) uint64 {
	claim := t.Claims[q.Account] + t.settled[q.Account]
	share := min(proportion(claim, part, t.claimed), less(less(claim, q.Deferred), t.paidElsewhere[q.Account]))
	return less(share, t.paid[q.Account])
}

// compensated reports whether any guardians have paid a claim since the snapshot. Earlier payments
// do not count, because the operators may have locked new bonds since.
func (e Estate) compensated() bool {
	return slices.ContainsFunc(e.Past, func(p Past) bool {
		return p.Recent && slices.ContainsFunc(p.Payments, func(pay Payment) bool { return pay.Account != "" })
	})
}

// LegacySlash returns the outputs of a slash that a release up to 0.3.0 created for distinct accounts. Its formula is
// not needed: the order is safe if nobody receives more than is due and the guardians keep the rest.
func (e Estate) LegacySlash(pays []Payment, fee uint64) ([]Payment, error) {
	t, left := e.tally(), less(Sum(e.Inputs), fee)
	for _, p := range pays {
		if due := min(left, t.due(Request{Account: p.Account}, t.part(0))); p.Sats > due {
			return nil, fmt.Errorf("the order pays %d sats to account %s, but only %d are due: create a new order with this release", p.Sats, p.Account, due)
		}
		left -= p.Sats
	}
	return e.withRemainder(pays, left)
}
