package signing

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// consuming is a chain that has consumed some resources, and counts what is asked.
type consuming struct {
	chains.Chain
	gone  []string
	asked []string
	err   error
}

func (c *consuming) Consumed(_ context.Context, names []string) (gone []string, err error) {
	c.asked = append(c.asked, names...)
	for _, n := range names {
		if slices.Contains(c.gone, n) {
			gone = append(gone, n)
		}
	}
	return gone, c.err
}

// Plants a ledger put back to yesterday in every way that a chain can tell: the
// coin that is about to be spent, a coin that nothing is about to spend, one that
// disappears later, a sequence ahead, and a node that does not answer. Nothing is
// signed; and nobody asks twice for what the follower's picture covers. Seen
// failing with the free coins not asked for: "a free coin is gone: <nil>".
func TestCrashC10_FenceAtTheChains(t *testing.T) {
	c, b := plantest.Paying(t)
	id := ""
	for a := range c.State.Accounts.All() {
		id = a
	}
	c.All(ledger.KindInflow, c.Inflow(id, "btc", "90000000", "block-2"))
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 230, Hash: "b"}})
	free := freeResources(c.State, ledger.Bitcoin)
	if len(free) != 1 || free[0] == b.Anchor {
		t.Fatalf("free %v beside anchor %s", free, b.Anchor)
	}
	spends := []string{b.Anchor}
	check := func(f *Fence, chain *consuming, picture chains.Observations) error {
		return f.Check(t.Context(), c.State, ledger.Bitcoin, chain, spends, picture)
	}
	var f Fence
	good := &consuming{}
	for range 2 {
		if err := check(&f, good, chains.Observations{}); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(good.asked, []string{b.Anchor, free[0], b.Anchor}) {
		t.Errorf("asked for %v", good.asked)
	}
	for what, chain := range map[string]*consuming{"a free coin is gone": {gone: free}, "the anchor is gone": {gone: spends}} {
		if err := check(new(Fence), chain, chains.Observations{}); !errors.Is(err, ErrFence) {
			t.Errorf("%s: %v", what, err)
		}
	}
	spent := chains.Observations{Spends: []chains.SeenSpend{{Anchor: free[0], Foreign: true}}}
	if err := check(&f, good, spent); !errors.Is(err, ErrFence) {
		t.Errorf("a free coin disappears later: %v", err)
	}
	if err := check(new(Fence), &consuming{err: chains.ErrTransport}, chains.Observations{}); !errors.Is(err, chains.ErrTransport) {
		t.Errorf("no answer: %v", err)
	}
	hot := freeResources(c.State, ledger.Ethereum)
	if len(hot) != 2 {
		t.Fatalf("sequences %v", hot)
	}
	var e Fence
	ahead := &consuming{}
	if err := e.Check(t.Context(), c.State, ledger.Ethereum, ahead, nil, chains.Observations{}); err != nil {
		t.Fatal(err)
	}
	ahead.gone = hot[:1]
	if err := e.Check(t.Context(), c.State, ledger.Ethereum, ahead, nil, chains.Observations{}); !errors.Is(err, ErrFence) {
		t.Errorf("the chain's sequence is ahead: %v", err)
	}
	if got := freeResources(c.State, "other"); got != nil {
		t.Errorf("free on another chain: %v", got)
	}
}
