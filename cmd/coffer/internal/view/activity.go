package view

import (
	"cmp"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
)

// ActivityTable shows activities with their progress and next steps.
func ActivityTable(p *cli.Printer, list []client.Activity) {
	p.Row("TIME", "TYPE", "AMOUNT", "STATUS", "CONFIRMED")
	for _, x := range list {
		p.Row(x.Time.Format(time.RFC3339), EventLabel(x.Kind), cli.Unrounded(x.Amount, x.Decimals, x.Symbol), ActivityStatus(x), cli.OrDash(Confirmations(x)))
		p.Under(ActivityReference(x), ActivityDetail(x))
	}
}

// Confirmations returns the progress of an activity's transaction, such as 2/6, or "" if it has none.
func Confirmations(x client.Activity) string {
	required := max(x.Required, x.CollateralDepth)
	if required == 0 {
		return ""
	}
	return fmt.Sprintf("%d/%d", min(x.Confirmations, required), required)
}

// ActivityReference returns the name under which coffer show finds an activity.
func ActivityReference(x client.Activity) string {
	switch {
	case x.Liquidation != 0:
		return fmt.Sprintf("liquidation %d", x.Liquidation)
	case x.Inflow != "":
		return x.Inflow
	case x.Outflow != 0:
		return fmt.Sprintf("payout %d", x.Outflow)
	}
	return x.TxID
}

// ActivityDetail explains an activity, including anything that its owner has to do.
func ActivityDetail(x client.Activity) string {
	switch r, short := x.Return, x.Shortfall; {
	case r != nil:
		return fmt.Sprintf("the fee for %s base units of token %s on %s: %s", r.Units, r.Token, r.Chain, cmp.Or(r.Detail, "in progress"))
	case short == nil || x.Kind == "loan": // A loan's Detail names the amount, which is in another asset.
		return x.Detail
	case !short.TopUp: // To send what is missing would be a second deposit that is too small.
		return fmt.Sprintf("each deposit must be at least %s (smaller ones are not added up): %s", cli.Exact(short.Minimum, x.Decimals, x.Symbol), x.Detail)
	default:
		text := fmt.Sprintf("%s short of the minimum of %s: %s", cli.Exact(short.Missing, x.Decimals, x.Symbol), cli.Exact(short.Minimum, x.Decimals, x.Symbol), x.Detail)
		if short.ValidUntil != nil {
			text += ". This amount is valid until " + short.ValidUntil.Format(time.RFC3339)
		}
		return text
	}
}

// ActivityStatus names the status of an activity. The API calls a credited deposit or repayment
// active, but nothing more happens to it once it is final.
func ActivityStatus(x client.Activity) string {
	switch {
	case x.State != "CREDITED" || x.Status != "active":
		return Statuses.Of(x.Status)
	case x.Confirmations < max(x.Required, x.CollateralDepth):
		return "confirming"
	}
	return "completed"
}

// InProgress reports whether an activity will advance without its owner.
func InProgress(x client.Activity) bool {
	status := ActivityStatus(x)
	return status == "processing" || status == "confirming"
}

// Unfinished reports whether an activity is in progress or waits for its owner.
func Unfinished(x client.Activity) bool { return InProgress(x) || x.Status == "action_required" }
