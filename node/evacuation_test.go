package node

import (
	"context"
	"errors"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss"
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
	c, b := paying(t)
	c.Rekey()
	old, _ := c.s.Keys.Get("ecdsa-1")
	fresh, _ := c.s.Keys.Get("ecdsa-2")
	if err := checkDestination(publicKeys{fresh.ID: fresh.Pub}, c.s, b); err != nil {
		t.Error(err)
	}
	for name, keys := range map[string]publicKeys{"no share": {old.ID: old.Pub}, "a share of another key": {fresh.ID: old.Pub}} {
		if checkDestination(keys, c.s, b) == nil {
			t.Errorf("a signer with %s would move the funds", name)
		}
	}
}

// emptyPicture is an observer whose chains show nothing.
type emptyPicture struct{ observing }

func (emptyPicture) picture(string) chains.Observations { return chains.Observations{} }

// A coin that the ledger considers free is gone. That stops a payout, but not the rescue of other coins.
func TestFenceChecksOnlyTheInputsOfAMove(t *testing.T) {
	c, payout := paying(t)
	var account ledger.AccountID
	for account = range c.s.Accounts.All() {
		c.All(ledger.KindInflow, c.Inflow(account, "btc", "90000000", "block-2"))
	}
	c.mined()
	c.Rekey()
	c.Tick(1000)
	move := c.Payment()
	c.All(ledger.KindInflow, c.Inflow(account, "btc", "80000000", "block-3"))
	c.mined()
	free := freeResources(c.s, ledger.Bitcoin)
	if !c.s.Evacuates(move) || c.s.Evacuates(payout) || len(free) != 1 {
		t.Fatalf("batch %d is no move, batch %d is one, or the free coins are %v", move.ID, payout.ID, free)
	}
	w := newSigner(c.be(0, new(member)), signerNeeds{observer: emptyPicture{}})
	check := func(b ledger.Batch, gone string) error {
		w.chains[ledger.Bitcoin] = &consuming{gone: []string{gone}}
		return w.checkFence(t.Context(), c.s, b, []string{b.Anchor})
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

func TestResharingTwoGenerationsHasPreParametersForBoth(t *testing.T) {
	c, _ := paying(t)
	c.Rekey()
	p := ledger.Proposal{Kind: ledger.ProposeRefresh, Text: "monthly", Seats: &ledger.Seats{Row: c.s.Epoch().Row()}}
	c.Some(3, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Proposal: &p, Yes: true})
	c.Tick(1000)
	w := c.keeper(0)
	w.tss = placeholderPreParams{keys: w.keys}
	if err := w.makePreParams(t.Context(), preParamsWanted(c.s, w.self)); err != nil {
		t.Fatal(err)
	}
	if have, err := w.keys.PreParams(); err != nil || have != 2 {
		t.Errorf("%d sets for two ECDSA sessions (%v)", have, err)
	}
}

// Disaster recovery can continue a history that ends before a rotation, whose keys hold the funds.
func TestSharesOfAKeyThatTheLedgerLacksAreKept(t *testing.T) {
	c := running(t)
	c.proveTests()
	c.refresh()
	activated, abandoned := keystore.ShareID{Key: "ecdsa-2", Epoch: 2, Try: 2}, keystore.ShareID{Key: "ecdsa-2", Epoch: 2, Try: 1}
	got := planWipes(c.s, map[keystore.ShareID]keystore.ShareState{activated: keystore.Retired, abandoned: keystore.Staged})
	if len(got) != 1 || got[0] != abandoned {
		t.Errorf("%v would be wiped, want only %v", got, abandoned)
	}
}

type placeholderPreParams struct {
	*tss.Signer
	keys *keystore.Keystore
}

func (p placeholderPreParams) MakePreParams(context.Context) error {
	return p.keys.AddPreParams([]byte("placeholder"))
}
