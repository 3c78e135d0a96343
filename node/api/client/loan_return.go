package client

import (
	"context"
	"errors"

	"github.com/coffer-network/coffer/ledger/address"
)

// ErrNoAutoReturn is the error of a loan that asks for an automatic return under older rules.
var ErrNoAutoReturn = errors.New("the automatic return of collateral requires protocol version 3, which this cluster has not adopted yet")

// askAutoReturn adds the automatic return of the terms, if they have one, to an Open loan.
func (c *Client) askAutoReturn(ctx context.Context, cmd *address.Command, t LoanTerms) error {
	if !t.AutoReturn {
		if t.OverpaymentTo != "" {
			return errors.New("an overpayment address requires the automatic return of collateral")
		}
		return nil
	}
	cl, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	if rules := (address.Grammar{Rules: cl.Version}); !rules.OffersAutoReturn() {
		return ErrNoAutoReturn
	}
	cmd.AutoReturn = true
	if t.OverpaymentTo != "" {
		cmd.OverpaymentTo, err = c.destination(ctx, t.OverpaymentTo, t.Pool, "")
	}
	return err
}
