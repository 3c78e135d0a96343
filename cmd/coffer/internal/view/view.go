// Package view describes the API's objects in words and rows, for the commands of several groups.
// It labels codes and states, and shows positions, loans, offers and the theft cover.
package view

import (
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// RulesRows shows the protocol version in force, the nodes' releases if they differ, and the state of an upgrade.
func RulesRows(p *cli.Printer, r *client.Rules) {
	p.Row("protocol", fmt.Sprintf("version %d", r.InForce))
	differ, newest := false, r.InForce
	for _, x := range r.Programs {
		differ = differ || x.Release != r.Programs[0].Release || x.Commit != r.Programs[0].Commit || x.Rules != r.Programs[0].Rules
		newest = max(newest, x.Rules)
	}
	for _, x := range r.Programs {
		text := "unknown, because the node is not connected"
		if x.Release != "" {
			text = fmt.Sprintf("%s, supports protocol versions up to %d", strings.TrimSpace(x.Release+" "+x.Commit), x.Rules)
		}
		if differ {
			p.Row("  release of "+x.Name, text)
		}
	}
	switch {
	case r.Expected != nil:
		p.Row("  upgrade", fmt.Sprintf("version %d is expected to take effect at %s", newest, r.Expected.Format(time.RFC3339)))
	case len(r.Waiting) > 0:
		p.Row("  upgrade", fmt.Sprintf("version %d is not decided yet", newest))
	case r.Decided != nil:
		p.Row("  decided", fmt.Sprintf("version %d takes effect at %s: %s", r.Decided.Version, r.Decided.From.Format(time.RFC3339), r.Decided.Text))
	}
	for _, reason := range r.Waiting {
		p.Row("  waiting", reason)
	}
	for _, c := range r.RateChanges {
		p.Row("  rate of "+c.Pool, fmt.Sprintf("the upgrade lowers the maximum borrow rate from %s to %s", cli.Bps(c.FromBps), cli.Bps(c.ToBps)))
	}
	for _, v := range r.Votes {
		what := fmt.Sprintf("for version %d", v.To)
		if v.Off {
			what = fmt.Sprintf("to cancel version %d", v.To)
		}
		if !v.Counts {
			what += ", pending until every node supports it"
		}
		p.Row("  vote of "+v.By, what+": "+v.Text)
	}
}

// TheftCoverText describes whether a running cluster's deposits are insured against theft.
func TheftCoverText(b *client.Bonds) string {
	cover := cli.Bps(b.TheftCoverBps)
	text := "not insured, because the cluster does not limit supply to what the bonds cover (now " + cover + ")"
	switch {
	case b.Insured:
		text = "external bonds cover " + cover + " of deposits"
	case b.TheftCoverBps < ledger.FullCoverBps:
		text = "not insured, because external bonds cover only " + cover + " of deposits"
	case b.CoverLimitBps >= ledger.FullCoverBps:
		text = "not insured, because too few guardians are watching (external bonds cover " + cover + ")"
	}
	if b.CoverRoom != nil {
		text += "; room for " + cli.USD(*b.CoverRoom) + " of new supply"
	}
	return text
}
