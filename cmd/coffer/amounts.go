package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// showDepositLimits writes to standard error, so that a script gets only the address. The address
// is of use without the limits, so a failure is not reported.
func (s *session) showDepositLimits(ctx context.Context, c *client.Client, asset client.Asset) {
	d, err := c.Pool(ctx, asset.ID)
	if err != nil {
		return
	}
	if !cli.IsZero(d.Deficit) {
		s.warn("This pool has %s. If it is not covered, lenders bear it.", view.DeficitOf(d.Pool))
	}
	most := view.MaxDeposit(d.Pool)
	switch {
	case d.Paused || d.Frozen:
		s.warn("The pool is paused or frozen. A deposit would be suspended, not supplied.")
		return
	case most != "" && (cli.IsZero(most) || cli.IsLess(most, d.MinDeposit)):
		s.warn("The pool is at its supply cap or cover limit. A deposit would be suspended, not supplied.")
		return
	case d.MinDepositUntil == nil:
		s.warn("The node cannot quote the minimum deposit now. A small deposit may not be credited.")
	default:
		s.warn("Send at least %s in one transfer.\nThis minimum includes fees and is valid until %s.",
			cli.Exact(d.MinDeposit, asset.Decimals, asset.Symbol), d.MinDepositUntil.Format(time.RFC3339))
	}
	if most != "" {
		s.warn("Send at most %s, which is the room that the pool has left.\n"+
			"A deposit that does not fit when it arrives is suspended in full, and claiming it costs a fee.",
			cli.Exact(most, asset.Decimals, asset.Symbol))
	}
}

var errCannotBorrow = errors.New("the account cannot borrow")

// most returns the amount that a request names for "max", and explains it if it is not everything.
func (s *session) most(ctx context.Context, c *client.Client, action, account string, asset client.Asset) (string, error) {
	a, err := c.Account(ctx, account)
	if err != nil {
		return "", err
	}
	s.typedMax = true
	most := a.Health.ResolveMax(action, asset.ID)
	switch {
	case action == address.ActionBorrow && (most == "0" || most == typed.Max):
		return "", fmt.Errorf("%w %s now%s: check its collateral with coffer position and the pool with coffer markets",
			errCannotBorrow, asset.Symbol, view.Because(limitCode(a.Health, action, asset.ID)))
	case most != typed.Max:
		done := map[string]string{address.ActionBorrow: "borrowed", address.ActionWithdraw: "withdrawn", address.ActionRepayFromSupply: "repaid"}[action]
		s.note("At most %s can be %s now%s.", cli.Exact(most, asset.Decimals, asset.Symbol), done, view.Because(limitCode(a.Health, action, asset.ID)))
	}
	return most, nil
}

// limitCode is the code with which a request for more than the maximum is rejected. Nodes of
// earlier releases may not name it.
func limitCode(h client.Health, action, pool string) string {
	for _, p := range h.Positions {
		switch {
		case p.Pool != pool:
		case action == address.ActionBorrow:
			return p.MaxBorrowLimit
		case action == address.ActionWithdraw:
			return p.MaxWithdrawLimit
		}
	}
	return "DEFICIT_LIMIT" // This is the only limit of a repayment from supply.
}
