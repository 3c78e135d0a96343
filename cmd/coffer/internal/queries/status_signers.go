package queries

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
)

// signerRows says whether the cluster can sign, and names the chains if they differ.
func signerRows(p *cli.Printer, st *client.Status) {
	var fewest, stalled []string
	for _, c := range st.Chains {
		if c.SpareSigners != nil && *c.SpareSigners == st.MaySpare {
			fewest = append(fewest, c.Name)
		}
		if c.SpareSigners != nil && *c.SpareSigners < 0 {
			stalled = append(stalled, c.Name)
		}
	}
	on := func(chains []string) string {
		if len(chains) == 0 || len(chains) == len(st.Chains) {
			return ""
		}
		return " on " + strings.Join(chains, ", ")
	}
	switch {
	case st.Epoch == 0 && len(st.Needs) > 0: // There are no keys to sign with yet.
	case st.MaySpare > 0:
		p.Row("spare signers", fmt.Sprint(st.MaySpare, on(fewest)))
	case st.MaySpare == 0:
		p.Row("spare signers", "none"+on(fewest)+": payouts will stall if another member goes offline")
	case slices.ContainsFunc(st.Members, onlineButUnable):
		p.Row("payouts stalled", "signing"+on(stalled)+" needs "+cli.Counting(-st.MaySpare, "more member")+"; the causes are listed below")
	default:
		p.Row("payouts stalled", "signing needs "+cli.Counting(-st.MaySpare, "more online member"))
	}
}

func onlineButUnable(m client.Member) bool {
	return slices.ContainsFunc(m.Obstacles, func(o client.Obstacle) bool { return o.Cause != "offline" && o.Cause != "backup" })
}

// obstacleRows lists why a member cannot sign. memberState already says whether it is offline.
func obstacleRows(p *cli.Printer, m client.Member) {
	for _, o := range m.Obstacles {
		switch {
		case o.Cause == "offline":
		case o.Cause == "backup":
			p.Row("  cannot refresh", o.Text)
		case o.Chain != "":
			p.Row("  cannot sign", "on "+o.Chain+", "+o.Text)
		default:
			p.Row("  cannot sign", o.Text)
		}
	}
}

func memberState(m client.Member) string {
	state := "OFFLINE"
	if m.Present {
		state = "active"
	}
	switch {
	case m.Connection == client.ConnectionDifferentGenesis:
		return "DIFFERENT GENESIS than this node"
	case m.Connection == client.ConnectionPreparingKeys:
		return "preparing keys"
	case m.Connection == client.ConnectionUnreachable:
		return state + ", unreachable from this node"
	case m.Connection == client.ConnectionConnected && !m.Present:
		return "connected, awaiting its attestation"
	case m.Present && onlineButUnable(m):
		return "online"
	}
	return state
}
