package core

import (
	"crypto/ed25519"
	"testing"
)

func certify(a Approval, keys ...ed25519.PrivateKey) Certificate {
	c := Certificate{Approval: a}
	for _, k := range keys {
		c.Signatures = append(c.Signatures, SignApproval(k, a))
	}
	return c
}

func TestCertificateNeedsAQuorumOfItsEpoch(t *testing.T) {
	g, keys := coreGenesis()
	a := Approval{Cluster: g.Hash(), Height: 7, Head: Hash{1}}
	if err := certify(a, keys[:3]...).Verify(g.Hash(), g.Epoch); err != nil {
		t.Fatal(err)
	}
	otherCluster, otherEpoch, otherHead := a, a, certify(a, keys[:3]...)
	otherCluster.Cluster[0]++
	otherEpoch.Epoch++
	otherHead.Approval.Head[0]++
	for name, c := range map[string]Certificate{
		"too few signatures":        certify(a, keys[:2]...),
		"a signer twice":            certify(a, keys[0], keys[1], keys[1]),
		"unsorted signers":          certify(a, keys[1], keys[0], keys[2]),
		"a signer who is no member": certify(a, keys[0], keys[1], memberKey(9)),
		"another cluster":           certify(otherCluster, keys[:3]...),
		"another epoch":             certify(otherEpoch, keys[:3]...),
		"another head":              otherHead,
	} {
		if c.Verify(g.Hash(), g.Epoch) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestLastEpochFollowsCertificates(t *testing.T) {
	g, keys := coreGenesis()
	next := g.Epoch
	next.Number = 2 // Epoch 1 was aborted.
	flips := []Certificate{certify(Approval{Cluster: g.Hash(), Members: next.MembersHash()}, keys[:3]...)}
	if e, err := LastEpoch(g.Hash(), []Epoch{g.Epoch, next}, flips); err != nil || e.Number != 2 {
		t.Fatalf("epoch %d: %v", e.Number, err)
	}
	if _, err := LastEpoch(g.Hash(), []Epoch{g.Epoch, next}, nil); err == nil {
		t.Error("an epoch without a certificate was accepted")
	}
	_, next.Members = coreMembers(5)
	if _, err := LastEpoch(g.Hash(), []Epoch{g.Epoch, next}, flips); err == nil {
		t.Error("members that were not certified were accepted")
	}
}
