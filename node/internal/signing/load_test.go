package signing

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

// backlog returns a cluster with n planned Bitcoin payouts of one input each, and two free coins.
func backlog(t *testing.T, n int) *plantest.Cluster {
	t.Helper()
	c := plantest.Running(t)
	c.ProveTests()
	var wallets []plantest.Wallet
	for i := range n + 2 {
		wallets = append(wallets, plantest.WalletOf(t, 100+i))
		c.All(ledger.KindInflow, c.Inflow(c.Open(wallets[i]), "btc", "100000000", "block-1"))
	}
	c.Mine()
	g := c.State.Grammar()
	for _, w := range wallets[:n] {
		c.Ask(w, address.Command{Action: address.ActionWithdraw, Amount: g.Amount("btc", "1000000"), Pool: "btc", To: w.ID, MaxFee: g.Amount("btc", "10000")})
		c.Tick(500)
	}
	if open := len(c.Live()); open != n {
		t.Fatalf("%d batches are open, want %d", open, n)
	}
	return c
}

const (
	signatureCost = 2500 * time.Millisecond // processor time of all parties together
	modelStep     = 100 * time.Millisecond
)

// sharedCores models the sessions of four members on two cores, with the timeouts and priorities of package tss.
type sharedCores struct {
	signers    map[ledger.MemberID]*Signer
	signatures map[uint64]tss.Signature // by batch

	mu       sync.Mutex
	sessions map[tss.SessionID]*modelSession
	spent    time.Duration
	failures int
}

type modelSession struct {
	tss.Request
	present  map[tss.PartyID]bool
	computed time.Duration
	done     chan struct{}
}

// compute gives both cores to the oldest sessions that have all their parties.
func (s *sharedCores) compute() {
	s.mu.Lock()
	defer s.mu.Unlock()
	ready := slices.DeleteFunc(slices.Collect(maps.Values(s.sessions)), func(x *modelSession) bool {
		return len(x.present) < len(x.Parties) || x.computed >= signatureCost
	})
	slices.SortFunc(ready, func(a, b *modelSession) int {
		return cmp.Or(cmp.Compare(a.Batch, b.Batch), cmp.Compare(a.Turn, b.Turn))
	})
	for _, x := range ready[:min(2, len(ready))] {
		s.spent += modelStep
		if x.computed += modelStep; x.computed >= signatureCost {
			close(x.done)
		}
	}
}

func (s *sharedCores) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *sharedCores) sign(ctx context.Context, self ledger.MemberID, r tss.Request) ([]tss.Signature, error) {
	var x *modelSession
	s.locked(func() {
		if x = s.sessions[r.Session]; x == nil {
			x = &modelSession{Request: r, present: map[tss.PartyID]bool{}, done: make(chan struct{})}
			s.sessions[r.Session] = x
		}
		x.present[tss.PartyID(self)] = true
	})
	defer s.locked(func() { delete(x.present, tss.PartyID(self)) })
	fail := func(why tss.Reason, culprits []tss.PartyID) ([]tss.Signature, error) {
		s.locked(func() { s.failures++ })
		return nil, &tss.Blame{Reason: why, Culprits: culprits}
	}
	for calls := 0; ; calls++ {
		absent := slices.Clone(r.Parties)
		s.locked(func() { absent = slices.DeleteFunc(absent, func(p tss.PartyID) bool { return x.present[p] }) })
		if len(absent) == 0 {
			break
		}
		if calls == 7 {
			return fail(tss.NotJoined, absent)
		}
		for _, p := range absent {
			s.signers[ledger.MemberID(p)].Sessions.takeJoin(self, r.Batch, r.Attempt, int(r.Input), uint64(r.Turn))
		}
		if !worker.Sleep(ctx, modelStep) {
			return nil, ctx.Err()
		}
	}
	select {
	case <-x.done:
		return []tss.Signature{s.signatures[r.Batch]}, nil
	case <-time.After(2 * time.Minute):
		return fail(tss.Deadline, nil)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// modelPeer connects one member to the model, and stores its signatures.
type modelPeer struct {
	*sharedCores
	self  ledger.MemberID
	notes workertest.Notes
	reads *int
}

func (p modelPeer) SignEach(ctx context.Context, r tss.Request) ([]tss.Signature, error) {
	return p.sign(ctx, p.self, r)
}

func (p modelPeer) Request(ctx context.Context, to p2p.ID, _ byte, body []byte) ([]byte, error) {
	return p.signers[ledger.MemberID(to)].Sigs.take(ctx, p2p.ID(p.self), body)
}

func (p modelPeer) Get(name string) (b []byte, err error) {
	p.locked(func() { b, err = p.notes.Get(name); *p.reads++ })
	return b, err
}

func (p modelPeer) PutAll(values map[string][]byte) (err error) {
	p.locked(func() { err = p.notes.PutAll(values) })
	return err
}

// signBacklog runs four members until all hold every signature.
func signBacklog(t *testing.T, c *plantest.Cluster) (s *sharedCores, took time.Duration, reads int) {
	s = &sharedCores{signers: map[ledger.MemberID]*Signer{}, signatures: map[uint64]tss.Signature{}, sessions: map[tss.SessionID]*modelSession{}}
	batches := c.Live()
	for _, b := range batches {
		s.signatures[b.ID] = made(c, b, 0, 0).Sig
	}
	var members []*workertest.Member
	for i := range c.Keys {
		m := workertest.New(c, i)
		m.Consensus, m.Chains[ledger.Bitcoin] = workertest.Vouching(func() bool { return true }), &utxoSet{Chain: m.Chains[ledger.Bitcoin]}
		members = append(members, m)
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), 10*time.Minute)
		var all sync.WaitGroup
		defer all.Wait()
		defer stop()
		for _, m := range members {
			p := modelPeer{s, m.ID, workertest.Notes{}, &reads}
			s.signers[m.ID] = NewSigner(m, Needs{
				Sigs: NewSignatures(m, p, p), Sessions: NewSessions(m), TSS: p, Peers: allAlive{},
				Observer: failingCheck(""), Approver: failingCheck(""), Accuser: &countBlames{of: map[tss.PartyID]int{}},
			})
		}
		for _, m := range members {
			w := s.signers[m.ID]
			all.Go(func() { w.Sigs.Share(ctx, func() {}) })
			all.Go(func() { w.Run(ctx, func() {}) })
		}
		for _, b := range batches {
			for _, w := range s.signers {
				for ; !w.hasAll(c.State, plan.Job{Batch: b, Attempt: b.Newest()}); took += modelStep {
					if !worker.Sleep(ctx, modelStep) {
						t.Fatalf("batch %d is not signed", b.ID)
					}
					s.compute()
				}
			}
		}
	})
	return s, took, reads
}

// The backlog takes longer than a session may last, and longer than a member stands by.
func TestBacklogIsSignedWithoutWaste(t *testing.T) {
	const payouts = 120
	s, took, reads := signBacklog(t, backlog(t, payouts))
	if least := payouts * signatureCost; s.failures > 0 || s.spent != least || took > least/2*11/10 {
		t.Errorf("%d sessions failed; %v of processor time in %v, and the signatures alone take %v", s.failures, s.spent, took, least)
	}
	if reads > 2*4*payouts {
		t.Errorf("the members read their keystores %d times", reads)
	}
}
