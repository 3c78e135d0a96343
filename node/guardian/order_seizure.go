package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/guardian/internal/compensation"
)

// NewSlash creates the order that pays the requests in the guardian's directory, as far as earlier
// orders have not paid them. Once they are paid, it creates orders that only take the remaining bonds.
func (g *Guardian) NewSlash(ctx context.Context) (*Order, []Payment, error) {
	return g.newSeizure(ctx, Order{Why: Slash})
}

// NewReturn creates the order that returns the bonds of a member whom the guardians have cleared of
// a theft. It pays only from the surplus above all claims, and takes all other bonds as a slash does.
func (g *Guardian) NewReturn(ctx context.Context, member ledger.MemberID) (*Order, []Payment, error) {
	return g.newSeizure(ctx, Order{Why: Return, Member: member})
}

// NewExcessReturn creates the order that returns the operators' bonds above their shares of the damage. It takes the
// coins in custody at or since the snapshot to be worth custodySats, unless the guardian has seen more.
func (g *Guardian) NewExcessReturn(ctx context.Context, custodySats uint64) (*Order, []Payment, error) {
	return g.newSeizure(ctx, Order{Why: Excess, Custody: custodySats})
}

// newSeizure completes a slash or a return.
//
// An operator can invalidate an order by spending an opened bond in it, and can repeat that with
// many small coins. Opened bonds are therefore taken only when nothing more can be paid without them.
func (g *Guardian) newSeizure(ctx context.Context, kind Order) (*Order, []Payment, error) {
	return g.newOrder(ctx, func(r *bondRecord, set address.BondTerms) (_ *Order, _ []Payment, err error) {
		for _, opened := range []bool{false, true} {
			o := kind
			o.Opened = opened
			if err = g.propose(&o, r, set); err == nil {
				return &o, o.Payments, nil
			}
		}
		// An order does not wait for such a bond, because anybody could keep sending more.
		bitcoin, _ := g.books.Chain(ledger.Bitcoin)
		for _, c := range r.unspent(set) {
			if final := c.Height + bitcoin.Final - 1; final > r.Height && !errors.Is(err, errNotFinal) {
				return nil, nil, fmt.Errorf("%w (the bond %s %w, and counts only after Bitcoin block %d)", err, c.Outpoint, errNotFinal, final)
			}
		}
		return nil, nil, err
	})
}

// propose makes the choices that are left to an order's creator, and computes the rest as its signers will.
func (g *Guardian) propose(o *Order, r *bondRecord, set address.BondTerms) error {
	e, err := g.draft(o, r, set)
	if err != nil {
		return err
	}
	fee := func(size uint64) uint64 { return proposedFee(e.books, r, size) }
	var owed []Payment
	switch o.Why {
	case Slash:
		var filed []request
		filed, err = g.filedRequests(e.books)
		for _, q := range e.Payable(filed, fee) {
			o.Requests = append(o.Requests, q.Intent)
		}
	case Return:
		owed, err = e.Cleared(o.Member)
	case Excess:
		var seen uint64
		if seen, err = g.custodySince(e.books, o.Height); err == nil {
			o.Custody = max(o.Custody, seen)
			owed, err = e.Excess(o.Custody)
		}
	}
	if err != nil {
		return err
	}
	o.Fee = fee(e.Size(len(o.Requests) + len(owed)))
	if o.Payments, o.Part, err = e.payments(o); err != nil {
		return err
	}
	return o.encode(e.books, e.Inputs, o.Payments)
}

// payments returns what a slash or a return must pay, and its Part.
func (e *estate) payments(o *Order) (pays []Payment, part uint64, err error) {
	var requests []request
	var owed []Payment
	switch o.Why {
	case Slash:
		requests, err = e.requestsOf(o)
	case Return:
		owed, err = e.Cleared(o.Member)
	case Excess:
		owed, err = e.Excess(o.Custody)
	}
	if err = cmp.Or(err, checkOrderFee(e.books, o.Fee, e.Size(len(requests)+len(owed)))); err != nil {
		return nil, 0, err
	}
	if o.Why == Slash {
		return e.Slash(requests, o.Fee)
	}
	return e.Return(owed, o.Fee)
}

// requestsOf verifies the requests of a slash.
func (e *estate) requestsOf(o *Order) (requests []request, err error) {
	if len(o.Requests) > compensation.MaxPayments {
		return nil, fmt.Errorf("the order has %d requests, expected at most %d", len(o.Requests), compensation.MaxPayments)
	}
	for _, in := range o.Requests {
		q, err := readRequest(e.books, in)
		if err != nil {
			return nil, err
		}
		q.Deferred = o.Deducted[q.Account]
		requests = append(requests, q)
	}
	return requests, nil
}

// legacyPayments returns the outputs of a slash that a release up to 0.3.0 created.
func (e *estate) legacyPayments(k knownOrder) ([]Payment, error) {
	requests, err := e.requestsOf(k.Order)
	if err = cmp.Or(err, checkOrderFee(e.books, k.Fee, e.Size(len(requests)))); err != nil {
		return nil, err
	}
	pays := k.requestedPayments(e.books)
	if len(pays) == 0 || len(pays) != len(requests) {
		return nil, errOrderDiffers
	}
	return e.LegacySlash(pays, k.Fee)
}

// MemberNamed returns the last member to be seated under that name, or else the admitted newcomer who has it. It also
// accepts any member ID, because the snapshot has no name for a node whose admission came later or was withdrawn.
func (g *Guardian) MemberNamed(name string) (id ledger.MemberID, ok bool) {
	if ok = id.UnmarshalText([]byte(strings.ToLower(name))) == nil; ok || g.books == nil {
		return id, ok
	}
	for _, e := range slices.Backward(g.books.Epochs) {
		if i := slices.IndexFunc(e.Members, func(m ledger.Member) bool { return m.Name == name }); i >= 0 {
			return e.Members[i].ID, true
		}
	}
	for _, c := range g.books.Changes {
		if c.In != nil && c.In.Name == name {
			return c.In.ID, true
		}
	}
	return ledger.MemberID{}, false
}

// DescribeMember says who has a member ID, and whether they are seated in the snapshot. A name alone does not show
// that, because a replacement can reuse it.
func (g *Guardian) DescribeMember(id ledger.MemberID) string {
	if g.books == nil {
		return "the node " + id.String()
	}
	describe := func(role string, m ledger.Member) string {
		return fmt.Sprintf("the %s %q of the operator %q, with the member ID %s", role, m.Name, m.Operator, id)
	}
	for _, e := range slices.Backward(g.books.Epochs) {
		if i := slices.IndexFunc(e.Members, func(m ledger.Member) bool { return m.ID == id }); i >= 0 {
			if g.books.Epoch().Has(id) {
				return describe("seated member", e.Members[i])
			}
			return describe("former member", e.Members[i])
		}
	}
	for _, c := range g.books.Changes {
		if c.In != nil && c.In.ID == id {
			return describe("newcomer", *c.In)
		}
	}
	return fmt.Sprintf("the node %s, which your snapshot does not list", id)
}
