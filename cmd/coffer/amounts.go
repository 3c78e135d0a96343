package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// quoteRows show how much to send for a result, how long that holds, and what is on its way.
func quoteRows(p *printer, label, result string, q *client.DepositQuote, decimals uint8, symbol string) {
	indent := label[:len(label)-len(strings.TrimLeft(label, " "))] + "  "
	if q.Amount == "0" {
		p.row(label, "nothing more: enough is already on its way")
	} else {
		p.row(label, exact(q.Amount, decimals, symbol)+" "+result)
		p.row(indent+"valid until", q.ValidUntil.Format(time.RFC3339))
	}
	if q.Incoming != "0" {
		p.row(indent+"already on its way", human(q.Incoming, decimals, symbol))
	}
	switch {
	case q.Amount == "0":
	case q.Blocked == "":
		p.row(indent+"fees", "included (any surplus is credited to you)")
	case q.Blocked == "HALTED" || q.Blocked == "PRICE_STALE":
		p.row(indent+"warning", "the fee is unknown, so check again before you send")
	default:
		p.row(indent+"warning", "a deposit would be suspended now: "+reason(q.Blocked))
	}
}

// showMinimumDeposit writes to standard error, so that a script gets only the address. The address
// is of use without it, so a failure is not reported.
func (s *session) showMinimumDeposit(ctx context.Context, c *client.Client, asset client.Asset) {
	switch d, err := c.Pool(ctx, asset.ID); {
	case err != nil:
	case d.Paused || d.Frozen || d.SupplyRoom != nil && isZero(*d.SupplyRoom):
		s.warn("The pool is paused, frozen or at its supply cap. A deposit would be suspended, not supplied.")
	case d.MinDepositUntil == nil:
		s.warn("The node cannot quote the minimum deposit now. A small deposit may not be credited.")
	default:
		s.warn("Send at least %s in one transfer.\nThis minimum includes fees and is valid until %s.",
			exact(d.MinDeposit, asset.Decimals, asset.Symbol), d.MinDepositUntil.Format(time.RFC3339))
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
		return "", fmt.Errorf("%w %s now: check its collateral with coffer position and the pool with coffer markets", errCannotBorrow, asset.Symbol)
	case most != typed.Max:
		s.note("At most %s can be %s.", exact(most, asset.Decimals, asset.Symbol), limitedBy(a.Health, action, asset.ID))
	}
	return most, nil
}

// limitedBy completes the sentence that says why a request cannot name a larger amount.
func limitedBy(h client.Health, action, pool string) string {
	done, code := "repaid", "DEFICIT_LIMIT" // the only limit of a repayment from supply
	for _, p := range h.Positions {
		switch {
		case p.Pool != pool:
		case action == address.ActionBorrow:
			done, code = "borrowed", p.MaxBorrowLimit
		case action == address.ActionWithdraw:
			done, code = "withdrawn", p.MaxWithdrawLimit
		}
	}
	switch code {
	case "MAX_LTV", "HEALTH_FACTOR":
		if action == address.ActionBorrow {
			return done + " against the account's collateral"
		}
		return done + " while the account has debt"
	case "NO_LIQUIDITY":
		return done + " now, because the rest of the pool is lent out"
	case "OUTFLOW_CAP":
		return done + " in one request, because of the hourly outflow cap"
	case "BORROW_CAP":
		return done + " now, because of the pool's borrow cap"
	case "DEFICIT_LIMIT":
		return done + " while the pool has a deficit"
	}
	return done + " now"
}
