package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// The ledger deducts a payout's fee from the signed amount. It fixes that fee only when it plans the
// payout, but the fee is at most the signed maximum. A request for an
// amount plus its maximum fee therefore never pays less than that amount. The payee also receives
// the part of the maximum that the fee does not use, so the maximum should be close to the fee.

// ErrFeeOnTop is the error of a request that has no fixed amount to which a fee could be added.
var ErrFeeOnTop = errors.New("the fee can be added only to a fixed amount that you borrow or withdraw, not to max or to a claim")

// LargeFeeError refuses to add a maximum fee of over 5% that the caller has not chosen.
type LargeFeeError struct {
	MaxFee string // in base units
}

func (e *LargeFeeError) Error() string {
	return "a maximum fee of " + e.MaxFee + " base units would add more than 5% to the payment: to accept it, ask for the fee on top and set the maximum fee"
}

// AddFee returns the amount and the maximum fee of a request that pays at least units to a payee. All
// amounts are in base units. The default maximum is derived from quote, which works like Client.PayoutFee
// for the pool that pays.
//
// The payee can receive all that is added, so a maximum fee is added unchanged only if the caller has
// chosen both it and the fee on top. Otherwise no more than the default is added, and no more than 5% of
// the amount, because the default comes from a node.
func AddFee(action string, to address.CAIP10, units, maxFee string, chosen bool, quote func(to, units string) (FeeQuote, error)) (amount, fee string, err error) {
	net, err := fixed.Parse(units)
	if err != nil || action != address.ActionBorrow && action != address.ActionWithdraw && !opensLoan(action) {
		return "", "", ErrFeeOnTop
	}
	most, err := fixed.Parse(maxFee)
	if err != nil && maxFee != "" {
		return "", "", fmt.Errorf("read the maximum fee: %w", err)
	}
	if maxFee == "" || !chosen {
		usual, err := maxFeeOnTop(action, to, net, quote)
		if err != nil && maxFee != "" && !IsCode(err, string(ledger.DestinationRefused)) {
			return "", "", errors.New("the fee for the payment link cannot be quoted now: try again, or ask for the fee on top to add your maximum fee in full")
		} else if err != nil {
			return "", "", err
		}
		if maxFee == "" || usual.Less(most) {
			most = usual
		}
		if limit, _ := fixed.DivFloor(net, fixed.New(20)); limit.Less(most) {
			return "", "", &LargeFeeError{MaxFee: most.String()}
		}
	}
	gross, err := fixed.Add(net, most)
	if err != nil {
		return "", "", fmt.Errorf("add the maximum fee to the amount: %w", err)
	}
	return gross.String(), most.String(), nil
}

func maxFeeOnTop(action string, to address.CAIP10, net fixed.Int, quote func(to, units string) (FeeQuote, error)) (most fixed.Int, err error) {
	first, err := quote(to.Address, net.String())
	if err != nil {
		return most, err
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
	case opensLoan(action): // The payout may be a day away.
		most = c.Int(fixed.Parse(first.Suggested))
		return most, c.Err()
	case to.Family().UTXO != nil: // The larger amount may need another coin.
		second, err = quote(to.Address, c.Add(net, withMargin(fee)).String())
	default: // The ledger accepts no maximum below the usual fee, even if this payee costs less.
		second, err = quote("", "")
	}
	if err != nil {
		return most, err
	}
	most = withMargin(fee.Max(c.Int(fixed.Parse(second.Fee))))
	if err := c.Err(); err != nil {
		return most, fmt.Errorf("read the fee quote: %w", err)
	}
	return most, nil
}

// addFee is AddFee with the quotes of this client's node.
func (c *Client) addFee(ctx context.Context, action, pool string, to address.CAIP10, units, maxFee string, chosen bool) (amount, fee string, err error) {
	return AddFee(action, to, units, maxFee, chosen, func(to, units string) (FeeQuote, error) { return c.PayoutFee(ctx, pool, to, units) })
}
