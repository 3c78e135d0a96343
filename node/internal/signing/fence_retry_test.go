package signing

import (
	"errors"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// An outdated ledger learns old deposits one by one. One that the chain has spent shows that it is outdated, also
// to an attempt that was planned before.
func TestFenceAsksForACoinThatBecameFreeAfterThePlan(t *testing.T) {
	c, payout := plantest.Paying(t)
	m := workertest.New(c, 0)
	m.Chains[ledger.Bitcoin] = &consuming{}
	w := NewSigner(m, Needs{Observer: emptyPicture{}})
	if err := w.checkFence(t.Context(), c.State, payout, nil); err != nil {
		t.Fatal(err)
	}
	c.All(ledger.KindInflow, c.Inflow(c.Open(plantest.WalletOf(t, 7)), "btc", "1000000", "block-2"))
	c.Mine()
	m.Chains[ledger.Bitcoin] = &utxoSet{gone: freeResources(c.State, ledger.Bitcoin)[0]}
	if err := new(Fence).Check(t.Context(), c.State, ledger.Bitcoin, m.Chains[ledger.Bitcoin], nil, emptyPicture{}.Picture(ledger.Bitcoin)); !errors.Is(err, ErrFence) {
		t.Fatalf("the plain fence: %v", err)
	}
	if err := w.checkFence(t.Context(), c.State, payout, nil); !errors.Is(err, ErrFence) {
		t.Errorf("a free coin is spent, and the signer's fence returns %v", err)
	}
}
