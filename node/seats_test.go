package node

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// Who may connect, and as what, by where the ledger says that everybody stands.
func TestPeersFollowTheLedger(t *testing.T) {
	node := func(b byte, addr string) ledger.Member {
		return ledger.Member{ID: ledger.MemberID{b}, Name: string(rune('a' + b)), Operator: string(rune('A' + b)), Addr: addr}
	}
	const at = "/ip4/10.0.0.1/tcp/7001"
	epoch := func(number uint64, ms ...byte) ledger.Epoch {
		e := ledger.Epoch{Number: number, F: 1, M: 3, FactQuorum: 3}
		for _, b := range ms {
			e.Members = append(e.Members, node(b, at))
		}
		return e
	}
	v := &ledger.State{
		Epochs:  []ledger.Epoch{epoch(0, 1, 2, 3, 4), epoch(1, 1, 2, 3, 4), epoch(2, 1, 2, 5, 6)}, // 3 and 4 are gone
		Changes: []ledger.SeatChange{{Kind: ledger.ChangeAdmit, In: &ledger.Member{ID: ledger.MemberID{8}, Addr: "nonsense"}}},
		Next:    &ledger.NextEpoch{Epoch: epoch(3, 1, 2, 5, 6, 7)},
	}
	votes := func(ids ...byte) (ss []consensus.Server) {
		for _, b := range ids {
			ss = append(ss, consensus.Server{Member: ledger.MemberID{b}, Votes: true})
		}
		return ss
	}
	listed := map[string]string{
		ledger.MemberID{1}.String(): "/ip4/10.9.9.9/tcp/1", ledger.MemberID{4}.String(): at, ledger.MemberID{9}.String(): at, "noise": at,
	}
	for name, x := range map[string]struct {
		servers []consensus.Server
		want    map[byte]p2p.Role
	}{
		"raft still has who left":                      {votes(1, 2, 3, 5, 6), map[byte]p2p.Role{1: p2p.Member, 2: p2p.Member, 3: p2p.Member, 5: p2p.Member, 6: p2p.Member, 7: p2p.Resharing, 8: p2p.Follower, 9: p2p.Member}},
		"raft has one that this ledger comes to later": {append(votes(1, 2, 5, 6, 10), consensus.Server{Member: ledger.MemberID{11}}), map[byte]p2p.Role{1: p2p.Member, 2: p2p.Member, 5: p2p.Member, 6: p2p.Member, 7: p2p.Resharing, 8: p2p.Follower, 9: p2p.Member, 10: p2p.Member}},
		"raft has let it go":                           {votes(1, 2, 5, 6), map[byte]p2p.Role{1: p2p.Member, 2: p2p.Member, 5: p2p.Member, 6: p2p.Member, 7: p2p.Resharing, 8: p2p.Follower, 9: p2p.Member}},
	} {
		got := map[byte]p2p.Role{}
		ps := planPeers(v, listed, nil, x.servers)
		for _, p := range ps {
			got[p.ID[0]] = p.Role
			if err := p2p.CheckAddr(p.Addr); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			if want, ok := listed[ledger.MemberID(p.ID).String()]; ok && p.Addr != want {
				t.Errorf("%s: node %d at %q, node.toml says %q", name, p.ID[0], p.Addr, want)
			}
		}
		if len(got) != len(x.want) || len(ps) != len(got) {
			t.Errorf("%s: %v, want %v", name, got, x.want)
		}
		for b, want := range x.want {
			if r, ok := got[b]; !ok || r != want {
				t.Errorf("%s: node %d is %d, want %d", name, b, r, want)
			}
		}
		if !slices.IsSortedFunc(ps, func(a, b p2p.Peer) int { return slices.Compare(a.ID[:], b.ID[:]) }) {
			t.Errorf("%s: not in order", name)
		}
	}
}

// A node that is far behind gets the log from whoever its node.toml lists, at every step
// of that one's own way to a seat as the log tells it. Seen failing with the applicant's
// role before the list's ("an applicant: 0, want 2"), as a network was seen to hang: its
// newcomer deaf to the leader from the entry on that admitted that leader.
func TestListedPeersAreHeardOnTheWay(t *testing.T) {
	it := ledger.Member{ID: ledger.MemberID{9}, Name: "nine", Operator: "nine", Addr: "/ip4/10.0.0.9/tcp/7001"}
	listed := map[string]string{it.ID.String(): "/ip4/10.9.9.9/tcp/1"}
	without := ledger.Epoch{Number: 1, F: 1, M: 3, FactQuorum: 3, Members: []ledger.Member{{ID: ledger.MemberID{1}}, {ID: ledger.MemberID{2}}}}
	with := without
	with.Number, with.Members = 2, append(slices.Clone(without.Members), it)
	const none = p2p.Role(-1)
	for name, x := range map[string]struct {
		v              ledger.State
		caught, behind p2p.Role
	}{
		"unheard of":     {ledger.State{Epochs: []ledger.Epoch{without, without}}, p2p.Member, p2p.Member},
		"an applicant":   {ledger.State{Epochs: []ledger.Epoch{without, without}, Changes: []ledger.SeatChange{{Kind: ledger.ChangeAdmit, In: &it}}}, p2p.Member, p2p.Member},
		"getting shares": {ledger.State{Epochs: []ledger.Epoch{without, without}, Next: &ledger.NextEpoch{Epoch: with}}, p2p.Member, p2p.Member},
		"a member":       {ledger.State{Epochs: []ledger.Epoch{without, without, with}}, p2p.Member, p2p.Member},
		"gone":           {ledger.State{Epochs: []ledger.Epoch{without, with, without}}, none, p2p.Member},
	} {
		for behind, want := range map[bool]p2p.Role{false: x.caught, true: x.behind} {
			cfg := config.Config{Peers: listed}
			if behind {
				cfg.Checkpoints = []consensus.Checkpoint{{Height: 1}}
			}
			got, addr := none, ""
			for _, p := range configuredPeers(cfg, &x.v, nil, nil) {
				if p.ID == p2p.ID(it.ID) {
					got, addr = p.Role, p.Addr
				}
			}
			if got != want || want == p2p.Member && addr != listed[it.ID.String()] {
				t.Errorf("%s, behind a checkpoint %t: %d at %q, want %d", name, behind, got, addr, want)
			}
		}
	}
}

// Who was evicted is nobody's peer from the flip on, while raft still has it as a
// voter and in every epoch after. Seen failing with only the newest flip asked:
// "epoch 3: an evicted node is let in".
func TestTheEvictedAreNoPeers(t *testing.T) {
	c := running(t)
	gone := idOf(c.keys[3])
	servers := []consensus.Server{{Member: gone, Votes: true}}
	listed := map[string]string{gone.String(): "/ip4/10.0.0.1/tcp/7001"}
	in := func() bool {
		return slices.ContainsFunc(planPeers(c.s, listed, nil, servers), func(p p2p.Peer) bool { return p.ID == p2p.ID(gone) })
	}
	if !in() {
		t.Fatal("a member is no peer")
	}
	c.Reseat(ledger.Proposal{Kind: ledger.ProposeEvict, Text: "evict", Seats: &ledger.Seats{Out: gone, Row: ledger.Row{N: 3, M: 2, FactQuorum: 2}}})
	for range 2 {
		if e := c.s.Epoch(); e.Has(gone) || in() {
			t.Fatalf("epoch %d: an evicted node is let in", e.Number)
		}
		c.Refresh()
	}
}

// A departing member's operator is told to keep the node running while it holds key shares, and then that it may be
// stopped.
func TestWhoLeavesIsToldWhenToStop(t *testing.T) {
	c := plantest.Running(t, func(g *ledger.Genesis) {
		g.Epoch.F, g.Epoch.M, g.Epoch.FactQuorum, g.Params.RollbackSeconds = 0, 2, 3, 60
	})
	gone := plantest.IDOf(c.Keys[3])
	says := func(when, want string) {
		t.Helper()
		if got := waitsForSeat(c.State, gone); !strings.HasPrefix(got, "it is a former member") || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", when, got, want)
		}
	}
	c.Say(3, ledger.KindLeave, ledger.Leave{Row: c.State.LeaveRow(gone)})
	c.Tick(2_000)
	for _, k := range c.State.Next.Keys {
		c.AllNext(ledger.KindShareReady, c.Ready(k))
	}
	for _, k := range c.State.Next.Keys {
		for _, id := range k.Tests {
			c.AllNext(ledger.KindTestSig, c.Test(id))
		}
	}
	c.Say(0, ledger.KindFlip, c.Flip())
	says("out", "keep it running until it has wiped them, which is not before 2023-11-14T22:1")
	c.ProveTests()
	c.Tick(60_000)
	says("no way back", "keep it running")
	for _, k := range []string{ledger.KeyECDSA1, ledger.KeyEd255191} {
		c.Say(3, ledger.KindWiped, ledger.Wiped{Generation: ledger.Generation{Key: k, Epoch: 1, Try: 1}})
	}
	says("wiped", "you can shut it down permanently")
}
