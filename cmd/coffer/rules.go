package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newVoteRulesCmd() *cobra.Command {
	var text string
	var no bool
	cmd := controlCmd(&cobra.Command{
		Use: "rules VERSION", Short: "Vote for a new protocol version",
		Long: `Votes to upgrade the cluster to a newer protocol version. Install a release that supports it on
every node first. "coffer status" shows which nodes still need it.

Your node holds your vote, even across restarts, until every node supports the version. When a
quorum of members agrees, the upgrade is announced, and it takes effect after the same delay as a
parameter change. From the moment it is announced, older releases can no longer run in this
cluster.

--no withdraws your vote. If the upgrade is already decided but not yet in effect, --no votes to
cancel it.`,
		Example: "  coffer vote rules 4 --dir ./n1\n  coffer vote rules 4 --no --text 'a fault was found' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session, c *client.Control, a []string) error {
		to, err := strconv.ParseUint(strings.TrimSpace(a[0]), 10, 32)
		if err != nil || to == 0 {
			return cli.Usagef("%q is not a protocol version: expected a number such as 4", a[0])
		}
		r, err := c.VoteRules(ctx, client.RulesWord{To: to, Yes: !no, Text: text})
		if err != nil {
			return err
		}
		return s.show(r, func(p *cli.Printer) { rulesRows(p, r) })
	})
	cmd.Flags().StringVar(&text, "text", "", "public reason for the vote (default: the reason of earlier voters)")
	cmd.Flags().BoolVar(&no, "no", false, "withdraw your vote, or vote to cancel a decided upgrade")
	return cmd
}

// rulesRows shows the protocol version in force, the versions that the members support, and the command
// for an upgrade.
func rulesRows(p *cli.Printer, r *client.Rules) {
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
