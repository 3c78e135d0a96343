package observing

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// prunedChain has no blocks below 300. A rescan is stuck for a while at each hundredth block above that.
type prunedChain struct {
	chains.Chain
	began time.Time // of the rescan, or zero
}

func (c *prunedChain) Rescan(cur chains.Cursor, _ uint64) (chains.Cursor, error) {
	c.began = time.Now()
	return cur, nil
}

func (c *prunedChain) Watch(_ context.Context, v chains.View, _ chains.Cursor) (o chains.Observations, _ chains.Cursor, _ error) {
	if slices.Contains(v.EndRescans, "") {
		c.began = time.Time{}
	}
	if !c.began.IsZero() {
		at := uint64(max(300, 400-100*int(time.Since(c.began)/(10*time.Second))))
		o.Again, o.Stuck, o.StuckRescans = at-60, errors.New("pruned"), []chains.StuckRescan{{First: 60, Lowest: at}}
	}
	return o, chains.Cursor("cursor"), nil
}

func TestARescanThatNoEndpointServesEndsAndIsReported(t *testing.T) {
	state := plantest.Running(t).State.Frozen()
	synctest.Test(t, func(t *testing.T) {
		n := observerOf(t, state, unvouched{}, &prunedChain{}, noScales{})
		go n.Follow(t.Context(), ledger.Bitcoin)
		for request := range 2 {
			time.Sleep(time.Second)
			if err := n.Rescan(ledger.Bitcoin, 60); err != nil {
				t.Fatal(err)
			}
			time.Sleep(rescanPatience)
			if st := n.Status()[ledger.Bitcoin]; st.Failing != historyStuck || st.Rescan != "" {
				t.Errorf("request %d, while the rescan may still proceed: %+v", request, st)
			}
			time.Sleep(2 * time.Minute)
			if st := n.Status()[ledger.Bitcoin]; st.Failing != "" || n.Blind(ledger.Bitcoin) != "" || strings.Count(st.Rescan, "without blocks 60 to 299") != 1 {
				t.Errorf("request %d, in the end: %+v", request, st)
			}
		}
	})
}
