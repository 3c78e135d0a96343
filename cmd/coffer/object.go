package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

func newObjectCmd() *cobra.Command {
	var o control
	cmd := clientCmd(&cobra.Command{
		Use: "veto HASH", Short: "Vote as a depositor to veto a proposal that has passed",
		Aliases: []string{"object"},
		Long: `Depositors with more than half of all that is lent, less what they owe, stop it. You may in
the first half of the delay, about guardians always, about the rest where the cluster has
depositor_veto. coffer votes shows what waits; the first digits of HASH are enough.`,
		Example: "  coffer veto 3b1f0c52",
		Args:    args(cobra.ExactArgs(1)),
	}, true, func(ctx context.Context, s *session, a []string) error {
		c, err := s.client(nil)
		if err != nil {
			return err
		}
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
			return usagef("%q: %d open proposals begin so: see coffer votes", a[0], len(found))
		}
		ask := address.Command{Action: address.ActionObject}
		if err := (*ledger.Hash)(&ask.Proposal).UnmarshalText([]byte(found[0].Hash)); err != nil {
			return err
		}
		return o.run(ctx, s, ask, nil)
	})
	o.flags(cmd)
	return cmd
}
