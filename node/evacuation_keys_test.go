package node

import (
	"context"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
)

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
	c.ProveTests()
	c.Refresh()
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
