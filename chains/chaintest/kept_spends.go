package chaintest

import (
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
)

// KeptSpends checks that a follower with View.KeepSpendsFrom finds an old spend once the view names its anchor,
// and that it forgets the spends below that height.
func KeptSpends(t *testing.T, w Numbered) {
	b := w.Batch(t)
	e := &eye{chain: w.Adapter(t)}
	e.watch(b.Addresses)
	e.view.KeepSpendsFrom = max(1, e.look(t, "the head", always).Tip.Height)
	if err := e.chain.Broadcast(t.Context(), finish(t, e.chain, b, 0).Bytes); err != nil {
		t.Fatal(err)
	}
	w.Mine(t, follow.Window+10)
	w.Finalize(t)
	if o := e.look(t, "the head", always); len(o.Spends) > 0 {
		t.Errorf("spends are reported that the view does not ask for: %+v", o.Spends)
	}

	e.chain, e.view.Anchors = w.Adapter(t), []chains.Anchor{b.Anchor}
	got, _ := spend(e.look(t, "the spend", seesSpend(b.Anchor.Name)), b.Anchor.Name)
	if !got.Final || got.Outcome != ledger.OutcomePaid {
		t.Errorf("the spend is %+v", got)
	}

	e.view.Anchors, e.view.KeepSpendsFrom = nil, got.Height+1
	e.step(t)
	e.view.Anchors = []chains.Anchor{b.Anchor}
	if seesSpend(b.Anchor.Name)(e.step(t)) {
		t.Error("a spend below the height is still stored")
	}
}
