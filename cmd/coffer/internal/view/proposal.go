package view

import (
	"cmp"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
)

// proposalStates explain the states of a proposal whose names in the API do not explain themselves.
var proposalStates = map[string]string{
	"first passed": "passed the first of two votes",
	"waiting":      "passed, waiting for its delay to end",
	"stepping":     "passed, taking effect in steps",
	"refused":      "could not be applied",
	"superseded":   "superseded by a later proposal",
}

// ProposalState describes the state of a pending or ended proposal.
func ProposalState(state string) string { return cmp.Or(proposalStates[state], state) }

// ProposalRows prints one row of the status for each pending proposal.
func ProposalRows(p *cli.Printer, proposals []client.PendingProposal) {
	for _, b := range proposals {
		state := fmt.Sprintf("%d of %d votes", b.Yes, b.Needs)
		if b.Effective != nil {
			state = "passed, next change at " + b.Effective.Format(time.RFC3339)
		}
		if b.No > 0 {
			state += fmt.Sprintf(", %d against", b.No)
		}
		if b.AwaitsVote {
			state += `, AWAITS THIS MEMBER'S VOTE: see "coffer votes"`
		}
		p.Row("proposal", fmt.Sprintf("%.8s %s (%s)", b.Hash, b.Summary, state))
	}
}
