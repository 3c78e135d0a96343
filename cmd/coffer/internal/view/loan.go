package view

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
)

// LoanRows shows the progress of an account's simple or escrow loan, if it has one. The summary may be nil.
func LoanRows(p *cli.Printer, a *client.Account, summary *client.Summary) {
	if a.Escrow != nil {
		symbol := ""
		for _, x := range a.Health.Positions {
			if x.Pool == a.Escrow.Terms.Asset {
				symbol = cli.Name(x.Symbol)
			}
		}
		escrowStateRows(p, *a.Escrow, symbol)
	}
	if a.Loan == nil {
		return
	}
	p.Row("loan", loanState(a, summary))
	if a.Loan.Phase != "GRANTED" {
		p.Row("collateral deadline", a.Loan.Until.Format("2006-01-02T15:04:05Z"))
	}
	for _, x := range a.Health.Positions {
		if x.Pool == a.Loan.CollateralPool && a.Loan.Deposit != nil {
			QuoteRows(p, "collateral to send", "to get the loan", a.Loan.Deposit, x.Decimals, x.Symbol)
		}
	}
	if limit := ReturnFeeLimit(a); limit != "" && a.Loan.Missing != "" {
		p.Row("return fee limit", limit)
	}
	switch l := a.Loan; {
	case l.Waits == CollateralNotFinal && l.Phase == "WAITING" && cli.IsZero(l.Missing):
		p.Row("delayed because", "the collateral is not final yet")
	case l.Waits == CollateralNotFinal && l.Phase == "WAITING": // The rows above say what is missing.
	case l.Waits != "":
		p.Row("delayed because", Reason(l.Waits))
	}
}

// CollateralNotFinal is the code with which a simple loan waits until enough of its collateral is final.
const CollateralNotFinal = "INSUFFICIENT_BALANCE"

// ReturnFeeLimit states the term of a simple loan by which the fee limit of its return grows. It is empty if it does not.
func ReturnFeeLimit(a *client.Account) string {
	for _, x := range a.Health.Positions {
		if a.Loan.RefundFeeGrows && x.Pool == a.Loan.CollateralPool {
			return cli.Exact(a.Loan.RefundMaxFee, x.Decimals, x.Symbol) + ", doubling with each day of waiting, up to half of the amount"
		}
	}
	return ""
}

// DescribeOffer states an offer's terms and what it would do now, one sentence to a line.
func DescribeOffer(o client.Offer, debt, coll client.Asset) []string {
	owed := func(units string) string { return cli.Unrounded(units, debt.Decimals, debt.Symbol) }
	what := "all " + debt.Symbol + " debt"
	switch {
	case o.Amount != "":
		what = "up to " + owed(o.Amount)
	case o.Trigger != "":
		what = debt.Symbol + " debt"
	}
	lines := []string{fmt.Sprintf("Sells %s at a discount of %s to repay %s.", coll.Symbol, cli.Bps(o.DiscountBps), what)}
	if o.Trigger != "" {
		lines = append(lines, fmt.Sprintf("Sells whenever the health factor is below %s, enough to restore %s.", o.Trigger, o.Target))
	}
	if o.MinPrice != "0" {
		lines = append(lines, fmt.Sprintf("Does not sell for less than %s per %s.", owed(o.MinPrice), coll.Symbol))
	}
	lines = append(lines, "Expires at "+o.Expires.UTC().Format(time.RFC3339)+".")
	switch {
	case o.Code == "OK":
		lines = append(lines, fmt.Sprintf("Can be filled now: %s for %s.", cli.HumanUp(o.Sold, coll.Decimals, coll.Symbol), owed(o.Repaid)))
	case o.Opens != nil:
		lines = append(lines, "Your payout list delays the offer until "+o.Opens.UTC().Format(time.RFC3339)+".")
	case o.Code != "NOT_TRIGGERED":
		lines = append(lines, "Cannot be filled now: "+cmp.Or(o.Detail, Reason(o.Code))+".")
	}
	return lines
}

// OfferRows prints the open offers of an account.
func OfferRows(p *cli.Printer, a *client.Account) {
	asset := func(pool string) client.Asset {
		if i := slices.IndexFunc(a.Health.Positions, func(x client.Position) bool { return x.Pool == pool }); i >= 0 {
			return client.Asset{Symbol: a.Health.Positions[i].Symbol, Decimals: a.Health.Positions[i].Decimals}
		}
		return client.Asset{Symbol: pool}
	}
	for _, o := range a.Offers {
		p.Row(fmt.Sprint("offer ", o.ID), "repay "+o.Pool+" with "+o.CollateralPool)
		for _, line := range DescribeOffer(o, asset(o.Pool), asset(o.CollateralPool)) {
			p.Under(line)
		}
	}
}
