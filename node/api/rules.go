package api

import (
	"context"
	"fmt"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

func (v view) rules(st NodeStatus) client.Rules {
	out := client.Rules{InForce: v.Version, Votes: append([]client.RulesVote{}, st.RulesVotes...), Programs: append([]client.Program{}, st.Programs...)}
	for i, p := range st.Programs {
		if i == 0 || p.Rules < out.Ready {
			out.Ready = p.Rules
		}
	}
	if w := v.NewRules; w != nil {
		out.Decided = &client.NewRules{Version: w.To, Text: w.Text, From: at(w.Due)}
	}
	return out
}

// requires explains that something is unavailable until the cluster has adopted a protocol version.
func (v view) requires(what string, version uint64) string {
	return fmt.Sprintf("%s requires protocol version %d, and this cluster runs version %d", what, version, v.Version)
}

func (c control) voteRules(ctx context.Context, in *struct{ Body client.RulesWord }) (*reply[client.Rules], error) {
	if err := c.node.VoteRules(ctx, in.Body); err != nil {
		return nil, c.problem(ledger.NotAllowed, err.Error())
	}
	out := view{c.b.View()}.rules(c.b.Status())
	return &reply[client.Rules]{out}, nil
}
