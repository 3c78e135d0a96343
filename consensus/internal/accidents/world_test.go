package accidents

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

const (
	// recoverWithin is the guarantee. The time that a snapshot takes at linkRate is added to it.
	recoverWithin = 2 * time.Minute
	largeSnapshot = 100 << 20
)

// world is a cluster, by default of four members, and a further node that can replace one of them.
type world struct {
	t     *testing.T
	rng   *rand.Rand // of the test's own goroutine
	log   *slog.Logger
	setup *plantest.Cluster
	nodes []*node
	links links

	attesting atomic.Bool  // the log of setup has been applied
	padding   atomic.Int64 // bytes added to each new snapshot
	sent      atomic.Int64 // bytes of bulk data
	wallets   int
	proposals int
	accepted  []ledger.AccountID
}

// simulate runs a test on a cluster that has keys and serves requests.
func simulate(t *testing.T, seed uint64, test func(w *world), genesis ...func(*ledger.Genesis)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, rng: rand.New(rand.NewPCG(seed, 0)), log: slog.New(slog.DiscardHandler)}
		if os.Getenv("CONSENSUS_LOG") != "" {
			w.log = slog.New(slog.NewTextHandler(t.Output(), nil))
		}
		w.links.rng, w.links.last, w.links.busy = rand.New(rand.NewPCG(seed, 1)), map[[2]*node]time.Time{}, map[*node]time.Time{}
		w.setup = plantest.Running(t, append(genesis, func(g *ledger.Genesis) { g.Millis = uint64(time.Now().UnixMilli()) })...)
		for i, key := range append(slices.Clone(w.setup.Keys), ed25519.NewKeyFromSeed(plantest.SeedOf("newcomer", 0))) {
			w.nodes = append(w.nodes, &node{
				w: w, number: i, key: key, id: plantest.IDOf(key), dir: t.TempDir(), saved: newDisk(), seq: w.setup.Seq, votes: make(chan ledger.Vote, 64),
			})
		}
		defer func() {
			for _, n := range w.nodes {
				n.cutPower()
			}
			time.Sleep(time.Minute) // for the messages that are under way
		}()
		for _, n := range w.members() {
			n.start()
		}
		time.Sleep(time.Until(time.UnixMilli(int64(w.setup.State.Millis))))
		for _, tx := range w.setup.Log {
			if _, err := w.leader().running.Load().Submit(t.Context(), tx); err != nil {
				t.Fatal(err)
			}
		}
		w.attesting.Store(true)
		w.mustServe()
		test(w)
	})
}

// at returns the helpers of package plantest for a state.
func (w *world) at(v *ledger.State) *plantest.Cluster {
	c := *w.setup
	c.State = v
	return &c
}

// newest is the highest state that a running node has applied.
func (w *world) newest() *ledger.State {
	v := w.setup.State
	for _, n := range w.nodes {
		if p := n.running.Load(); p != nil && p.view.Load().Height > v.Height {
			v = p.view.Load()
		}
	}
	return v
}

// members are the nodes that have a seat.
func (w *world) members() []*node {
	e := w.newest().Epoch()
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return !e.Has(n.id) })
}

func (w *world) healthy() []*node {
	return slices.DeleteFunc(w.members(), func(n *node) bool { return !n.healthy() })
}

// leader returns the leader of the highest term, or any member if there is none.
func (w *world) leader() *node {
	leader, term := w.members()[0], uint64(0)
	for _, n := range w.nodes {
		if p := n.running.Load(); p != nil && p.Leading() && p.Status().Term > term {
			leader, term = n, p.Status().Term
		}
	}
	return leader
}

// follower returns a healthy member that does not lead.
func (w *world) follower(except ...*node) *node {
	except = append(except, w.leader())
	return slices.DeleteFunc(w.healthy(), func(n *node) bool { return slices.Contains(except, n) })[0]
}

func (w *world) logf(format string, args ...any) {
	w.t.Helper()
	w.t.Log(time.Now().UTC().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// sleep lets time pass, and opens nodes again after a rewind, as `coffer node start` does.
func (w *world) sleep(d time.Duration) {
	w.t.Helper()
	for ; d > 0; d -= time.Second {
		time.Sleep(min(d, time.Second))
		for _, n := range w.nodes {
			p := n.running.Load()
			if p == nil || p.Err() == nil {
				continue
			}
			if !errors.Is(p.Err(), consensus.ErrRewind) {
				w.t.Fatalf("node %d ended: %v", n.number, p.Err())
			}
			w.logf("node %d: %v", n.number, p.Err())
			n.cutPower()
			n.start()
		}
	}
}

// propose has every member vote for a change of the committee as soon as it can.
func (w *world) propose(kind ledger.ProposalKind, seats ledger.Seats) {
	w.proposals++
	seats.Row = w.newest().Epoch().Row()
	p := ledger.Proposal{Kind: kind, Text: fmt.Sprint("change ", w.proposals), Seats: &seats}
	for _, n := range w.members() {
		n.votes <- ledger.Vote{Hash: p.Hash(), Proposal: &p, Yes: true}
	}
}

// candidate starts the fifth node and describes it for a proposal.
func (w *world) candidate() *ledger.Member {
	n := w.nodes[len(w.nodes)-1]
	n.start()
	return &ledger.Member{ID: n.id, Name: "node-5", Operator: "operator-5", Addr: "/ip4/127.0.0.1/tcp/4105"}
}

// outgrow lets the cluster compact its logs and take large snapshots, so that a stopped member needs one.
func (w *world) outgrow() {
	w.sleep(2 * time.Minute)
	w.padding.Store(largeSnapshot)
	defer w.padding.Store(0)
	for range 300 { // An idle cluster needs a few minutes for the entries between two snapshots.
		if !slices.ContainsFunc(w.healthy(), func(n *node) bool { return n.snapshotSize() < largeSnapshot }) {
			return
		}
		w.sleep(time.Second)
	}
}

// snapshotSize is the size of the node's largest complete snapshot.
func (n *node) snapshotSize() (size int64) {
	files, _ := os.ReadDir(filepath.Join(n.dir, "snapshots")) // A node that never started has none.
	for _, f := range files {
		if info, err := f.Info(); err == nil && filepath.Ext(f.Name()) != ".tmp" {
			size = max(size, info.Size())
		}
	}
	return size
}

// request has a new client open an account through a node, and returns the height if it is accepted.
func (w *world) request(p *process) (uint64, error) {
	w.wallets++
	v, wallet := p.view.Load(), plantest.WalletOf(w.t, w.wallets)
	ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Second)
	defer cancel()
	r, err := p.Submit(ctx, ledger.Marshal(w.at(v).Intent(wallet, address.Command{Action: address.ActionOpenAccount})))
	if err != nil {
		return 0, fmt.Errorf("node %d: %w", p.number, err)
	}
	if r.Code != ledger.OK {
		return 0, fmt.Errorf("node %d: the ledger answered %s", p.number, r.Code)
	}
	w.accepted = append(w.accepted, fmt.Sprintf("%x", address.AccountID(v.Genesis.ClusterName(), wallet.ID)))
	return r.Height, nil
}

// signable returns why a payout that was planned at a height could not be signed now.
func (w *world) signable(height uint64) error {
	v, certified := w.newest(), 0
	for _, n := range w.healthy() {
		if _, ok := n.running.Load().Certificate(height); !ok {
			continue
		}
		certified++
		// Such a member counts as absent: it is the last choice as a signer, and blocks committee changes.
		if seat, _ := v.Seats.Get(n.id.String()); time.Until(time.UnixMilli(int64(seat.Millis))) > time.Minute {
			return fmt.Errorf("the ledger still has a wrong clock of node %d", n.number)
		}
	}
	if certified < v.Epoch().M {
		return fmt.Errorf("%d healthy members have a certificate for height %d", certified, height)
	}
	return nil
}

// mustServe checks the guarantee, for which a quorum must be healthy.
func (w *world) mustServe() {
	w.t.Helper()
	var snapshot int64
	for _, n := range w.nodes {
		snapshot = max(snapshot, n.snapshotSize())
	}
	limit, begun := recoverWithin+time.Duration(snapshot)*time.Second/linkRate, time.Now()
	var height uint64
	var err error
	for ; time.Since(begun) <= limit; w.sleep(time.Second) {
		if healthy := w.healthy(); height == 0 && len(healthy) > 0 {
			height, err = w.request(healthy[w.wallets%len(healthy)].running.Load())
		}
		if height == 0 {
			continue
		}
		if err = w.signable(height); err == nil {
			w.logf("served after %s", time.Since(begun).Round(time.Second))
			w.mustKeepAccepted()
			return
		}
	}
	for _, n := range w.nodes {
		if p := n.running.Load(); p != nil {
			s := p.Status()
			w.logf("node %d: healthy %t, term %d, leader %.8s (own ID %.8s), height %d, confirmed %d, certified %d, unproven %d, shuns %d, ledger time off by %s",
				n.number, n.healthy(), s.Term, s.Leader, n.id, s.Height, s.Confirmed, s.Certified.Height, s.Unproven, len(s.Shunned),
				time.Until(time.UnixMilli(int64(p.view.Load().Millis))).Round(time.Second))
		}
	}
	w.t.Fatalf("a quorum is healthy, but the cluster does not serve after %s: %v", limit.Round(time.Second), err)
}

func (w *world) mustKeepAccepted() {
	w.t.Helper()
	v := w.newest()
	for _, id := range w.accepted {
		if _, ok := v.Accounts.Get(id); !ok {
			w.t.Fatalf("the accepted request of account %s is lost", id)
		}
	}
}
