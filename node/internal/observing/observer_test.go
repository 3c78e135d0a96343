package observing

import (
	"errors"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
)

// observerOf returns an observer at state v that has an adapter for Bitcoin.
func observerOf(t *testing.T, v *ledger.State, p worker.Proof, bitcoin chains.Chain, s scales) *Observer {
	m := workertest.At(v)
	m.Consensus, m.Chains = p, map[string]chains.Chain{ledger.Bitcoin: bitcoin}
	return NewObserver(m, t.TempDir(), s)
}

// Two rescan requests merge into one from the lower height, which is returned once.
func TestRescanIsTakenOnce(t *testing.T) {
	n := observerOf(t, nil, nil, nil, nil)
	if err := n.Rescan("doge", 5); err == nil {
		t.Error("a chain that this node has not")
	}
	for _, h := range []uint64{70, 50, 60} {
		if err := n.Rescan("btc", h); err != nil {
			t.Fatal(err)
		}
	}
	if h, ok := n.takeRescan("btc"); !ok || h != 50 {
		t.Errorf("%d, %t", h, ok)
	}
	if h, ok := n.takeRescan("btc"); ok {
		t.Errorf("%d a second time", h)
	}
}

// A brief disagreement is not reported, because endpoints receive a new block at different times. A lasting one is
// reported to the operator.
func TestEndpointsThatDiffer(t *testing.T) {
	n := NewObserver(workertest.At(nil), "", nil)
	n.status["eth"] = client.LocalChain{Read: time.Now()}
	for _, err := range []error{adapters.ErrUnconfirmed, chains.ErrBehind} {
		n.noteChain("eth", 1, chains.Observations{}, errors.Join(chains.ErrTransport, err))
		if got := n.status["eth"].Failing; got != "" {
			t.Errorf("at once: %q", got)
		}
	}
	n.status["eth"] = client.LocalChain{Read: time.Now().Add(-blindAfter)}
	n.noteChain("eth", 1, chains.Observations{}, errors.Join(chains.ErrTransport, adapters.ErrUnconfirmed))
	if got := n.Blind("eth"); got != adapters.ErrUnconfirmed.Error() {
		t.Errorf("after a minute: %q", got)
	}
}

// A member that cannot see confirmations must not sign (spec: outflows R-3).
func TestBlind(t *testing.T) {
	now := time.Now()
	n := NewObserver(workertest.At(nil), "", nil)
	for name, c := range map[string]struct {
		status client.LocalChain
		behind uint64
		blind  bool
	}{
		"never read":       {blind: true},
		"read":             {status: client.LocalChain{Read: now}},
		"failing lately":   {status: client.LocalChain{Read: now.Add(-30 * time.Second), Failing: "not read"}},
		"failing for long": {status: client.LocalChain{Read: now.Add(-2 * blindAfter), Failing: "not read"}, blind: true},
		"silent for long":  {status: client.LocalChain{Read: now.Add(-2 * blindAfter)}, blind: true},
		"forked deeply":    {status: client.LocalChain{Read: now, Failing: chains.ErrDeepFork.Error()}, blind: true},
		"behind":           {status: client.LocalChain{Read: now}, behind: 1, blind: true},
	} {
		n.status["btc"], n.seen["btc"] = c.status, chains.Observations{Behind: c.behind}
		if why := n.Blind("btc"); (why != "") != c.blind {
			t.Errorf("%s: %q", name, why)
		}
	}
}

// A chain view in which a final block was replaced is kept, but nothing is signed with it.
func TestForkedPicture(t *testing.T) {
	n := NewObserver(workertest.At(nil), "", nil)
	n.noteChain("btc", 1, chains.Observations{Forked: true}, nil)
	if n.Blind("btc") == "" || !n.Forked()["btc"] {
		t.Errorf("blind for %q, forked: %v", n.Blind("btc"), n.Forked())
	}
	n.noteChain("btc", 2, chains.Observations{}, nil)
	if n.Blind("btc") != "" || n.Forked()["btc"] {
		t.Errorf("afterwards blind for %q, forked: %v", n.Blind("btc"), n.Forked())
	}
}

func TestStuckBackwardWorkStopsSigning(t *testing.T) {
	n := NewObserver(workertest.At(nil), "", nil)
	n.status["btc"] = client.LocalChain{Read: time.Now().Add(-2 * blindAfter)}
	n.noteChain("btc", 1, chains.Observations{Head: ledger.HeightReport{Height: 7}, Stuck: errors.New("pruned")}, nil)
	if why := n.Blind("btc"); why != historyStuck || n.Picture("btc").Head.Height != 7 {
		t.Errorf("blind: %q, at block %d", why, n.Picture("btc").Head.Height)
	}
	if n.noteChain("btc", 1, chains.Observations{}, nil); n.Blind("btc") != "" {
		t.Errorf("afterwards: %q", n.Blind("btc"))
	}
}
