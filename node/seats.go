package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
)

// planPeers says who may connect, in which role, by the ledger (spec: consensus §4):
//
//	of the epoch in force                      member
//	listed, and new to this ledger             member
//	member today, by better knowledge          member
//	of the one being prepared or opened        resharing
//	admitted, or gone and not wiped yet        follower
//	raft's voters                              member; who lost its seat: until raft's leader took it out
//	anybody else                               not
//
// Who was evicted is cut off with the flip. listed are the peers of node.toml: their
// addresses come before the ledger's, and one that has had no seat yet, as far as this
// ledger goes, is heard like a member: a node that is far behind has to get the log from
// one of today's members, and on the way the ledger first hears of that one as of an
// applicant. today are members by better knowledge than this ledger's, whatever that says
// of them: they may have gone and come back.
func planPeers(v *ledger.State, listed map[string]string, today []ledger.Member, servers []consensus.Server) []p2p.Peer {
	var out []p2p.Peer
	add := func(m ledger.Member, as p2p.Role) {
		id := p2p.ID(m.ID)
		if slices.ContainsFunc(out, func(p p2p.Peer) bool { return p.ID == id }) {
			return
		}
		if local, ok := listed[m.ID.String()]; ok {
			m.Addr = local
		}
		if p2p.CheckAddr(m.Addr) != nil {
			m.Addr = "" // voted for all the same: it may dial us
		}
		if _, err := p2p.PeerID(id); err == nil {
			out = append(out, p2p.Peer{ID: id, Addr: m.Addr, Role: as})
		}
	}
	for _, m := range v.Epoch().Members {
		add(m, p2p.Member)
	}
	for _, m := range today {
		add(m, p2p.Member)
	}
	seated := map[ledger.MemberID]bool{} // in any epoch so far
	for _, e := range v.Epochs {
		for _, m := range e.Members {
			seated[m.ID] = true
		}
	}
	for text := range listed {
		if id, ok := config.ParseMemberID(text); ok && !seated[id] {
			add(ledger.Member{ID: id}, p2p.Member)
		}
	}
	// After a start the ledger stands at its last snapshot until a leader tells what is
	// committed. That raft's log has one as a voter says that this ledger had a seat for it
	// (consensus/membership.go): without it, after a loss of power at all of them, those who
	// were there from the beginning would wait in vain for a majority.
	for _, s := range servers {
		if s.Votes && !seated[s.Member] {
			add(ledger.Member{ID: s.Member}, p2p.Member)
		}
	}
	if n := v.Next; n != nil {
		for _, m := range n.Epoch.Members {
			add(m, p2p.Resharing)
		}
	}
	voting := func(m ledger.MemberID) bool {
		return slices.ContainsFunc(servers, func(s consensus.Server) bool { return s.Member == m && s.Votes })
	}
	for _, e := range v.Epochs {
		for _, m := range e.Members {
			if voting(m.ID) && !v.Evicted(m.ID) {
				add(m, p2p.Member)
			}
		}
	}
	for _, m := range v.Followers() {
		add(m, p2p.Follower)
	}
	slices.SortFunc(out, func(a, b p2p.Peer) int { return slices.Compare(a.ID[:], b.ID[:]) })
	return out[:min(len(out), p2p.MaxPeers)]
}

// configuredPeers is planPeers with what a node.toml says: while the ledger is behind its operator's checkpoint,
// who is listed holds a seat today.
func configuredPeers(c config.Config, v *ledger.State, today []ledger.Member, servers []consensus.Server) []p2p.Peer {
	if slices.ContainsFunc(c.Checkpoints, func(p consensus.Checkpoint) bool { return p.Height > v.Height }) {
		for text := range c.Peers {
			if id, ok := config.ParseMemberID(text); ok {
				today = append(today, ledger.Member{ID: id})
			}
		}
	}
	return planPeers(v, c.Peers, today, servers)
}

// seats has the connections to peers follow who holds one today.
type seats struct {
	*member
	peers interface {
		worker.Asker
		SetPeers(peers []p2p.Peer) error
	}
	raft interface {
		Servers() []consensus.Server
		Leader() (leader ledger.MemberID, known bool)
	}

	mu         sync.Mutex
	introduced introduced
}

// plannedPeers knows besides the ledger and node.toml, while this node is behind, who holds a
// seat today by the word of f+1 members.
func (n *seats) plannedPeers(v *ledger.State, servers []consensus.Server) []p2p.Peer {
	n.mu.Lock()
	defer n.mu.Unlock()
	var today []ledger.Member
	if v.Epoch().Number < n.introduced.epoch {
		today = slices.Clone(n.introduced.members)
	}
	return configuredPeers(n.cfg, v, today, servers)
}

// follow keeps the allow-list of peers as the ledger has it.
func (n *seats) follow(ctx context.Context) {
	tick := time.NewTicker(500 * time.Millisecond) // raft's configuration changes without the ledger
	defer tick.Stop()
	var last []p2p.Peer
	var seat ledger.SeatState
	for {
		v, changed := n.app.now()
		if peers := n.plannedPeers(v, n.raft.Servers()); !slices.Equal(peers, last) {
			if err := n.peers.SetPeers(peers); err != nil {
				n.log.Error("cannot update the peer list from the ledger", slog.Any("err", err))
			} else {
				last = peers
			}
		}
		if is := seatOf(v, n.self); is != seat {
			if is != ledger.SeatActive {
				n.log.Info("this node's membership status", slog.String("state", cmp.Or(string(is), "none")))
			}
			seat = is
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-changed:
			if !worker.Sleep(ctx, 50*time.Millisecond) { // commands come by the hundred
				return
			}
		}
	}
}

// seatOf is where a node stands; empty: the ledger does not know it.
func seatOf(v *ledger.State, m ledger.MemberID) ledger.SeatState {
	if v.Epoch().Has(m) && v.Next == nil && len(v.Changes) == 0 {
		return ledger.SeatActive // nearly always, and cheap
	}
	for _, s := range v.Seating() {
		if s.Member.ID == m {
			return s.State
		}
	}
	return ""
}

// waitsForSeat says in words what stands between a node and a seat.
func waitsForSeat(v *ledger.State, self ledger.MemberID) string {
	switch seatOf(v, self) {
	case ledger.SeatCandidate:
		return "the vote on its admission is still open"
	case ledger.SeatAdmitted:
		return "it was admitted and is following the log"
	case ledger.SeatResharing:
		return "its key shares are being generated"
	case ledger.SeatRetired:
		if v.Evicted(self) {
			return "it was evicted"
		}
		return "it is a former member" + farewell(v, self)
	}
	return "its log contains no vote that admits it"
}

// farewell says whether a node that gave up its seat may be stopped: not before it has wiped
// its KeyShares, which a vote may still go back to.
func farewell(v *ledger.State, self ledger.MemberID) string {
	held, until := false, uint64(0)
	for i, e := range v.Epochs {
		info, _ := v.Infos.Get(e.Number)
		if !e.Has(self) || !slices.ContainsFunc(info.Keys, func(g ledger.Generation) bool { return !v.HasWiped(self, g) }) {
			continue
		}
		held = true
		if i+1 < len(v.Epochs) {
			next, _ := v.Infos.Get(v.Epochs[i+1].Number)
			until = max(until, next.Flipped+v.Params.RollbackSeconds*1000)
		}
	}
	if !held {
		return " and has wiped its key shares, so you can shut it down permanently"
	}
	return fmt.Sprintf("; its key shares are still on disk, so keep it running until it has wiped them, which is not before %s",
		time.UnixMilli(int64(until)).UTC().Format(time.RFC3339))
}
