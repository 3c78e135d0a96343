// Package workertest provides the doubles that the tests of a node's workers share.
package workertest

import (
	"context"
	"crypto/ed25519"
	"log/slog"
	"maps"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/node/internal/metrics"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss/keystore"
	"github.com/prometheus/client_golang/prometheus"
)

// Member is a worker.Member whose ledger, chains and proofs a test controls.
type Member struct {
	ID        ledger.MemberID
	Logger    *slog.Logger
	Chains    map[string]chains.Chain
	Consensus worker.Proof

	counters *metrics.Counters

	mu      sync.Mutex
	view    *ledger.State
	changed chan struct{} // made only by Watch, because a channel cannot outlive its synctest bubble
}

// At returns a member that has applied v, and has no identity and no chains.
func At(v *ledger.State) *Member {
	return &Member{Logger: slog.New(slog.DiscardHandler), counters: metrics.New(prometheus.NewRegistry()), view: v}
}

// New returns member i of a cluster, at the cluster's current state.
func New(c *plantest.Cluster, i int) *Member {
	m := At(c.State.Frozen())
	m.ID, m.Chains = plantest.IDOf(c.Keys[i]), Chains(c.T, c.State.Genesis)
	return m
}

// Of returns the Member that a worker was given.
func Of(m worker.Member) *Member { return m.(*Member) }

// Show makes v the applied ledger.
func (m *Member) Show(v *ledger.State) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.changed != nil {
		close(m.changed)
	}
	m.view, m.changed = v, nil
}

func (m *Member) Self() ledger.MemberID      { return m.ID }
func (m *Member) Log() *slog.Logger          { return m.Logger }
func (m *Member) Metrics() *metrics.Counters { return m.counters }
func (m *Member) Proof() worker.Proof        { return m.Consensus }

func (m *Member) View() *ledger.State {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.view
}

func (m *Member) Watch() (*ledger.State, <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.changed == nil {
		m.changed = make(chan struct{})
	}
	return m.view, m.changed
}

func (m *Member) Chain(name string) (chains.Chain, bool) {
	c, ok := m.Chains[name]
	return c, ok
}

// Chains returns real adapters that can build and read transactions, but reach no chain node.
func Chains(t testing.TB, g ledger.Genesis) map[string]chains.Chain {
	t.Helper()
	out := map[string]chains.Chain{}
	for _, p := range g.Chains {
		ch, err := adapters.Open(adapters.Endpoint{Name: p.Name, URL: "http://127.0.0.1:1"}, p, g.Assets)
		if err != nil {
			t.Fatal(err)
		}
		out[p.Name] = ch
	}
	return out
}

// Keystore returns an empty keystore of member i.
func Keystore(c *plantest.Cluster, i int) *keystore.Keystore {
	c.T.Helper()
	ks, err := keystore.Init(filepath.Join(c.T.TempDir(), "keystore"), []byte("p"), keystore.Options{Node: plantest.IDOf(c.Keys[i]), Drawn: true})
	if err != nil {
		c.T.Fatal(err)
	}
	c.T.Cleanup(func() {
		if err := ks.Close(); err != nil {
			c.T.Error(err)
		}
	})
	return ks
}

// Host returns a libp2p host on loopback.
func Host(t *testing.T, key ed25519.PrivateKey) *p2p.Host {
	t.Helper()
	h, err := p2p.New(p2p.Config{Key: key, Listen: "/ip4/127.0.0.1/tcp/0", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return h
}

// Await fails the test unless ok returns true within a minute.
func Await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("not within a minute: %s", what)
		}
	}
}

// Vouching is a worker.Proof that certifies every history while the function returns true.
type Vouching func() bool

func (f Vouching) Vouched() bool { return f() }

func (f Vouching) WaitCertificate(context.Context, uint64) (ledger.Certificate, error) {
	return ledger.Certificate{}, nil
}

func (f Vouching) Certificate(height uint64) (ledger.Certificate, bool) {
	return ledger.Certificate{Approval: ledger.Approval{Height: height, Head: ledger.Hash{1}}}, f()
}

func (f Vouching) Head(uint64) (ledger.Hash, error) { return ledger.Hash{1}, nil }

// Notes is an in-memory store for the notes of a keystore.
type Notes map[string][]byte

func (m Notes) Get(name string) ([]byte, error) { return m[name], nil }

func (m Notes) Put(name string, value []byte) error { m[name] = value; return nil }

func (m Notes) PutAll(values map[string][]byte) error { maps.Copy(m, values); return nil }

// Promises is an in-memory consensus.PromiseStore and consensus.MarkStore.
type Promises struct {
	mu            sync.Mutex
	promise, mark []byte
}

func (m *Promises) LastPromise() ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.promise, nil
}

func (m *Promises) SavePromise(b []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.promise = b
	return nil
}

func (m *Promises) LastRaftMark() ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mark, nil
}

func (m *Promises) SaveRaftMark(b []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mark = b
	return nil
}
