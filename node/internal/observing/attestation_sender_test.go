package observing

import (
	"crypto/ed25519"
	"log/slog"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// Signed prices are stored on disk and read again after a restart.
func TestSaidPricesOutliveTheProcess(t *testing.T) {
	key := ed25519.NewKeyFromSeed(plantest.SeedOf("member", 0))
	dir := datadirtest.Dir(t, key, "p")
	quiet := slog.New(slog.DiscardHandler)
	open := func() *Sender {
		ks, _, err := datadir.OpenKeystore(dir, []byte("p"), quiet)
		if err != nil {
			t.Fatal(err)
		}
		n, err := NewSender(workertest.New(plantest.Running(t), 0), key, ks, nil)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	r := ledger.PriceReport{Asset: "btc", Round: 9, Price: fixed.New(7), Observed: 3}
	n := open()
	if len(n.said) != 0 {
		t.Fatalf("a new node said %+v", n.said)
	}
	if err := n.keepSaid([]ledger.PriceReport{r, {Asset: "eth", Round: 9, Price: fixed.New(1)}}); err != nil {
		t.Fatal(err)
	}
	if err := n.keys.Close(); err != nil {
		t.Fatal(err)
	}
	n = open()
	defer func() { _ = n.keys.Close() }()
	if len(n.said) != 2 || n.said["btc"] != r {
		t.Errorf("read back %+v", n.said)
	}
	clock := plan.Statement{Kind: ledger.KindClock, Body: ledger.Clock{Millis: 1}}
	for kind, beside := range map[ledger.Kind][]plan.Statement{ledger.KindPrice: nil, ledger.KindBundle: {clock}} {
		r.Round++
		s := plan.Bundle(n.View(), append(beside, plan.Statement{Kind: ledger.KindPrice, Body: []ledger.PriceReport{r}}))[0]
		if s.Kind != kind {
			t.Fatalf("the attestation has kind %d, want %d", s.Kind, kind)
		}
		func() { // a crash after signing and before submitting
			defer func() {
				if recover() == nil {
					t.Error("ordered without consensus: the test proves nothing")
				}
			}()
			_, _ = n.Send(t.Context(), s)
		}()
		if err := n.keys.Close(); err != nil {
			t.Fatal(err)
		}
		if n = open(); n.said["btc"] != r {
			t.Errorf("of the round that was being said with kind %d: %+v", kind, n.said)
		}
	}
}
