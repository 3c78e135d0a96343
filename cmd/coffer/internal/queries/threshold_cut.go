package queries

import (
	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
)

// thresholdCutRows shows the pending cut of a pool's liquidation threshold, if there is one.
func thresholdCutRows(p *cli.Printer, pool client.Pool) {
	if c := pool.ThresholdCut; c != nil {
		p.Row(pool.ID, "a passed vote lowers the liquidation threshold to "+cli.Bps(c.Target))
		p.Under(view.CutSchedule(*c))
	}
}
