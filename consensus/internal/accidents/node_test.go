package accidents

import (
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
)

const pollEvery = 100 * time.Millisecond

// node is a member's machine, which outlasts its processes.
type node struct {
	w      *world
	number int
	key    ed25519.PrivateKey
	id     ledger.MemberID
	dir    string
	saved  *disk

	running atomic.Pointer[process]
	seq     uint64           // of its last attestation
	votes   chan ledger.Vote // that its operator has cast
	synced  atomic.Uint64    // height up to which its file of headers is synced

	skew                                             atomic.Int64 // of its clock, as a time.Duration
	paused, badLink, slowDisk, hangingDisk, fullDisk atomic.Bool
}

func (n *node) clock() time.Time { return time.Now().Add(time.Duration(n.skew.Load())) }

// healthy reports whether the guarantee counts on the node. A bad link does not excuse it.
func (n *node) healthy() bool {
	return n.running.Load() != nil && n.skew.Load() == 0 && !n.paused.Load() && !n.slowDisk.Load() && !n.hangingDisk.Load() && !n.fullDisk.Load()
}

// process is a node between a start and a stop. It is also its consensus.App.
type process struct {
	*node
	*consensus.Consensus
	port *port
	ctx  context.Context // ends when it is killed
	kill context.CancelFunc
	work sync.WaitGroup

	state *ledger.State
	view  atomic.Pointer[ledger.State]
}

// await returns when the trouble has ended or the process is killed.
func (p *process) await(trouble *atomic.Bool) {
	for trouble.Load() && p.ctx.Err() == nil {
		time.Sleep(pollEvery)
	}
}

func (n *node) start() {
	t, g := n.w.t, n.w.setup.State.Genesis
	t.Helper()
	p := &process{node: n}
	p.ctx, p.kill = context.WithCancel(context.Background())
	p.port, n.saved.p = &port{p: p, in: make(chan net.Conn), closed: make(chan struct{})}, p
	var err error
	if p.state, err = ledger.NewState(g); err != nil {
		t.Fatal(err)
	}
	p.view.Store(p.state.Frozen())
	var genesis []ledger.MemberID
	for _, m := range g.Epoch.Members {
		genesis = append(genesis, m.ID)
	}
	p.Consensus, err = consensus.New(consensus.Config{
		Self: n.id, Cluster: p.state.Cluster, Genesis: genesis, Dir: n.dir, App: app{p}, Log: n.saved, Promises: n.saved, Mark: n.saved, Room: n.saved.room,
		Address: addressOf, Stream: p.port, Forwarder: p.port, Gossip: p.port, Alive: p.port.alive, Clock: n.clock,
		Sign:          func(a ledger.Approval) ledger.MemberSig { return ledger.SignApproval(n.key, a) },
		SignSlot:      func(s consensus.Slot) ledger.MemberSig { return consensus.SignSlot(n.key, s) },
		SignComplaint: func(x consensus.Complaint) ledger.MemberSig { return consensus.SignComplaint(n.key, x) },
		MayApprove:    func(ledger.Approval) ([]byte, error) { return nil, plan.CheckClock(p.view.Load(), n.clock()) },
		Settings:      consensus.Settings{SnapshotThreshold: 120, SnapshotInterval: 5 * time.Second, TrailingLogs: 100, CommitTimeout: 200 * time.Millisecond},
		Logger:        n.w.log.With("node", n.number),
	})
	if err != nil {
		t.Fatalf("start node %d: %v", n.number, err)
	}
	n.running.Store(p)
	p.work.Go(p.attest)
}

// cutPower stops a node at once. It loses the writes that are under way, and any part of the
// headers that it has not synced.
func (n *node) cutPower() {
	p := n.running.Swap(nil)
	if p == nil {
		return
	}
	n.saved = n.saved.clone()
	p.kill()
	_ = p.Close() // It always returns nil.
	p.work.Wait()
	const headerBytes = 136
	file := filepath.Join(n.dir, "heads")
	info, err := os.Stat(file)
	if synced := int64(n.synced.Load()) * headerBytes; err == nil && info.Size() > synced {
		err = os.Truncate(file, synced+n.w.rng.Int64N(info.Size()-synced))
	}
	if err != nil {
		n.w.t.Fatal(err)
	}
}

// attest is a node's attestor: it plans, signs and submits, one attestation at a time.
func (p *process) attest() {
	for ; p.ctx.Err() == nil; time.Sleep(2 * pollEvery) {
		p.await(&p.paused)
		if !p.w.attesting.Load() {
			continue
		}
		v := p.view.Load()
		for _, s := range plan.Attestations(v, p.observe(v)) {
			if p.say(s) != nil {
				break
			}
		}
		if len(p.votes) > 0 {
			if vote := <-p.votes; p.say(plan.Statement{Kind: ledger.KindVote, Body: vote}) != nil {
				p.votes <- vote
			}
		}
	}
}

func (p *process) observe(v *ledger.State) plan.World {
	s := p.Status()
	w := plan.World{
		Self: p.id, Clock: uint64(p.clock().UnixMilli()), Vouched: p.Vouched(),
		CaughtUp: s.Leading || s.HasLeader && time.Since(s.LastContact) < 2*time.Second,
	}
	dealer := p.w.at(v)
	if v.Next != nil {
		for _, k := range v.Next.Keys {
			w.Ready = append(w.Ready, dealer.Ready(k))
		}
	}
	for _, b := range dealer.Live() {
		if b.Kind == ledger.BatchTest {
			w.Tests = append(w.Tests, dealer.Test(b.ID))
		}
	}
	if v.Opening != nil {
		if c, ok := p.FlipCertificate(v.Opening.Height); ok {
			w.Flip = &c
		}
	}
	return w
}

func (p *process) say(s plan.Statement) error {
	p.seq++
	ctx, cancel := context.WithTimeout(p.ctx, 5*time.Second)
	defer cancel()
	_, err := p.Submit(ctx, ledger.Marshal(ledger.Command{Attestation: ledger.NewAttestation(p.key, p.view.Load().Cluster, p.seq, s.Kind, s.Body)}))
	return err
}

// app is the ledger as package node presents it to consensus, with padding in its snapshots.
type app struct{ p *process }

func (a app) Check(tx []byte) (attestation bool, err error) {
	var c ledger.Command
	err = ledger.Unmarshal(tx, &c)
	return c.Intent == nil, err
}

func (a app) Apply(txs [][]byte) (results []consensus.Result, _ error) {
	a.p.await(&a.p.paused)
	for _, tx := range txs {
		r := a.p.state.Execute(tx)
		results = append(results, consensus.Result{Header: r.Header, Code: r.Code})
	}
	a.p.view.Store(a.p.state.Frozen())
	return results, nil
}

func (a app) View() consensus.View {
	s := a.p.state
	v := consensus.View{Height: s.Height, Head: s.Head, Epoch: s.Epoch(), PlannedAt: s.PlannedAt, Rules: s.Needs()}
	if v.Epoch.Number > 0 {
		v.Millis = s.Millis
	}
	if o := s.Opening; o != nil {
		v.Opened = &consensus.Opened{Height: o.Height, Epoch: o.Epoch}
	}
	for _, m := range s.Followers() {
		v.Followers = append(v.Followers, m.ID)
	}
	return v
}

func (a app) Snapshot() (consensus.Snapshot, error) { return snapshot{a.p, a.p.state.Frozen()}, nil }

func (a app) Decode(r io.Reader) (consensus.Body, error) {
	var padding int64
	if err := binary.Read(r, binary.BigEndian, &padding); err != nil {
		return nil, err
	}
	if _, err := io.CopyN(io.Discard, r, padding); err != nil {
		return nil, err
	}
	s, err := ledger.ReadState(r)
	if err == nil { // Consensus syncs the headers of every snapshot that it keeps.
		a.p.synced.Store(max(a.p.synced.Load(), s.Height))
	}
	return snapshot{a.p, s}, err
}

type snapshot struct {
	p     *process
	state *ledger.State
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { clear(b); return len(b), nil }

func (s snapshot) Encode(w io.Writer) error {
	padding := s.p.w.padding.Load()
	if err := binary.Write(w, binary.BigEndian, padding); err != nil {
		return err
	}
	if _, err := io.CopyN(w, zeros{}, padding); err != nil {
		return err
	}
	return s.state.Encode(w)
}

func (s snapshot) Height() uint64    { return s.state.Height }
func (s snapshot) Head() ledger.Hash { return s.state.Head }
func (s snapshot) Adopt()            { s.p.state = s.state; s.p.view.Store(s.state.Frozen()) }

func (s snapshot) Epochs() ([]ledger.Epoch, []ledger.Certificate) {
	return s.state.Epochs, s.state.Flips
}
