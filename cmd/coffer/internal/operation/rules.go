package operation

import (
	"context"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newVoteRulesCmd() *cobra.Command {
	var text string
	var no bool
	cmd := session.ControlCommand(&cobra.Command{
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
	}, func(ctx context.Context, s *session.Session, c *client.Control, a []string) error {
		to, err := strconv.ParseUint(strings.TrimSpace(a[0]), 10, 32)
		if err != nil || to == 0 {
			return cli.Usagef("%q is not a protocol version: expected a number such as 4", a[0])
		}
		r, err := c.VoteRules(ctx, client.RulesWord{To: to, Yes: !no, Text: text})
		if err != nil {
			return err
		}
		return s.Show(r, func(p *cli.Printer) { view.RulesRows(p, r) })
	})
	cmd.Flags().StringVar(&text, "text", "", "public reason for the vote (default: the reason of earlier voters)")
	cmd.Flags().BoolVar(&no, "no", false, "withdraw your vote, or vote to cancel a decided upgrade")
	return cmd
}
