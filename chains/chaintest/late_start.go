package chaintest

import (
	"math"
	"testing"

	"github.com/coffer-network/coffer/chains"
)

// RunLateStart tests an adapter that reads blocks and honors chains.View.First. A late follower must skip the
// older blocks until a rescan asks for them. Reading them again, by a rescan or after a lost cursor, must give
// each deposit its earlier ID, and must not show a payout that the ledger has finished with.
func RunLateStart(t *testing.T, w Numbered) {
	old := w.Deposit(t)
	w.Mine(t, 1)
	b := w.Batch(t)
	follower := func(v chains.View, addresses ...string) *eye {
		e := &eye{chain: w.Adapter(t), view: v}
		e.watch(b.Addresses)
		for _, a := range addresses {
			e.watch(map[string]uint64{a: 0})
		}
		return e
	}
	first := follower(chains.View{Anchors: []chains.Anchor{b.Anchor}}, old.Address)
	if err := first.chain.Broadcast(t.Context(), finish(t, first.chain, b, 0).Bytes); err != nil {
		t.Fatal(err)
	}
	w.Mine(t, 1)
	w.Finalize(t)
	o := first.look(t, "the payout", seesSpend(b.Anchor.Name))
	want, _ := inflow(o, old.ID)
	recent := w.Deposit(t)
	w.Mine(t, 3) // Even a lagging replica then has the late follower's first block.
	w.Finalize(t)

	finished := chains.View{
		Coin:     func(string) bool { return false },
		Sequence: func(string) (uint64, bool) { return math.MaxInt64, true },
	}
	lost := follower(finished, old.Address, recent.Address)
	finished.First = o.Head.Height + 1
	late := follower(finished, old.Address, recent.Address)
	o = late.look(t, "the recent deposit", sees(recent.ID))
	if sees(old.ID)(o) || o.Again > 0 {
		t.Errorf("the follower reads below block %d", finished.First)
	}
	if all := late.list.Registered(); o.Scanned == nil || *o.Scanned != (chains.Scan{Height: o.Head.Height, Addresses: all}) {
		t.Errorf("scanned %+v at block %d with %d addresses", o.Scanned, o.Head.Height, all)
	}
	late.cursor = must[chains.Cursor](t, "rescan")(late.chain.Rescan(late.cursor, 0))
	for name, e := range map[string]*eye{"a rescan": late, "a lost cursor": lost} {
		o := e.look(t, "the old deposit after "+name, func(o chains.Observations) bool {
			if o.Again > 0 && o.Scanned != nil && o.Scanned.Height >= want.Fact.Height {
				t.Errorf("block %d counts as scanned during %s", o.Scanned.Height, name)
			}
			return o.Again == 0 && sees(old.ID)(o)
		})
		if got, _ := inflow(o, old.ID); got.Fact != want.Fact || len(o.Spends) > 0 {
			t.Errorf("after %s, saw %+v and the spends %+v; want %+v and none", name, got.Fact, o.Spends, want.Fact)
		}
	}
}
