package ledger_test

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func signedByEach(a Approval, keys []ed25519.PrivateKey) Certificate {
	c := Certificate{Approval: a}
	for _, k := range keys {
		c.Signatures = append(c.Signatures, SignApproval(k, a))
	}
	return c
}

func TestSnapshotsBeginWithTheMembersOfTheGenesis(t *testing.T) {
	c, _, _ := Lent(t, quick)
	var keys []ed25519.PrivateKey
	for i := range 4 {
		keys = append(keys, ed25519.NewKeyFromSeed(SeedOf("outsider", i)))
	}
	slices.SortFunc(keys, func(a, b ed25519.PrivateKey) int { return bytes.Compare(a[32:], b[32:]) })
	var outsiders []Member
	for i, k := range keys {
		outsiders = append(outsiders, Member{ID: IDOf(k), Name: fmt.Sprint("node-", i+1), Operator: fmt.Sprint("operator-", i+1)})
	}
	s := c.State.View()
	s.Epochs, s.Flips = slices.Clone(s.Epochs), slices.Clone(s.Flips)
	s.Epochs[0].Members, s.Epochs[1].Members = outsiders, outsiders
	flip := s.Flips[0].Approval
	flip.Members = s.Epoch().MembersHash()
	s.Flips[0] = signedByEach(flip, keys)
	cert := signedByEach(Approval{
		Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: s.Height, RootHeight: s.Height, Root: RootOf(s), Members: flip.Members,
	}, keys)
	if err := s.CheckBooks(s.Cluster, cert); err == nil || !strings.Contains(err.Error(), "first epoch") {
		t.Errorf("a snapshot signed by four outsiders: %v", err)
	}
}

func TestASnapshotResumesToTheSameHeads(t *testing.T) {
	c, _, _ := Lent(t, quick)
	for c.State.RootHeight != c.State.Height {
		c.State.Execute(nil)
	}
	under, err := c.State.BooksUnder(Certificate{Approval: Approval{Root: c.State.Root}})
	if err != nil {
		t.Fatal(err)
	}
	resumed := under.Resume(c.State.Root, c.State.Head)
	if !bytes.Equal(Marshal(resumed), Marshal(c.State)) {
		t.Error("the resumed snapshot differs from the state that it was taken from")
	}
}
