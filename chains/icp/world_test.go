package icp_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

var (
	vault   = address.Principal(owner)
	vaultID = address.ICPAccountOf(owner, [32]byte{}).ID
)

// world is a network whose clock barely advances unless a test moves it.
type world struct {
	*icpnode.Node
	url string

	mu    sync.Mutex
	time  time.Time
	spoil func(http.ResponseWriter, *http.Request) (done bool) // if set, it may replace the node's response
	asked int
}

func newWorld(t *testing.T) *world {
	w := &world{time: time.UnixMilli(1_798_012_345_678)}
	n, err := icpnode.New(icpnode.Config{Seed: []byte(t.Name()), Now: w.now})
	if err != nil {
		t.Fatal(err)
	}
	w.Node = n
	s := httptest.NewServer(w)
	t.Cleanup(s.Close)
	w.url = s.URL
	w.fund(t, icpnode.ICP, vault, 100_0000_0000)
	return w
}

func (w *world) now() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.time = w.time.Add(1) // Every reading is unique.
	return w.time
}

func (w *world) pass(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.time = w.time.Add(d)
}

func (w *world) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	w.mu.Lock()
	spoil := w.spoil
	w.asked++
	w.mu.Unlock()
	if spoil == nil || !spoil(out, r) {
		w.Node.ServeHTTP(out, r)
	}
}

func (w *world) setSpoil(f func(http.ResponseWriter, *http.Request) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.spoil = f
}

func (w *world) fund(t *testing.T, ledger, to string, units uint64) uint64 {
	t.Helper()
	at, err := w.Fund(ledger, to, units)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

func (w *world) adapter(t *testing.T) *icp.Chain {
	t.Helper()
	return w.adapterFrom(t, param.Start)
}

// adapterFrom returns an adapter for a chain that starts at the given height.
func (w *world) adapterFrom(t *testing.T, start uint64) *icp.Chain {
	t.Helper()
	chain := param
	chain.Start = start
	c, err := icp.New(icp.Config{Chain: chain, Assets: assets, URL: w.url, RootKey: w.RootKey(), Now: w.now})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// plan returns attempt k of a payment with a number, created now.
func (w *world) plan(number, k uint64, change func(*ledger.NumberedTx)) ledger.Attempt {
	a := attempt()
	a.K, a.Numbered.Number, a.Numbered.Created, a.Numbered.Expiry = k, number, uint64(w.now().UnixMilli()), uint64(w.now().Add(4*time.Minute).UnixMilli())
	if change != nil {
		change(a.Numbered)
	}
	return a
}

func anchor(a ...ledger.Attempt) chains.Anchor {
	return chains.Anchor{Name: ledger.NumberedAnchor(vault, a[0].Numbered.Number), Batch: a[0].Numbered.Number + 100, Attempts: a}
}

func finished(t *testing.T, c *icp.Chain, a ledger.Attempt) []byte {
	t.Helper()
	u, err := c.Build(a)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := c.Finish(u, sign(u))
	if err != nil {
		t.Fatal(err)
	}
	return raw.Bytes
}

// eye is a follower with its cursor and view.
type eye struct {
	*icp.Chain
	cursor chains.Cursor
	view   chains.View
}

func (w *world) eye(t *testing.T, anchors ...chains.Anchor) *eye {
	return &eye{Chain: w.adapter(t), view: chains.View{
		Vaults: []string{vault}, Watched: chains.Watch(map[string]uint64{vaultID: 0}), Anchors: anchors,
	}}
}

// look steps to the newest block.
func (e *eye) look(t *testing.T) (o chains.Observations) {
	t.Helper()
	for range 50 {
		var err error
		if o, e.cursor, err = e.Watch(context.Background(), e.view, e.cursor); err != nil {
			t.Fatal(err)
		}
		if o.Behind == 0 {
			return o
		}
	}
	t.Fatalf("behind by %d for ever", o.Behind)
	return o
}

func (e *eye) spend(t *testing.T, name string) (chains.SeenSpend, bool) {
	t.Helper()
	for _, s := range e.look(t).Spends {
		if s.Anchor == name {
			return s, true
		}
	}
	return chains.SeenSpend{}, false
}

// holds returns an account's balance on the ICP ledger.
func (w *world) holds(t *testing.T, account string) fixed.Int {
	t.Helper()
	e := w.eye(t)
	o := e.look(t)
	h, err := e.Custody(context.Background(), chains.View{Vaults: []string{account}}, e.cursor, chains.Ask{Asset: "icp", Height: o.Head.Height})
	if err != nil {
		t.Fatal(err)
	}
	return h.Amount
}
