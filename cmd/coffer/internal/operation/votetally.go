package operation

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
)

// propose submits a proposal, and shows its tally.
func propose(ctx context.Context, s *session.Session, c *client.Control, p client.Proposal) error {
	said, err := c.Propose(ctx, p)
	if err != nil {
		return err
	}
	return showTally(s, said)
}

// showTally shows what became of a vote, and what happens next.
func showTally(s *session.Session, said *client.Said) error {
	return s.Show(said, func(p *cli.Printer) {
		p.Row("proposal", said.Hash)
		p.Row("recorded", fmt.Sprintf("at log entry %d", said.LogIndex))
		o := cmp.Or(said.Outcome, new(client.VoteOutcome))
		if o.Merged {
			p.Row("merged", "your vote counts for an earlier proposal with the same effect, which keeps its own reason")
		}
		if o.Preview != nil {
			previewRows(p, o.Preview)
		} else if o.Ballot != nil {
			effectRows(p, "changes", o.Ballot.Effects)
			coverRows(p, "", o.Ballot.TheftCover)
		}
		if b := o.Ballot; b != nil {
			tallyRows(p, "", *b)
			p.Row("next", nextStep(*b))
		}
		if d := o.Decided; d != nil {
			resultRows(p, *d, o.Quorum)
		}
		for _, hash := range o.Overlaps {
			p.Row("warning", fmt.Sprintf(`the pending proposal %.8s has the same effect or sets the same parameter: unless you want both, end one with "coffer vote no"`, hash))
		}
	})
}

func effectRows(p *cli.Printer, label string, effects []string) {
	for _, e := range effects {
		p.Row(label, e)
	}
}

func previewRows(p *cli.Printer, preview *client.ChangesPreview) {
	effectRows(p, "changes", preview.Effects)
	impact := cli.Counting(preview.Unhealthy, "loan") + " would become unhealthy at current prices"
	if preview.Unpriced > 0 {
		impact += ", not counting " + cli.Counting(preview.Unpriced, "loan") + " for which a price is missing"
	}
	p.Row("impact", impact)
	coverRows(p, "", preview.TheftCover)
}

// coverRows prints the theft cover that would follow a proposal, if the proposal concerns it.
func coverRows(p *cli.Printer, indent string, c *client.CoverChange) {
	if c == nil {
		return
	}
	p.Row(indent+"theft cover", cli.Bps(c.NowBps)+" → "+cli.Bps(c.AfterBps)+" with the current bonds")
	if c.Suspends {
		p.Row(indent+"warning", "that is below the cover limit: new deposits would be suspended if this took effect now")
	}
}

// tallyRows prints who has voted on a ballot.
func tallyRows(p *cli.Printer, indent string, b client.Ballot) {
	voters := func(names []string, counted, needed int) string {
		text := fmt.Sprintf("%d of %d: %s", counted, needed, cli.OrDash(strings.Join(names, ", ")))
		if counted < len(names) {
			text += " (votes of members who are in quarantine, have left or are being evicted do not count)"
		}
		return text
	}
	t := cmp.Or(b.Tally, new(client.Tally))
	p.Row(indent+"yes", voters(b.Yes, t.Yes, b.Needs))
	if len(b.No) > 0 {
		p.Row(indent+"no", voters(b.No, t.No, t.ToCancel))
	}
}

// nextStep says what a pending proposal waits for.
func nextStep(b client.Ballot) string {
	t := cmp.Or(b.Tally, new(client.Tally))
	if b.Effective != nil {
		text := "it has passed, and takes effect at "
		if b.State == "stepping" {
			text = "it has passed, and takes its next step at "
		}
		text += b.Effective.Format(time.RFC3339)
		return text + fmt.Sprintf(`; cancelling it needs %s ("coffer vote no %.8s")`, cli.Counting(t.ToCancel-t.No, "more vote"), b.Hash)
	}
	text := fmt.Sprintf(`it needs %s ("coffer vote yes %.8s")`, cli.Counting(b.Needs-t.Yes, "more vote"), b.Hash)
	switch {
	case b.SecondFrom != nil:
		text = "it has passed the first of two votes; from " + b.SecondFrom.Format(time.RFC3339) + " on, " + text
	case t.Twice:
		return text + ", and later a second round of votes"
	}
	return text + ", and then takes effect " + afterDelay(b.DelaySeconds)
}

func afterDelay(seconds uint64) string {
	if seconds == 0 {
		return "immediately"
	}
	return "after " + span(seconds)
}

// resultRows prints how a vote has ended a proposal.
func resultRows(p *cli.Printer, d client.Decided, quorum int) {
	side, result := "yes", ending(d)
	switch {
	case d.State == "cancelled":
		side, result = "no", "cancelled; any steps that it has completed stay in force"
	case d.State == "done" && d.Proposal.Seats != nil:
		result = `passed; "coffer status" shows the progress of the change`
	case d.State == "done":
		result = "passed, and in effect now"
	}
	if quorum > 0 {
		p.Row(side, fmt.Sprintf("%d of %d", quorum, quorum))
	}
	p.Row("result", result)
}

// ending says how a proposal ended.
func ending(d client.Decided) string {
	if d.Code != "" {
		return view.ProposalState(d.State) + " because " + view.Reason(d.Code)
	}
	return view.ProposalState(d.State)
}
