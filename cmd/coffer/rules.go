package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newVoteRulesCmd() *cobra.Command {
	var text string
	var no bool
	cmd := controlCmd(&cobra.Command{
		Use: "rules VERSION", Short: "Vote for the newer rules of a release, once every node runs it",
		Long: `Has your node vote for a newer version of the ledger's rules. Your yes waits at your
node until the program of every node knows them, also over a restart; when Q members
agree, everybody can read what comes, and the rules are in force after the delay of
votes on parameters. From that moment on no older program can go on with this
cluster: exchange the programs first, as coffer status shows them.

With --no your yes is taken back, or, once the change is decided and waits, you vote
to call it off.`,
		Example: "  coffer vote rules 3 --dir ./n1\n  coffer vote rules 3 --no --text 'a fault was found' --dir ./n1",
		Args:    args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session, c *client.Control, a []string) error {
		to, err := strconv.ParseUint(strings.TrimSpace(a[0]), 10, 32)
		if err != nil || to == 0 {
			return usagef("%q: want a version as coffer status shows it, such as 3", a[0])
		}
		r, err := c.VoteRules(ctx, client.RulesWord{To: to, Yes: !no, Text: text})
		if err != nil {
			return err
		}
		return s.show(r, func(p *printer) { rulesRows(p, r) })
	})
	cmd.Flags().StringVar(&text, "text", "", "why, for everyone to read; default: as those who voted before you")
	cmd.Flags().BoolVar(&no, "no", false, "take your yes back, or vote to call off what is decided")
	return cmd
}

// rulesRows say which rules are in force, whose program knows which, and what to type.
func rulesRows(p *printer, r *client.Rules) {
	p.row("rules", fmt.Sprintf("version %d in force", r.InForce))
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
		text := "not connected: its program is not known"
		if x.Release != "" {
			text = fmt.Sprintf("release %s, knows rules up to %d", strings.TrimSpace(x.Release+" "+x.Commit), x.Rules)
		}
		p.row("  program of "+x.Name, text)
	}
	if d := r.Decided; d != nil {
		p.row("  decided", fmt.Sprintf("version %d from %s on: %s", d.Version, d.From.Format(time.RFC3339), d.Text))
	}
	for _, v := range r.Votes {
		what := fmt.Sprintf("for version %d", v.To)
		if v.Off {
			what = fmt.Sprintf("to call version %d off", v.To)
		}
		if !v.Counts {
			what += ", once every program knows it"
		}
		p.row("  vote of "+v.By, what+": "+v.Text)
	}
	switch {
	case r.Decided != nil || newest == r.InForce:
	case r.Ready == newest:
		p.row("  ready", fmt.Sprintf("every program knows version %d; each operator types: coffer vote rules %d --dir NODE_DIR", newest, newest))
	default:
		var late []string
		for _, x := range r.Programs {
			if x.Rules < newest {
				late = append(late, x.Name)
			}
		}
		p.row("  not ready", fmt.Sprintf("version %d is not known to %s: start, exchange or evict", newest, strings.Join(late, ", ")))
	}
}
