package signing

import (
	"context"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// partialPicture is an observer that cannot read one asset.
type partialPicture struct{ unreadable string }

func (partialPicture) Blind(string) string { return "" }

func (p partialPicture) Picture(string) chains.Observations {
	return chains.Observations{Unreadable: []string{p.unreadable}}
}

func TestOnlyPayoutsOfAnUnreadableAssetAreRefused(t *testing.T) {
	c, payout := plantest.Paying(t)
	for asset, refused := range map[string]bool{"btc": true, "usdc.icp": false} {
		w := NewSigner(workertest.New(c, 0), Needs{Observer: partialPicture{unreadable: asset}})
		if err := w.checkView(c.State, payout); (err != nil) != refused {
			t.Errorf("a payout of btc while %s is unreadable: %v", asset, err)
		}
	}
}

// hangingChain answers no question about spent coins until it is released.
type hangingChain struct {
	chains.Chain
	asked, release chan struct{}
}

func (c hangingChain) Consumed(context.Context, []string) ([]string, error) {
	close(c.asked)
	<-c.release
	return nil, nil
}

func TestHangingEndpointDelaysNoOtherChainsPayouts(t *testing.T) {
	c, payout := plantest.Paying(t)
	hanging, m := hangingChain{asked: make(chan struct{}), release: make(chan struct{})}, workertest.New(c, 0)
	m.Chains = map[string]chains.Chain{ledger.ICP: hanging, ledger.Bitcoin: &consuming{}}
	w := NewSigner(m, Needs{Observer: emptyPicture{}})
	other := payout
	other.Chain = ledger.ICP
	var job sync.WaitGroup
	defer job.Wait()
	defer close(hanging.release)
	job.Go(func() { _ = w.checkFence(t.Context(), c.State, other, nil) })
	<-hanging.asked
	if err := w.checkFence(t.Context(), c.State, payout, nil); err != nil { // With one lock, it never returns.
		t.Error(err)
	}
}
