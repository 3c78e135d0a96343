package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// The ledger deducts a payout's fee from the signed amount. It fixes that fee only when it plans the
// payout, but under every protocol version the fee is at most the signed maximum. A request for an
// amount plus its maximum fee therefore never pays less than that amount. The payee also receives
// the part of the maximum that the fee does not use, so the maximum should be close to the fee.

// ErrFeeOnTop is the error of a request that has no fixed amount to which a fee could be added.
var ErrFeeOnTop = errors.New("the fee can be added only to a fixed amount that you borrow or withdraw, not to max or to a claim")

// AddFee returns the amount and the maximum fee of a request that pays at least units to a payee.
// All amounts are in base units. If maxFee is empty, it is derived from quote, which works like
// Client.PayoutFee for the pool that pays.
func AddFee(action string, to address.CAIP10, units, maxFee string, quote func(to, units string) (FeeQuote, error)) (amount, fee string, err error) {
	net, err := fixed.Parse(units)
	if err != nil || action != address.ActionBorrow && action != address.ActionWithdraw && action != address.ActionOpenLoan {
		return "", "", ErrFeeOnTop
	}
	if maxFee == "" {
		if maxFee, err = maxFeeOnTop(action, to, net, quote); err != nil {
			return "", "", err
		}
	}
	most, err := fixed.Parse(maxFee)
	if err != nil {
		return "", "", fmt.Errorf("read the maximum fee: %w", err)
	}
	gross, err := fixed.Add(net, most)
	if err != nil {
		return "", "", fmt.Errorf("add the maximum fee to the amount: %w", err)
	}
	return gross.String(), maxFee, nil
}

func maxFeeOnTop(action string, to address.CAIP10, net fixed.Int, quote func(to, units string) (FeeQuote, error)) (string, error) {
	first, err := quote(to.Address, net.String())
	if err != nil {
		return "", err
	}
	var c fixed.Calc
	fee := c.Int(fixed.Parse(first.Fee))
	// A quarter covers about two full Ethereum blocks, each of which raises the base fee by an eighth.
	withMargin := func(fee fixed.Int) fixed.Int { return c.MulDivCeil(fee, fixed.New(5), fixed.New(4)) }
	var second FeeQuote
	switch {
	case to.Namespace == address.NamespaceICP: // Its ledgers charge a fixed fee.
		withMargin = func(fee fixed.Int) fixed.Int { return fee }
		second, err = quote("", "")
	case action == address.ActionOpenLoan: // The payout may be a day away.
		return first.Suggested, nil
	case to.Namespace == address.NamespaceBitcoin: // The larger amount may need another coin.
		second, err = quote(to.Address, c.Add(net, withMargin(fee)).String())
	default: // The ledger accepts no maximum below the usual fee, even if this payee costs less.
		second, err = quote("", "")
	}
	if err != nil {
		return "", err
	}
	most := withMargin(fee.Max(c.Int(fixed.Parse(second.Fee))))
	if err := c.Err(); err != nil {
		return "", fmt.Errorf("read the fee quote: %w", err)
	}
	return most.String(), nil
}

// addFee is AddFee with the quotes of this client's node.
func (c *Client) addFee(ctx context.Context, action, pool string, to address.CAIP10, units, maxFee string) (amount, fee string, err error) {
	return AddFee(action, to, units, maxFee, func(to, units string) (FeeQuote, error) { return c.PayoutFee(ctx, pool, to, units) })
}
