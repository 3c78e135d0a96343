package proofs

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
)

func TestNextTreeEqualsWholeTree(t *testing.T) {
	c, ids := committed()
	before := c.Tree.Top[1]
	added := strings.Repeat("e", 32)
	setShares(&c.Rows, added, 100)
	c.Rows.Delete(accounts.Key(ids[1]))
	changed := ChangedSuspense([]uint16{BucketOf(accounts.Key(added)), BucketOf(accounts.Key(ids[1]))}, c.Tree.Suspended, nil)

	got, want := NextTree(&c.Rows, c.Tree, changed, nil).Top[1], WholeTree(&c.Rows, nil).Top[1]
	if got.Hash != want.Hash || !slices.Equal(got.Owed, []Owed{{Pool: "btc", Shares: fixed.New(820 + 100 - 2)}}) {
		t.Errorf("top %+v, from scratch %+v", got, want)
	}
	p := certifiedProof(t, c, ids[0])
	if _, err := p.Verify(p.Genesis.Hash()); err != nil || c.Tree.Top[1].Hash != before.Hash {
		t.Errorf("the earlier tree has changed: %v", err)
	}
}
