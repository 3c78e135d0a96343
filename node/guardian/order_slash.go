package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// NewSlash creates the order that pays the requests in the guardian's directory, as far as earlier
// orders have not paid them. It skips requests that it cannot pay; they keep their share.
//
// Once the requests are paid, it creates orders that only take the remaining bonds. Otherwise
// thieves could keep theirs by splitting them into more coins than the paying orders take.
func (g *Guardian) NewSlash(ctx context.Context) (*Order, []Payment, error) {
	return g.newSeizure(ctx, Slash, func(o *Order, e *estate, r *bondRecord) error {
		requests, err := g.filedRequests(e.books)
		if err != nil {
			return err
		}
		for requests = e.mostOwed(requests); len(requests) > 0; {
			o.Requests, o.Deducted = nil, map[ledger.AccountID]uint64{}
			for _, q := range requests {
				o.Requests = append(o.Requests, q.intent)
				if sats := e.claims.deductions[q.account].current; sats > 0 {
					o.Deducted[q.account] = sats
				}
			}
			o.Fee = proposedFee(e.books, r, e.size(len(requests)))
			o.Payments, o.Part, err = e.compensate(requests, o.Deducted, o.Fee)
			small, ok := errors.AsType[dustError](err)
			if !ok {
				return err
			}
			requests = slices.DeleteFunc(requests, func(q request) bool { return q.account == small.account })
		}
		if e.hasBondsToKeep() {
			o.Requests, o.Deducted, o.Fee = nil, nil, proposedFee(e.books, r, e.size(0))
			o.Payments, o.Part, err = e.keepAll(o.Fee)
			return err
		}
		return errors.New("there are no unpaid claims that are large enough to send: depositors submit them with coffer redeem")
	})
}

// dustError names the smallest payment of an order if it is too small to send.
type dustError struct{ account ledger.AccountID }

func (e dustError) Error() string {
	return fmt.Sprintf("account %s has already been paid, or its payment would be too small to send", e.account)
}

// part returns how much of all claims the bonds cover after a common cost.
func (e *estate) part(cost uint64) uint64 {
	return min(e.claims.total, less(e.funds+e.paidTotal, cost))
}

// due returns what an account can still receive from this set of guardians.
func (e *estate) due(id ledger.AccountID, part, deducted uint64) uint64 {
	claim := e.claims.of[id]
	share := min(proportion(claim, part, e.claims.total), less(less(claim, deducted), e.paidElsewhere[id]))
	return less(share, e.paid[id])
}

// mostOwed returns the requests with the largest amounts due, in the order of their accounts.
// Small claims therefore cannot crowd out large ones.
func (e *estate) mostOwed(requests []request) []request {
	due := func(q request) uint64 { return e.due(q.account, e.part(0), e.claims.deductions[q.account].current) }
	requests = slices.DeleteFunc(requests, func(q request) bool { return due(q) < dust })
	slices.SortStableFunc(requests, func(a, b request) int { return cmp.Compare(due(b), due(a)) })
	requests = requests[:min(len(requests), maxPayments)]
	slices.SortFunc(requests, func(a, b request) int { return cmp.Compare(a.account, b.account) })
	return requests
}

// compensate returns the outputs of a slash, and its Part.
//
// The fee comes from the surplus. Where there is none, the cost of taking the bonds reduces all
// shares alike, because otherwise the creator of the first order could put it on one depositor. The
// order's own payments bear the rest of the fee in proportion.
func (e *estate) compensate(requests []request, deducted map[ledger.AccountID]uint64, fee uint64) ([]Payment, uint64, error) {
	if err := e.checkFee(fee, len(requests)); err != nil {
		return nil, 0, err
	}
	var common uint64
	if bonds := slices.DeleteFunc(slices.Clone(e.inputs), func(c coin) bool { return !c.isBond() }); len(bonds) > 0 {
		common = proportion(fee, virtualSize(bonds, 0), e.size(len(requests)))
	}
	part := e.part(common)
	borne := less(fee, e.funds+e.paidTotal-part)
	left, total := sumSats(e.inputs)-(fee-borne), uint64(0)
	pays := make([]Payment, len(requests))
	for i, q := range requests {
		sats := min(e.due(q.account, part, deducted[q.account]), left)
		pays[i] = Payment{Account: q.account, To: q.to, Sats: sats}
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
	pays, err := e.withRemainder(pays, left)
	return pays, part, err
}

// hasBondsToKeep reports whether a slash may take bonds without paying a request. Payments from
// before the snapshot do not count, because the operators may have locked new bonds since.
func (e *estate) hasBondsToKeep() bool {
	return e.compensated && slices.ContainsFunc(e.inputs, coin.isBond)
}

// keepAll returns the output of a slash that pays no request, and its Part.
func (e *estate) keepAll(fee uint64) ([]Payment, uint64, error) {
	if err := e.checkFee(fee, 0); err != nil {
		return nil, 0, err
	}
	pays, err := e.withRemainder(nil, sumSats(e.inputs)-fee)
	return pays, e.part(fee), err
}

// checkSlash returns what a slash must pay, and its Part. risen is the part of each deduction that
// may be newer than the order.
func (e *estate) checkSlash(o *Order, risen map[ledger.AccountID]uint64) ([]Payment, uint64, error) {
	if len(o.Requests) == 0 && e.hasBondsToKeep() {
		return e.keepAll(o.Fee)
	}
	requests, err := e.requestsOf(o)
	if err != nil {
		return nil, 0, err
	}
	// Guardians see a payout end at different times, so the order may withhold more than this one would.
	for _, q := range requests {
		if d, stated := e.claims.deductions[q.account], o.Deducted[q.account]; stated < less(d.current, risen[q.account]) || stated > d.planned {
			return nil, 0, fmt.Errorf("the order deducts %d sats for later payouts to account %s, but this guardian computes %d", stated, q.account, d.current)
		}
	}
	return e.compensate(requests, o.Deducted, o.Fee)
}

// requestsOf verifies the requests of a slash, and sorts them by account.
func (e *estate) requestsOf(o *Order) ([]request, error) {
	if len(o.Requests) == 0 || len(o.Requests) > maxPayments {
		return nil, fmt.Errorf("the order has %d requests, expected 1 to %d", len(o.Requests), maxPayments)
	}
	var requests []request
	for _, in := range o.Requests {
		q, err := readRequest(e.books, in)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(requests, func(other request) bool { return other.account == q.account }) {
			return nil, fmt.Errorf("the order would pay account %s twice", q.account)
		}
		requests = append(requests, q)
	}
	slices.SortFunc(requests, func(a, b request) int { return cmp.Compare(a.account, b.account) })
	return requests, nil
}

// checkUncommittedSlash returns the outputs of a slash that a release up to 0.3.0 created. Its formula is
// not needed: the order is safe if nobody receives more than is due and the guardians keep the rest.
func (e *estate) checkUncommittedSlash(k knownOrder) ([]Payment, error) {
	requests, err := e.requestsOf(k.Order)
	if err != nil {
		return nil, err
	}
	if err := e.checkFee(k.Fee, len(requests)); err != nil {
		return nil, err
	}
	pays, left := k.requestedPayments(e.books), sumSats(e.inputs)-k.Fee
	if len(pays) != len(requests) {
		return nil, errOrderDiffers
	}
	for _, p := range pays {
		if due := min(left, e.due(p.Account, e.part(0), e.claims.deductions[p.Account].current)); p.Sats > due {
			return nil, fmt.Errorf("the order pays %d sats to account %s, but only %d are due: create a new order with this release", p.Sats, p.Account, due)
		}
		left -= p.Sats
	}
	return e.withRemainder(pays, left)
}
