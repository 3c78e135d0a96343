package notify

import (
	"fmt"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

// polledPlacement warns a custodian whose coin is recalled, and repeats the warning daily. It needs no event, so it
// also works if the notifier has started after the recall.
func (t *tracker) polledPlacement(node, id string, p *client.Placement, r *reading, now time.Time) []Message {
	const how = `"coffer custodian status" shows the amount and the address.`
	m := Message{Kind: "custody-recall", Account: id, Urgent: true, Title: "Coffer: return your custodian's coin"}
	switch {
	case p.Phase != client.PlacementDue && p.Phase != client.PlacementDefaulted || p.Deadline == nil:
		return nil
	case p.Phase == client.PlacementDefaulted:
		r.figures += "\nYou are in default as a custodian, so only a repayment helps."
		m.Kind, m.Title = "custody-default", "Coffer: you are in default as a custodian"
		m.Text = "Your coin was not returned in time. Until it is, depositors can take its value from your collateral, with a penalty.\n" +
			`"coffer custodian status" shows what to do.`
	case p.ReturnsHalted:
		m.Title = "Coffer: your custodian's coin is recalled"
		m.Text = "Your coin is recalled, but Bitcoin payouts are halted. Send nothing now. The deadline starts again after the halt."
	default:
		m.Text = fmt.Sprintf("Your coin is recalled, and its debt now bears interest. Your repayment must be confirmed by %s, "+
			"or depositors can take its value from your collateral, with a penalty.\n%s", p.Deadline.UTC().Format(timeLayout), how)
	}
	return t.once(node, m, now.UTC().Format(time.DateOnly), now)
}
