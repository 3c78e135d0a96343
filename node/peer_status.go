package node

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/internal/peerstatus"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
)

// listPeers returns a report of the other members in the ledger and in node.toml, with none connected.
func listPeers(c config.Config, v *ledger.State, self ledger.MemberID) peerstatus.Report {
	r := peerstatus.Report{Genesis: v.Cluster}
	for _, p := range configuredPeers(c, v, nil, nil) {
		if p.ID != self && p.Role == p2p.Member {
			r.Peers = append(r.Peers, peerstatus.Peer{ID: p.ID, Name: worker.Name(v, p.ID), Addr: p.Addr})
		}
	}
	slices.SortStableFunc(r.Peers, func(a, b peerstatus.Peer) int { return strings.Compare(a.Name, b.Name) })
	return r
}

// peerReport describes the node's existing connections. It causes no network traffic.
func (n *backend) peerReport() peerstatus.Report {
	v := n.View()
	r := listPeers(n.cfg, v, n.self)
	// The ledger of a restored, restarted or joining node is also in epoch 0 until the node has caught up.
	r.Running, r.Preparing = true, v.Epoch().Number == 0 && v.Epoch().Has(n.self) && (v.Next != nil || !n.startedWithShares)
	for i, p := range r.Peers {
		// A peer that rejects this node is connected for a moment after each dial, but sends no heartbeat.
		r.Peers[i].Connected = n.peers.Connected(p.ID) && !n.peers.LastHeard(p.ID).IsZero()
		r.Peers[i].Genesis = n.peers.Genesis(p.ID)
	}
	return r
}

// describePeers adds the connections to a status. It leaves NotReady alone, so that a peer's claim cannot take this
// node out of service.
func (n *backend) describePeers(st *api.NodeStatus) {
	r := n.peerReport()
	st.Connections = map[ledger.MemberID]string{n.self: r.Connection(peerstatus.Peer{Connected: true})}
	for _, p := range r.Peers {
		st.Connections[p.ID] = r.Connection(p)
	}
	if text := r.Mismatch(); text != "" {
		st.Care = append(st.Care, text)
	}
}

func (n *backend) claimsOtherGenesis(m ledger.MemberID) bool {
	return peerstatus.Differs(n.View().Cluster, n.peers.Genesis(m))
}

// logGenesisMismatch logs each change in the peers that claim a different genesis, until ctx ends.
func (n *backend) logGenesisMismatch(ctx context.Context) {
	for last := ""; worker.Sleep(ctx, time.Second); {
		text := n.peerReport().Mismatch()
		if text != "" && text != last {
			n.log.Error("members disagree about the genesis", "detail", text)
		}
		last = text
	}
}

// DiagnosePeers tests the connection to each other member, and compares its genesis. It needs no passphrase. If no
// node of this release responds in c.Dir, it tests the members that the genesis and node.toml list.
func DiagnosePeers(ctx context.Context, c config.Config, g ledger.Genesis) (config.Diagnosis, error) {
	asking, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var running peerstatus.Report
	if giveOrder(asking, c.Dir, "/peers", &running) == nil {
		return running.Diagnose(ctx), nil
	}
	self, err := datadir.ReadIdentity(c.Dir)
	if err != nil {
		return config.Diagnosis{}, err
	}
	v, err := ledger.NewState(g)
	if err != nil {
		return config.Diagnosis{}, err
	}
	return listPeers(c, v, self).Diagnose(ctx), nil
}
