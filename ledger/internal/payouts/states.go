package payouts

import "github.com/coffer-network/coffer/ledger/internal/core"

// outflowArrows are the arrows of the picture; every change of state goes
// through one of them.
var outflowArrows = map[core.OutflowState][]core.OutflowState{
	core.Queued:       {core.Planned, core.Refunded, core.Hold},
	core.Planned:      {core.Mined, core.Cancelling, core.Paid, core.UnpaidProven, core.Hold},
	core.Mined:        {core.Planned, core.Cancelling, core.Paid, core.UnpaidProven, core.Hold},
	core.Cancelling:   {core.Mined, core.Paid, core.UnpaidProven, core.Hold},
	core.UnpaidProven: {core.Queued, core.Refunded, core.Hold},
	core.Hold:         {core.Planned, core.Mined, core.Cancelling, core.Paid, core.UnpaidProven}, // by vote
}
