package proofs

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// committed returns a commitment to 40 accounts in two buckets, of which account i has i+1 shares
// at an index of 2, and the first also 5 units in suspense.
func committed() (*Commitment, []core.AccountID) {
	c := &Commitment{Rows: storage.NewRows(), Accounts: 40}
	var ids []core.AccountID
	for i := range c.Accounts {
		ids = append(ids, fmt.Sprintf("%04x%028x", i%2*0x0301, i))
		setShares(&c.Rows, ids[i], i+1)
	}
	c.Tree = WholeTree(&c.Rows, []Suspense{{Key: accounts.Key(ids[0]), Pool: "btc", Amount: fixed.New(5)}})
	c.Totals = []Liability{{Pool: "btc", Shares: fixed.New(820), Index: storage.Must(fixed.Add(fixed.Ray, fixed.Ray)), Suspended: fixed.New(5)}}
	return c, ids
}

func setShares(rows *storage.Rows, id core.AccountID, shares uint64) {
	a := accounts.Account{ID: id, Positions: []accounts.Position{{Pool: "btc", Supply: fixed.New(shares)}}}
	rows.Set(accounts.Key(id), accounts.Pack([]byte(accounts.UnmarkedHead), a))
}

// certifiedProof returns a proof whose root is certified by the only member of a genesis.
func certifiedProof(t *testing.T, c *Commitment, id core.AccountID) AccountProof {
	t.Helper()
	p, err := c.Prove(id)
	if err != nil {
		t.Fatal(err)
	}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	p.Genesis.Epoch.Members = []core.Member{{ID: core.MemberID(key.Public().(ed25519.PublicKey))}}
	a := core.Approval{Cluster: p.Genesis.Hash(), Root: RootHash(AccountsHash(c.Accounts, c.Tree.Top[1]), c.Totals, c.Rest)}
	p.Certificate = core.Certificate{Approval: a, Signatures: []core.MemberSig{core.SignApproval(key, a)}}
	return p
}

func TestEveryAccountHasAProof(t *testing.T) {
	c, ids := committed()
	for i, id := range ids {
		p := certifiedProof(t, c, id)
		got, err := p.Verify(p.Genesis.Hash())
		want := ProvenPool{Pool: "btc", Supplied: fixed.New(2 * uint64(i+1)), Total: fixed.New(2*820 + 5)}
		if i == 0 {
			want.Suspended = fixed.New(5)
		}
		if err != nil || !slices.Equal(got.Pools, []ProvenPool{want}) {
			t.Errorf("account %d: %+v, %v, want %+v", i, got.Pools, err, want)
		}
	}
	if _, err := c.Prove(strings.Repeat("e", 32)); !errors.Is(err, ErrNotThere) {
		t.Errorf("an unknown account: %v", err)
	}
}

func TestVerifyRejectsAChangedProof(t *testing.T) {
	c, ids := committed()
	for name, spoil := range map[string]func(*AccountProof){
		"another account":        func(p *AccountProof) { p.Account = ids[2] },
		"no suspense":            func(p *AccountProof) { p.Suspended = nil },
		"a hash on the path":     func(p *AccountProof) { p.Path[0].Node.Hash[0]++ },
		"a sum on the path":      func(p *AccountProof) { p.Path[0].Node.Owed = nil },
		"a side on the path":     func(p *AccountProof) { p.Path[0].Left = !p.Path[0].Left },
		"the number of accounts": func(p *AccountProof) { p.Accounts-- },
		"no signature":           func(p *AccountProof) { p.Certificate.Signatures = nil },
	} {
		p := certifiedProof(t, c, ids[0])
		spoil(&p)
		if _, err := p.Verify(p.Genesis.Hash()); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	c.Totals[0].Shares = fixed.New(819)
	p := certifiedProof(t, c, ids[0])
	if _, err := p.Verify(p.Genesis.Hash()); err == nil || !strings.Contains(err.Error(), "accounts sum to") {
		t.Errorf("a certified total below the sum of the accounts: %v", err)
	}
}
