package node

import (
	"crypto/ed25519"
	"io"
	"log/slog"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
)

// Whom f+1 members of an epoch name as of a later one, at one address, is a member today;
// no word of others, of who is as far behind or of one member alone counts, however often
// it is in there. Seen failing with one word enough ("liar's friend"), with anybody's words
// and with those of the same epoch ("stranger's", "old").
func TestIntroductions(t *testing.T) {
	id := func(b byte) ledger.MemberID { return ledger.MemberID{b} }
	e := ledger.Epoch{Number: 2, F: 1, Members: []ledger.Member{{ID: id(1)}, {ID: id(2)}, {ID: id(3)}, {ID: id(4)}}}
	const at, elsewhere = "/ip4/10.0.0.1/tcp/7001", "/ip4/10.0.0.2/tcp/7001"
	m := func(b byte, addr string) ledger.Member { return ledger.Member{ID: id(b), Name: "as said", Addr: addr} }
	for name, x := range map[string]struct {
		said map[ledger.MemberID]seatList
		want []ledger.Member
	}{
		"nobody":         {nil, nil},
		"one":            {map[ledger.MemberID]seatList{id(1): {3, []ledger.Member{m(5, at)}}}, nil},
		"two":            {map[ledger.MemberID]seatList{id(1): {3, []ledger.Member{m(5, at)}}, id(2): {4, []ledger.Member{m(6, at), m(5, at)}}}, []ledger.Member{{ID: id(5), Addr: at}}},
		"two addresses":  {map[ledger.MemberID]seatList{id(1): {3, []ledger.Member{m(5, at)}}, id(2): {3, []ledger.Member{m(5, elsewhere)}}}, nil},
		"liar's friend":  {map[ledger.MemberID]seatList{id(1): {3, []ledger.Member{m(9, at), m(9, at), m(9, at)}}, id(2): {3, []ledger.Member{m(1, at)}}}, nil},
		"strangers'":     {map[ledger.MemberID]seatList{id(7): {3, []ledger.Member{m(9, at)}}, id(8): {3, []ledger.Member{m(9, at)}}}, nil},
		"old":            {map[ledger.MemberID]seatList{id(1): {2, []ledger.Member{m(9, at)}}, id(2): {1, []ledger.Member{m(9, at)}}}, nil},
		"one is endless": {map[ledger.MemberID]seatList{id(1): {3, slices.Repeat([]ledger.Member{m(5, at)}, p2p.MaxPeers+1)}, id(2): {3, []ledger.Member{m(5, at)}}}, nil},
	} {
		if got := agreed(e, x.said); !slices.Equal(got.members, x.want) || x.want != nil && got.epoch != 3 {
			t.Errorf("%s: %v, want %v", name, got, x.want)
		}
	}
}

// A node whose ledger knows the one that leads as an applicant, over libp2p: it refuses
// that one's log, asks those that it knows, and takes it; and when its ledger has come
// to the next epoch that counts again, alone. Seen failing without the handler ("it learns").
func TestStrandedNodeMeetsTheLeader(t *testing.T) {
	keys := make([]ed25519.PrivateKey, 5)
	hosts := make([]*p2p.Host, len(keys))
	ms := make([]ledger.Member, len(keys))
	for i := range keys {
		keys[i] = ed25519.NewKeyFromSeed(seedOf("introduce", i))
		hosts[i] = workertest.Host(t, keys[i])
		ms[i] = ledger.Member{ID: idOf(keys[i]), Addr: hosts[i].Addr()}
	}
	first := ledger.Epoch{Number: 1, F: 1, M: 3, FactQuorum: 3, Members: ms[:4]}
	then := ledger.Epoch{Number: 2, F: 1, M: 3, FactQuorum: 4, Members: ms}
	before := &ledger.State{Epochs: []ledger.Epoch{first, first}, Changes: []ledger.SeatChange{{Kind: ledger.ChangeAdmit, In: &ms[4]}}}
	today := &ledger.State{Epochs: []ledger.Epoch{first, first, then}}
	type stranded struct {
		*seats
		host *p2p.Host
	}
	nodes := make([]stranded, len(keys))
	for i := range nodes {
		m := &member{self: ms[i].ID, log: slog.New(slog.DiscardHandler), app: &app{view: today, changed: make(chan struct{})}}
		nodes[i] = stranded{&seats{member: m, peers: hosts[i]}, hosts[i]}
		hosts[i].HandleRequest(worker.RequestSeats, nodes[i].tell)
	}
	away, leader := nodes[0], nodes[4]
	away.app.view = before
	follow := func(n stranded) {
		t.Helper()
		v, _ := n.app.now()
		if err := n.host.SetPeers(n.plannedPeers(v, nil)); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range nodes {
		follow(n)
	}
	for _, n := range nodes[1:] {
		workertest.Await(t, "they connect", func() bool { return n.host.Connected(p2p.ID(away.self)) && away.host.Connected(p2p.ID(n.self)) })
	}
	arrived := make(chan string, 1)
	go func() {
		for {
			c, err := away.host.Raft().Accept()
			if err != nil {
				return // closed
			}
			b := make([]byte, 7)
			if _, err := io.ReadFull(c, b); err == nil {
				arrived <- string(b)
			}
			_ = c.Close()
		}
	}()
	address, err := p2p.RaftAddress(p2p.ID(away.self))
	if err != nil {
		t.Fatal(err)
	}
	send := func() { // raft's log, from the leader to the one that was away
		c, err := leader.host.Raft().Dial(address, 5*time.Second)
		if err != nil {
			return // the connection is being made
		}
		defer c.Close()
		_, _ = c.Write([]byte("entries"))
	}
	workertest.Await(t, "an applicant's log is refused", func() bool { send(); return away.host.Refused(p2p.RefusedNotMember) > 0 })

	away.askAround(t.Context())
	follow(away)
	workertest.Await(t, "it learns who is a member, and takes the log", func() bool {
		send()
		select {
		case text := <-arrived:
			return text == "entries"
		default:
			return false
		}
	})

	away.app.view = &ledger.State{Epochs: []ledger.Epoch{first, first, {Number: 2, F: 1, Members: ms[:4]}}}
	v, _ := away.app.now()
	if slices.ContainsFunc(away.plannedPeers(v, nil), func(p p2p.Peer) bool { return p.ID == p2p.ID(leader.self) }) {
		t.Error("in the next epoch the introduction still counts")
	}
}

// An introduction lasts until the ledger reaches its epoch, so one member must not choose that.
func TestOneMemberDoesNotChooseTheEpochOfAnIntroduction(t *testing.T) {
	e := ledger.Epoch{Number: 2, F: 1, Members: []ledger.Member{{ID: ledger.MemberID{1}}, {ID: ledger.MemberID{2}}, {ID: ledger.MemberID{3}}}}
	today := seatList{Epoch: 9, Members: []ledger.Member{{ID: ledger.MemberID{5}}}}
	for _, lie := range []uint64{0, 2, 3, 10, 1 << 63, math.MaxUint64} {
		if got := agreed(e, map[ledger.MemberID]seatList{{1}: today, {2}: today, {3}: {lie, today.Members}}); got.epoch != today.Epoch {
			t.Errorf("one member names epoch %d: the introduction lasts until epoch %d", lie, got.epoch)
		}
	}
}
