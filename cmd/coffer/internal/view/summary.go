package view

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
)

// shownSales is the number of sales that a position lists.
const shownSales = 10

// LoanEnding says how a debt ended.
func LoanEnding(ending string) string {
	if label, ok := endings[ending]; ok {
		return label
	}
	return "closed"
}

var endings = Labels{
	"repaid": "repaid", "liquidated": "liquidated", "sold": "closed by a sale of collateral", "written-off": "written off",
	"refunded": "not paid out",
}

var causes = Labels{
	"unknown": "not in this node's history", "refunded": "payout refunded", "written-off": "written off",
	"custodian-fee": "custodian's fees", "reinstated": "owed again", "loss": "share of a pool's loss",
}

// SummaryOrNone returns the summary of an account that has borrowed from the pools, or nil. A position is still
// shown if the node has no history.
func SummaryOrNone(ctx context.Context, c *client.Client, a *client.Account) *client.Summary {
	if a.Escrow != nil || a.Loan != nil && a.Loan.Phase != "GRANTED" {
		return nil
	}
	s, err := c.Summary(ctx, a.ID)
	if err != nil || s.Ending == "" && !a.HasDebt() {
		return nil
	}
	return s
}

// SummaryRows shows how each balance came about, and the liquidations, sales and write-offs. The summary may be nil.
func SummaryRows(p *cli.Printer, s *client.Summary) {
	if s == nil {
		return
	}
	amount := func(pool, units string) string {
		i := slices.IndexFunc(s.Balances, func(b client.SummaryBalance) bool { return b.Pool == pool })
		if i < 0 {
			return cli.OrDash("")
		}
		size, negative := strings.CutPrefix(units, "-")
		text := cli.Unrounded(size, s.Balances[i].Decimals, s.Balances[i].Symbol)
		if negative {
			return "-" + text
		}
		return text
	}
	for _, b := range s.Balances {
		p.Gap()
		p.Row(b.Pool+" "+b.Side, amount(b.Pool, b.Total))
		for _, line := range b.Lines {
			p.Row("  "+causes.Of(line.Kind), amount(b.Pool, line.Amount))
		}
	}
	p.Gap()
	for _, x := range s.Sales[:min(len(s.Sales), shownSales)] {
		what := amount(x.DebtPool, x.Debt) + " of debt"
		if x.Collateral != "" {
			what = amount(x.CollateralPool, x.Collateral) + " for " + what
		}
		p.Row(causes.Of(x.Kind), what)
		when := x.Time.UTC().Format(time.RFC3339)
		if cost := map[string]string{"liquidated": "penalty", "sold": "discount"}[x.Kind]; x.Penalty != "" {
			when += fmt.Sprintf(", at %s, including a %s of %s", cli.CoinPrice(x.Price), cost, amount(x.CollateralPool, x.Penalty))
		}
		p.Under(when)
	}
	if len(s.Sales) > shownSales {
		p.Remark("coffer position --summary --json lists the earlier ones.")
	}
	if !s.Complete {
		p.Remark("This node's history is incomplete, so a liquidation may be missing. Try another node.")
	}
}

// OutcomeRows is SummaryRows for a debt that has ended or whose collateral was sold. Otherwise, the balances say enough.
func OutcomeRows(p *cli.Printer, s *client.Summary) {
	if s != nil && (s.Ending != "" || len(s.Sales) > 0 || !s.Complete) {
		SummaryRows(p, s)
	}
}

// loanState says where a simple loan stands. The summary may be nil.
func loanState(a *client.Account, s *client.Summary) string {
	state := WithStatus(LoanPhases.Of(a.Loan.Phase), a.Loan.Status)
	if s == nil {
		s = &client.Summary{}
	}
	if a.Loan.Phase == "GRANTED" && !a.HasDebt() {
		state = LoanEnding(s.Ending)
	}
	if s.Ending != "liquidated" && slices.ContainsFunc(s.Sales, func(x client.Sale) bool { return x.Kind == "liquidated" }) {
		state += ", after a liquidation"
	}
	return state
}
