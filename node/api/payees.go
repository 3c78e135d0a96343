package api

import (
	"context"
	"errors"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

// doubtfulPayee is the node's refusal of a request that lacks consent to a doubtful payee. The
// request does not enter the log, so the same signed text may be posted again with consent.
const doubtfulPayee ledger.Code = "DESTINATION_DOUBTFUL"

// lostPayee explains why a request pays an address that nobody controls, or is empty.
func (v view) lostPayee(c *address.Command) string {
	for _, to := range c.Payees() {
		if why := v.Uncontrolled(to); why != "" {
			return "coins sent to " + to.Address + " would be lost: it is " + why + ". Use an address of your own wallet"
		}
	}
	return ""
}

// checkPayees returns the refusal of a request that lacks consent to a doubtful payee.
// A payee that nobody controls is left to the ledger, which uses up the nonce.
func (s *server) checkPayees(v view, q ledger.Request, consent bool) error {
	doubt := client.WarningsOf(q.Command).PayeeDoubt
	if doubt == "" || consent || v.lostPayee(q.Command) != "" {
		return nil
	}
	p := s.problem(doubtfulPayee, "")
	p.Detail, p.AsOf = doubt+". If you are sure, submit the same request again with allowDoubtfulPayee", v.Height
	return s.withID(p, q.ID)
}

// payeeWarnings returns the warnings about the payees of a command that was rendered from b.
func (v view) payeeWarnings(c *address.Command, b client.RenderRequest) client.PayeeWarnings {
	w := client.WarningsOf(c)
	ethereum, _ := v.Chain(ledger.Ethereum)
	if link := typed.LinkWarning(ethereum.CAIP2, c.Payees(), b.To, b.RefundTo, b.AutoWithdrawTo, b.OverpaymentTo); link != "" {
		w.PayeeNotice = strings.TrimSuffix(link+". "+w.PayeeNotice, ". ")
	}
	return w
}

// addFee raises the amount of a request by its maximum fee, if the caller asks for that or pays a
// link that names an amount. c holds the action and the payees, which have been read already.
func (s *server) addFee(ctx context.Context, v view, c *address.Command, b *client.RenderRequest) error {
	link := typed.NamesAmount(b.To, c.To.Chain())
	if link && c.Action == address.ActionClaim || typed.NamesAmount(b.RefundTo, c.RefundTo.Chain()) ||
		typed.NamesAmount(b.AutoWithdrawTo, c.AutoWithdrawTo.Chain()) || typed.NamesAmount(b.OverpaymentTo, c.OverpaymentTo.Chain()) {
		return s.problem(ledger.Malformed, typed.ErrLinkAmount.Error())
	}
	if !b.FeeOnTop && (!link || b.Amount == "") { // A payout list takes only the address of a link.
		return nil
	}
	amount, maxFee, err := client.AddFee(c.Action, c.To, b.Amount, b.MaxFee, b.FeeOnTop, func(to, units string) (client.FeeQuote, error) {
		gross, _ := fixed.Parse(units)
		var q client.FeeQuote
		if to == "" {
			q = quoted(v.quote(b.Pool, "", gross))
		} else {
			q = quoted(s.quoteFor(ctx, v, b.Pool, to, gross))
		}
		switch code := ledger.Code(q.Unknown); code {
		case "":
			return q, nil
		case ledger.DestinationRefused:
			return q, s.problem(code, client.WouldFail(b.Pool, to))
		default:
			return q, s.problem(ledger.Malformed, "maxFee is required, because the fee cannot be quoted now ("+q.Unknown+")")
		}
	})
	if _, isProblem := errors.AsType[*client.Problem](err); err != nil && !isProblem {
		return s.problem(ledger.Malformed, err.Error())
	}
	b.Amount, b.MaxFee = amount, maxFee
	return err
}
