package ethereum

import (
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// A block's hash does not prove that the block has consumed a nonce.
func TestRollupDoesNotConfirmAnInventedForeignSpend(t *testing.T) {
	f := newFollower(t, address.KindOP, 1)
	f.after(0)
	_, vault := modelKey(0)
	f.include(foreignTxs(address.KindOP, vault)[0], vault)
	o := f.after(untilFinal)
	if s := spendOf(o, ledger.NonceAnchor(network, vault.Hex(), 0)); !s.Foreign || !s.Final {
		t.Fatalf("spends %+v", o.Spends)
	}
	for _, consumed := range []bool{true, false} {
		if !consumed {
			f.events = nil // The blocks stay the same.
		}
		for _, f.stateBlocks = range []uint64{60 * minute, f.latest() - o.Spends[0].Height - 1} {
			if ok, err := f.adapter(t).Confirms(t.Context(), f.view, o); ok != consumed || err != nil {
				t.Errorf("consumed %t, with %d blocks of state: %t, %v", consumed, f.stateBlocks, ok, err)
			}
		}
	}
}

// Another hash at the height of a recorded spend makes the member attest that the spend is gone.
func TestRollupConfirmsDoubtedBlocks(t *testing.T) {
	f := newFollower(t, address.KindOP, 1)
	a, height := f.spend(t, 0, 0, 1)
	a.Height = height
	f.plan(a)
	f.fork(height)
	o := f.after(time.Second)
	if ok, err := f.adapter(t).Confirms(t.Context(), f.view, o); !ok || o.Blocks[height] == "" {
		t.Fatalf("the truth is not confirmed: %v, %v", err, o.Blocks)
	}
	o.Blocks[height] = f.hash(height - 1).Hex()
	if ok, err := f.adapter(t).Confirms(t.Context(), f.view, o); ok || err != nil {
		t.Errorf("a false hash: %t, %v", ok, err)
	}
}
