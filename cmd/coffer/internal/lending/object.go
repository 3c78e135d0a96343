package lending

import (
	"context"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newObjectCmd() *cobra.Command {
	var o session.AccountRequest
	cmd := session.ClientCommand(&cobra.Command{
		Use: "veto HASH", Short: "Vote as a depositor to veto a proposal that has passed",
		Aliases: []string{"object"},
		Long: `Casts your account's vote against a proposal that the members have passed and that is waiting for
its delay to end. Your vote is weighted by the value of your supply minus your debt. The proposal
is vetoed if the votes against it exceed half of that value across all depositors.

You can vote during the first half of the delay. Proposals that change the guardians or pay from a
treasury can always be vetoed. Other proposals can be vetoed only if the cluster has enabled
depositor_veto.

Run coffer votes to list the proposals. The first few digits of HASH are enough.`,
		Example: "  coffer veto 3b1f0c52",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, true, session.WithClient(func(ctx context.Context, s *session.Session, c *client.Client, a []string) error {
		votes, err := c.Votes(ctx)
		if err != nil {
			return err
		}
		begin := strings.TrimPrefix(strings.ToLower(typed.Clean(a[0])), "0x")
		var found []client.Ballot
		for _, b := range votes.Proposals {
			if begin != "" && strings.HasPrefix(b.Hash, begin) {
				found = append(found, b)
			}
		}
		if len(found) != 1 {
			return cli.Usagef("%q matches %d open proposals, but must match exactly one: run coffer votes to list them", a[0], len(found))
		}
		ask := address.Command{Action: address.ActionObject}
		if err := (*ledger.Hash)(&ask.Proposal).UnmarshalText([]byte(found[0].Hash)); err != nil {
			return err
		}
		return o.Run(ctx, s, ask, nil)
	}))
	o.Flags(cmd)
	return cmd
}
