package signing

import (
	"errors"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss/keystore"
)

// publicKeys is a keystore whose shares have only their public keys.
type publicKeys map[string][]byte

func (p publicKeys) KeyShare(id keystore.ShareID) (keystore.KeyShare, keystore.ShareState, error) {
	if p[id.Key] == nil {
		return keystore.KeyShare{}, 0, errors.New("no such share")
	}
	return keystore.KeyShare{ID: id, Pub: p[id.Key]}, keystore.Active, nil
}

func TestFundsMoveOnlyToAKeyThatTheSignerHolds(t *testing.T) {
	c, b := plantest.Paying(t)
	c.Rekey()
	old, _ := c.State.Keys.Get("ecdsa-1")
	fresh, _ := c.State.Keys.Get("ecdsa-2")
	if err := checkDestination(publicKeys{fresh.ID: fresh.Pub}, c.State, b); err != nil {
		t.Error(err)
	}
	for name, keys := range map[string]publicKeys{"no share": {old.ID: old.Pub}, "a share of another key": {fresh.ID: old.Pub}} {
		if checkDestination(keys, c.State, b) == nil {
			t.Errorf("a signer with %s would move the funds", name)
		}
	}
}

// emptyPicture is an observer whose chains show nothing.
type emptyPicture struct{ Observer }

func (emptyPicture) Picture(string) chains.Observations { return chains.Observations{} }

// A coin that the ledger considers free is gone. That stops a payout, but not the rescue of other coins.
func TestFenceChecksOnlyTheInputsOfAMove(t *testing.T) {
	c, payout := plantest.Paying(t)
	var account ledger.AccountID
	for account = range c.State.Accounts.All() {
		c.All(ledger.KindInflow, c.Inflow(account, "btc", "90000000", "block-2"))
	}
	c.Mine()
	c.Rekey()
	c.Tick(1000)
	move := c.Payment()
	c.All(ledger.KindInflow, c.Inflow(account, "btc", "80000000", "block-3"))
	c.Mine()
	free := freeResources(c.State, ledger.Bitcoin)
	if !c.State.Evacuates(move) || c.State.Evacuates(payout) || len(free) != 1 {
		t.Fatalf("batch %d is no move, batch %d is one, or the free coins are %v", move.ID, payout.ID, free)
	}
	w := NewSigner(workertest.New(c, 0), Needs{Observer: emptyPicture{}})
	check := func(b ledger.Batch, gone string) error {
		workertest.Of(w.Member).Chains[ledger.Bitcoin] = &consuming{gone: []string{gone}}
		return w.checkFence(t.Context(), c.State, b, []string{b.Anchor})
	}
	if err := check(payout, free[0]); !errors.Is(err, ErrFence) {
		t.Errorf("a payout beside a missing coin: %v", err)
	}
	if err := check(move, free[0]); err != nil {
		t.Errorf("a move beside a missing coin: %v", err)
	}
	if err := check(move, move.Anchor); !errors.Is(err, ErrFence) {
		t.Errorf("a move of a missing coin: %v", err)
	}
}
