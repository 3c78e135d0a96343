package session

import (
	"context"
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

var errCannotBorrow = errors.New("the account cannot borrow")

// Most returns the amount that a request names for "max", and explains it if it is not everything.
func (s *Session) Most(ctx context.Context, c *client.Client, action, account string, asset client.Asset) (string, error) {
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
		s.Note("At most %s can be %s now%s.", cli.Exact(most, asset.Decimals, asset.Symbol), done, view.Because(limitCode(a.Health, action, asset.ID)))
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
