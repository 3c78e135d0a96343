package api

import (
	"context"
	"errors"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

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
