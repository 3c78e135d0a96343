// Package view describes the API's objects in words and rows, for the commands of several groups.
// It labels codes and states, and shows positions, loans, offers and the theft cover.
package view

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// RulesRows shows the protocol version in force, the versions that the members support, and the command
// for an upgrade.
func RulesRows(p *cli.Printer, r *client.Rules) {
	p.Row("protocol", fmt.Sprintf("version %d", r.InForce))
	differ := false
	for _, x := range r.Programs {
		differ = differ || x.Release != r.Programs[0].Release || x.Commit != r.Programs[0].Commit || x.Rules != r.Programs[0].Rules
	}
	newest := r.InForce
	for _, x := range r.Programs {
		newest = max(newest, x.Rules)
		if !differ {
			continue
		}
		text := "unknown, because the node is not connected"
		if x.Release != "" {
			text = fmt.Sprintf("%s, supports protocol versions up to %d", strings.TrimSpace(x.Release+" "+x.Commit), x.Rules)
		}
		p.Row("  release of "+x.Name, text)
	}
	if d := r.Decided; d != nil {
		p.Row("  decided", fmt.Sprintf("version %d takes effect at %s: %s", d.Version, d.From.Format(time.RFC3339), d.Text))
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
	if slices.ContainsFunc(r.Votes, func(v client.RulesVote) bool { return v.To == r.Votes[0].To && v.Text != r.Votes[0].Text }) {
		p.Row("  warning", "votes on a protocol version add up only if their reasons are equal: vote again with the same --text")
	}
	switch {
	case r.Decided != nil || newest == r.InForce:
	case r.Ready == newest:
		p.Row("  ready", fmt.Sprintf("every node supports version %d; to upgrade, run: coffer vote rules %d --dir NODE_DIR", newest, newest))
	default:
		var late []string
		for _, x := range r.Programs {
			if x.Rules < newest {
				late = append(late, x.Name)
			}
		}
		p.Row("  not ready", fmt.Sprintf("version %d is waiting for %s: start, upgrade or evict these nodes", newest, strings.Join(late, ", ")))
	}
}

// ReadTreasuries reads the treasuries of all pools, and explains if the node is too old to report them.
func ReadTreasuries(ctx context.Context, c *client.Client) (*client.Treasuries, error) {
	all, err := c.Treasuries(ctx)
	if client.IsCode(err, "UNKNOWN_PATH") {
		return nil, errors.New("the node's release does not report treasuries: upgrade the node")
	}
	return all, err
}

// WeakCoverLimit explains why a cluster with enough bonds and a sufficient limit is still not insured.
var WeakCoverLimit = fmt.Sprintf("not insured, because the cover limit is effective only from protocol version %d on", ledger.CoverLimit.Since())

// TheftCoverText describes whether a running cluster's deposits are insured against theft.
func TheftCoverText(b *client.Bonds) string {
	cover := cli.Bps(b.TheftCoverBps)
	text := "not insured, because the cluster does not limit supply to what the bonds cover (now " + cover + ")"
	switch {
	case b.Insured:
		text = "external bonds cover " + cover + " of deposits"
	case b.TheftCoverBps < ledger.FullCoverBps:
		text = "not insured, because external bonds cover only " + cover + " of deposits"
	case b.CoverLimitBps >= ledger.FullCoverBps && b.BondWatch != nil:
		text = "not insured, because too few guardians are watching (external bonds cover " + cover + ")"
	case b.CoverLimitBps >= ledger.FullCoverBps:
		text = WeakCoverLimit
	}
	if b.CoverRoom != nil {
		text += "; room for " + cli.USD(*b.CoverRoom) + " of new supply"
	}
	return text
}
