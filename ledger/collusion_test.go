package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// These tests show what docs/security.md concedes to more than f members. Here n = 4, f = 1 and m = 3.

func TestMoreThanFMembersChooseThePrice(t *testing.T) {
	c := Running(t)
	const honest, lie = "5000000000000", "5200000000000"
	r := nextRound(c)
	for member, price := range []string{lie, lie, honest, honest} {
		reportPrice(c, member, r, price)
	}
	if p := At(&c.State.Prices, "btc"); p.Round != r || p.Low != Num(lie) || p.High != Num(lie) {
		t.Errorf("two liars of four: %+v", p)
	}
}

func TestThreeOfFourMembersCertifyInventedBooks(t *testing.T) {
	c := Running(t)
	e := c.State.Epoch()
	invented := Approval{Cluster: c.State.Cluster, Epoch: e.Number, Height: c.State.Height + 1, Head: Hash{1}, RootHeight: c.State.Height + 1, Root: Hash{2}, Members: e.MembersHash()}
	for members := 1; members <= e.N(); members++ {
		cert := Certificate{Approval: invented}
		for _, key := range c.Keys[:members] {
			cert.Signatures = append(cert.Signatures, SignApproval(key, invented))
		}
		slices.SortFunc(cert.Signatures, func(a, b MemberSig) int { return slices.Compare(a.Member[:], b.Member[:]) })
		if err := cert.Verify(c.State.Cluster, e); (err == nil) != (members >= 3) {
			t.Errorf("%d members: %v", members, err)
		}
	}
}
