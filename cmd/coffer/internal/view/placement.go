package view

import (
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
)

var placementPhases = Labels{
	client.PlacementSending: "being sent", client.PlacementKept: "kept", client.PlacementDue: "recalled", client.PlacementDefaulted: "in default",
	"ENDED": "ended",
}

// PlacementChange explains the note of a placement's event.
func PlacementChange(note string) string {
	phase, _, _ := strings.Cut(note, " ")
	return placementPhases.Of(phase) + "; the amount is the debt"
}

// PlacementRows shows a custodian's coin and its state.
func PlacementRows(p *cli.Printer, x *client.Placement) {
	p.Row("custody", placementPhases.Of(x.Phase))
	p.Remark(x.Detail)
	if x.Outpoint == "" {
		p.Row("coin", fmt.Sprintf("payout %d to %s", x.Outflow, x.Address))
	} else {
		p.Row("coin", cli.Unrounded(x.Amount, 8, "BTC")+" at "+x.Address)
		p.Under(x.Outpoint)
	}
	p.Row("owed", cli.Unrounded(x.Owed, 8, "BTC"))
	switch {
	case x.Deadline != nil && !x.ReturnsHalted:
		p.Row("deadline", x.Deadline.Format(time.RFC3339))
	case x.TermHeight != 0:
		p.Row("fee", fmt.Sprintf("%s a year, until Bitcoin block %d at the latest", cli.Bps(x.FeeBps), x.TermHeight))
	}
}
