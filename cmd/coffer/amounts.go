package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// quoteRows shows how much to send for a result, how long that is valid, and what is already on its way.
func quoteRows(p *cli.Printer, label, result string, q *client.DepositQuote, decimals uint8, symbol string) {
	indent := label[:len(label)-len(strings.TrimLeft(label, " "))] + "  "
	if q.Amount == "0" {
		p.Row(label, "nothing more: enough is already on its way")
	} else {
		p.Row(label, cli.Exact(q.Amount, decimals, symbol)+" "+result)
		p.Row(indent+"valid until", q.ValidUntil.Format(time.RFC3339))
	}
	if q.Incoming != "0" {
		p.Row(indent+"already on its way", cli.Human(q.Incoming, decimals, symbol))
	}
	switch {
	case q.Amount == "0":
	case q.Blocked == "":
		p.Row(indent+"fees", "included (any surplus is credited to you)")
	case q.Blocked == "HALTED" || q.Blocked == "PRICE_STALE":
		p.Row(indent+"warning", "the fee is unknown, so check again before you send")
	default:
		p.Row(indent+"warning", "a deposit would be suspended now: "+reason(q.Blocked))
	}
}

// showDepositLimits writes to standard error, so that a script gets only the address. The address
// is of use without the limits, so a failure is not reported.
func (s *session) showDepositLimits(ctx context.Context, c *client.Client, asset client.Asset) {
	d, err := c.Pool(ctx, asset.ID)
	if err != nil {
		return
	}
	if !cli.IsZero(d.Deficit) {
		s.warn("This pool has %s. If it is not covered, lenders bear it.", deficitOf(d.Pool))
	}
	most := maxDeposit(d.Pool)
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

// maxDeposit is the largest deposit that a pool has room for, or "" if there is no limit.
func maxDeposit(pool client.Pool) string {
	if pool.MaxDeposit == "" && pool.SupplyRoom != nil { // Nodes of earlier releases report only the cap.
		return *pool.SupplyRoom
	}
	return pool.MaxDeposit
}

// deficitOf describes a pool's deficit in a phrase.
func deficitOf(pool client.Pool) string {
	return "a deficit of " + cli.HumanUp(pool.Deficit, pool.Decimals, pool.Symbol)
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
			errCannotBorrow, asset.Symbol, because(limitCode(a.Health, action, asset.ID)))
	case most != typed.Max:
		done := map[string]string{address.ActionBorrow: "borrowed", address.ActionWithdraw: "withdrawn", address.ActionRepayFromSupply: "repaid"}[action]
		s.note("At most %s can be %s now%s.", cli.Exact(most, asset.Decimals, asset.Symbol), done, because(limitCode(a.Health, action, asset.ID)))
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

var limitReasons = map[string]string{
	"MAX_LTV":       "the collateral must keep the debt within the loan-to-value limit",
	"HEALTH_FACTOR": "the collateral must keep the health factor at or above 1",
	"NO_LIQUIDITY":  "the pool has no more liquidity",
	"OUTFLOW_CAP":   "the hourly outflow cap limits each request",
	"BORROW_CAP":    "the pool's borrow cap leaves no more room",
	"DEFICIT_LIMIT": "the pool's deficit limits each lender to their share of what is left",
}

// because is the clause that gives the reason for a limit, or "" if the reason is not known.
func because(code string) string {
	if code == "" {
		return ""
	}
	return ", because " + cmp.Or(limitReasons[code], reason(code))
}
