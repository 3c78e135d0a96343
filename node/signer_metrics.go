package node

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/signers"
)

var (
	descChainSpare = desc("coffer_chain_members_spare", "Members that are able to sign on a chain in excess of those that a payout needs. The series with an empty chain counts only the causes that affect all chains.", "chain")
	descUnable     = desc("coffer_member_unable_to_sign", "1 for each cause that keeps a member from signing, as in the status. The label chain is empty if all chains are affected.", "member", "cause", "chain")
	descPeer       = desc("coffer_peer_info", "1 for each connected member, with its release and the newest protocol version that it supports.", "member", "release", "protocol")
	descOffset     = desc("coffer_peer_clock_offset_seconds", "A member's clock minus this node's clock, less the network delay. Absent for a member that is offline or runs a release before 0.6.0.", "member")
)

var signerDescs = []*prometheus.Desc{descChainSpare, descUnable, descPeer, descOffset}

// ofSigners reports which members can sign.
func ofSigners(v *ledger.State, a signers.Assessment, gauge func(*prometheus.Desc, float64, ...string)) {
	gauge(descSpare, float64(a.Spare()))
	gauge(descChainSpare, float64(a.SpareOn("")), "")
	for _, c := range v.Chains {
		gauge(descChainSpare, float64(a.SpareOn(c.Name)), c.Name)
	}
	for _, m := range v.Epoch().Members {
		for _, o := range a.Of(m.ID) {
			if signers.Prevents(o, o.Chain) {
				gauge(descUnable, 1, m.Name, o.Cause, o.Chain)
			}
		}
	}
}

// ofPeers reports the other members' releases and clocks.
func (c collector) ofPeers(v *ledger.State, gauge func(*prometheus.Desc, float64, ...string)) {
	for _, m := range v.Epoch().Members {
		if r, connected := c.n.programs.of(m.ID); connected && m.ID != c.n.self {
			gauge(descPeer, 1, m.Name, r.Version, strconv.FormatUint(r.Rules, 10))
		}
		if offset, known := c.n.board.ClockOffset(m.ID); known {
			gauge(descOffset, offset.Seconds(), m.Name)
		}
	}
}
