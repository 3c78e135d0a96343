package ledger

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func signedByEach(a Approval, keys []ed25519.PrivateKey) Certificate {
	c := Certificate{Approval: a}
	for _, k := range keys {
		c.Signatures = append(c.Signatures, SignApproval(k, a))
	}
	return c
}

func TestSnapshotsBeginWithTheMembersOfTheGenesis(t *testing.T) {
	c, _, _ := lent(t, quick)
	var keys []ed25519.PrivateKey
	for i := range 4 {
		keys = append(keys, ed25519.NewKeyFromSeed(seedOf("outsider", i)))
	}
	slices.SortFunc(keys, func(a, b ed25519.PrivateKey) int { return bytes.Compare(a[32:], b[32:]) })
	var outsiders []Member
	for i, k := range keys {
		outsiders = append(outsiders, Member{ID: idOf(k), Name: fmt.Sprint("node-", i+1), Operator: fmt.Sprint("operator-", i+1)})
	}
	s := c.s.View()
	s.Epochs, s.Flips = slices.Clone(s.Epochs), slices.Clone(s.Flips)
	s.Epochs[0].Members, s.Epochs[1].Members = outsiders, outsiders
	flip := s.Flips[0].Approval
	flip.Members = s.Epoch().MembersHash()
	s.Flips[0] = signedByEach(flip, keys)
	cert := signedByEach(Approval{
		Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: s.Height, RootHeight: s.Height, Root: s.root(), Members: flip.Members,
	}, keys)
	if err := s.CheckBooks(s.Cluster, cert); err == nil || !strings.Contains(err.Error(), "first epoch") {
		t.Errorf("a snapshot signed by four outsiders: %v", err)
	}
}

func TestASnapshotResumesToTheSameHeads(t *testing.T) {
	c, _, _ := lent(t, quick)
	for c.s.RootHeight != c.s.Height {
		c.s.Execute(nil)
	}
	under, err := c.s.BooksUnder(Certificate{Approval: Approval{Root: c.s.Root}})
	if err != nil {
		t.Fatal(err)
	}
	resumed := under.Resume(c.s.Root, c.s.Head)
	if !bytes.Equal(Marshal(resumed), Marshal(c.s)) {
		t.Error("the resumed snapshot differs from the state that it was taken from")
	}
}
