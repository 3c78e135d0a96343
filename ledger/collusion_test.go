package ledger

import (
	"slices"
	"testing"
)

// These tests show what docs/security.md concedes to more than f members. Here n = 4, f = 1 and m = 3.

func TestMoreThanFMembersChooseThePrice(t *testing.T) {
	c := running(t)
	const honest, lie = "5000000000000", "5200000000000"
	r := c.nextRound()
	for member, price := range []string{lie, lie, honest, honest} {
		c.report(member, r, price)
	}
	if p := c.s.Prices.at("btc"); p.Round != r || p.Low != n(lie) || p.High != n(lie) {
		t.Errorf("two liars of four: %+v", p)
	}
}

func TestThreeOfFourMembersCertifyInventedBooks(t *testing.T) {
	c := running(t)
	e := c.s.Epoch()
	invented := Approval{Cluster: c.s.Cluster, Epoch: e.Number, Height: c.s.Height + 1, Head: Hash{1}, RootHeight: c.s.Height + 1, Root: Hash{2}, Members: e.MembersHash()}
	for members := 1; members <= e.N(); members++ {
		cert := Certificate{Approval: invented}
		for _, key := range c.keys[:members] {
			cert.Signatures = append(cert.Signatures, SignApproval(key, invented))
		}
		slices.SortFunc(cert.Signatures, func(a, b MemberSig) int { return slices.Compare(a.Member[:], b.Member[:]) })
		if err := cert.Verify(c.s.Cluster, e); (err == nil) != (members >= 3) {
			t.Errorf("%d members: %v", members, err)
		}
	}
}
