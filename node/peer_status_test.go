package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/p2p"
)

// The node's peers are bare hosts, so it never has a leader.
func TestPeersInStatusLogAndDoctor(t *testing.T) {
	g, keys := testGenesis(testStart)
	for i := range g.Epoch.Members {
		g.Epoch.Members[i].Addr = ""
	}
	c := testConfig(datadirtest.Dir(t, keys[0], testPassphrase))
	c.Peers = map[string]string{}
	self, hosts := p2p.Peer{ID: idOf(keys[0]), Role: p2p.Member}, make([]*p2p.Host, 4)
	startPeer := func(i int, genesis ledger.Hash) {
		h, err := p2p.New(p2p.Config{Key: keys[i], Genesis: genesis, Peers: []p2p.Peer{self}})
		noError(t, err)
		t.Cleanup(func() { _ = h.Close() })
		hosts[i] = h
	}
	other := ledger.Hash{7}
	for i, genesis := range map[int]ledger.Hash{1: g.Hash(), 2: {}, 3: other} {
		startPeer(i, genesis)
		c.Peers[idOf(keys[i]).String()] = hosts[i].Addr()
	}
	expect := func(read func() string, want ...string) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
			got := read()
			if !slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(got, s) }) {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("want %q in:\n%s", want, got)
			}
		}
	}
	doctor := func() string { return fmt.Sprint(DiagnosePeers(t.Context(), c, g)) }
	expect(doctor, "node-2 ok reachable, same genesis", "node-3 ok reachable, genesis not reported", "node-4 failed different genesis")

	var log capturedLog
	n, err := Open(c, g, []byte(testPassphrase), c.NewLog(&log, false))
	noError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	defer func() {
		stop()
		noError(t, <-ended)
		noError(t, n.Close())
	}()
	public, err := client.New("http://"+n.public.Addr().String(), nil)
	noError(t, err)
	status := func() (text string) {
		st, err := public.Status(ctx)
		noError(t, err)
		for _, m := range st.Members {
			text += fmt.Sprintln(m.Name, m.Connection)
		}
		if strings.Contains(fmt.Sprint(st.NotReady), "genesis") {
			t.Errorf("a peer's claim affects readiness: %q", st.NotReady)
		}
		return fmt.Sprint(text, st.Needs, st.Local.Care)
	}
	expect(status, "node-1 preparing-keys", "node-2 preparing-keys", "node-3 preparing-keys", "node-4 different-genesis",
		"node-2, which is preparing", "node-4, which reports a different genesis", "different genesis: this node has")
	expect(doctor, "node-2 ok connected and preparing keys", "node-3 ok connected", "node-4 failed different genesis")
	if got := hosts[1].Genesis(self.ID); got != g.Hash() {
		t.Errorf("the node reports the genesis %x", got)
	}

	noError(t, hosts[1].Close())
	noError(t, hosts[2].SetPeers(nil))
	expect(status, "node-2 unreachable", "node-2, which is unreachable")
	expect(doctor, "node-2 warning unreachable", "node-3 warning reachable but not connected")

	noError(t, hosts[2].Close())
	self.Addr = n.peers.Addr()
	startPeer(1, other)
	startPeer(2, other)
	expect(status, "this node has a different genesis than most members")
	expect(log.String, "this node has a different genesis than most members")
}

func TestMemberWithoutAddressConnectsToADNSName(t *testing.T) {
	_, keys := testGenesis(testStart)
	for i := range 2 {
		a, err := p2p.New(p2p.Config{Key: keys[i], Peers: []p2p.Peer{{ID: idOf(keys[1-i]), Role: p2p.Member}}})
		noError(t, err)
		t.Cleanup(func() { _ = a.Close() })
		peer := p2p.Peer{ID: a.ID(), Role: p2p.Member, Addr: strings.Replace(a.Addr(), "ip4/127.0.0.1", "dns/localhost", 1)}
		_, err = p2p.Probe(t.Context(), peer)
		noError(t, err)
		b, err := p2p.New(p2p.Config{Key: keys[1-i], Peers: []p2p.Peer{peer}})
		noError(t, err)
		t.Cleanup(func() { _ = b.Close() })
		for deadline := time.Now().Add(time.Minute); !b.Connected(a.ID()); time.Sleep(100 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("no connection")
			}
		}
	}
}
