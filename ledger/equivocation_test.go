package ledger_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// contradiction has the given members approve two heads of one height.
func contradiction(c *Cluster, one, other []int) Contradiction {
	a := c.Certified().Approval
	b := a
	b.Head[0]++
	told := func(a Approval, by []int) Certificate {
		cert := Certificate{Approval: a}
		for _, i := range by {
			cert.Signatures = append(cert.Signatures, SignApproval(c.Keys[i], a))
		}
		slices.SortFunc(cert.Signatures, func(a, b MemberSig) int { return slices.Compare(a.Member[:], b.Member[:]) })
		return cert
	}
	return Contradiction{[2]Certificate{told(a, one), told(b, other)}}
}

// A member that approved two histories loses a twentieth of its bonds, after three days and once per epoch. Members
// that together formed a quorum for both lose all of their bonds.
func TestContradictionsCostBonds(t *testing.T) {
	c, lender, _ := Lent(t, func(g *Genesis) { g.Params.SetSeconds = 100 })
	m := SignApproval(c.Keys[0], Approval{}).Member
	seat := c.State.Epoch().Seat(m)
	c.Accepts(lender, lockCommand(c, seat, "usdt.eth", "20000000000"))
	left := func(c *Cluster) fixed.Int {
		return LendingOf(c.State).SuppliedIn(c.State.BondID(m, "usdt.eth"), "usdt.eth")
	}
	wait := func(c *Cluster) { c.Tick(c.State.Params.SetSeconds*1500 + 15_000) }

	one := c.Apart()
	if code := one.Say(3, KindEvidence, contradiction(one, []int{0, 1}, []int{0, 2})); code != OK {
		t.Fatal(code)
	}
	if code := one.Say(2, KindEvidence, contradiction(one, []int{0}, []int{0})); code != DuplicateInflow {
		t.Errorf("the same again: %s", code)
	}
	treasury := At(&one.State.Pools, "usdt.eth").TreasuryShares
	one.Tick(15_000)
	if !near(left(one), fixed.New(20_000_000_000)) {
		t.Errorf("it costs at once: %s left", left(one))
	}
	wait(one)
	if !near(left(one), fixed.New(19_000_000_000)) || !treasury.Less(At(&one.State.Pools, "usdt.eth").TreasuryShares) {
		t.Errorf("%s left of 20,000", left(one))
	}
	wait(one)
	if !near(left(one), fixed.New(19_000_000_000)) {
		t.Errorf("it costs twice: %s left", left(one))
	}

	waived := c.Apart()
	if code := waived.Say(3, KindEvidence, contradiction(waived, []int{0}, []int{0})); code != OK {
		t.Fatal(code)
	}
	waived.Voted(Proposal{Kind: ProposeWaive, Text: "release 7 forgot its promises", Halt: FaultKey(m, waived.State.Epoch().Number)})
	if wait(waived); !near(left(waived), fixed.New(20_000_000_000)) {
		t.Errorf("waived, and %s left", left(waived))
	}

	all := c.Apart()
	if code := all.Say(3, KindEvidence, contradiction(all, []int{0, 1, 2}, []int{0, 1, 3})); code != OK {
		t.Fatal(code)
	}
	if wait(all); all.State.Bonds.Len() != 0 {
		t.Errorf("two certified histories, and %s left", left(all))
	}
	if err := all.State.Check(); err != nil {
		t.Error(err)
	}
}

// Nothing else that members attest or do counts as evidence.
func TestWhatIsNoEvidence(t *testing.T) {
	c, _, _ := Lent(t, quick)
	good := func() Contradiction { return contradiction(c, []int{0}, []int{0}) }
	for name, spoil := range map[string]func(*Contradiction){
		"the same head":         func(d *Contradiction) { d.Told[1] = d.Told[0] },
		"two heights":           func(d *Contradiction) { d.Told[1] = resigned(c, d.Told[1], func(a *Approval) { a.Height++ }) },
		"two epochs":            func(d *Contradiction) { d.Told[1] = resigned(c, d.Told[1], func(a *Approval) { a.Epoch-- }) },
		"another cluster":       func(d *Contradiction) { d.Told[1] = resigned(c, d.Told[1], func(a *Approval) { a.Cluster[0]++ }) },
		"a signature changed":   func(d *Contradiction) { d.Told[0].Signatures[0].Sig[0]++ },
		"nobody signed":         func(d *Contradiction) { d.Told[0].Signatures = nil },
		"two different members": func(d *Contradiction) { *d = contradiction(c, []int{0}, []int{1}) },
	} {
		d := good()
		if spoil(&d); c.Apart().Say(1, KindEvidence, d) != BadParam {
			t.Errorf("%s: taken as evidence", name)
		}
	}
	old, _, _ := Lent(t, quick, UnderFirstRules)
	if code := old.Say(1, KindEvidence, contradiction(old, []int{0}, []int{0})); code != Malformed {
		t.Errorf("under the first rules: %s", code)
	}
}

func resigned(c *Cluster, cert Certificate, change func(*Approval)) Certificate {
	change(&cert.Approval)
	cert.Signatures = []MemberSig{SignApproval(c.Keys[0], cert.Approval)}
	return cert
}

// Depositors with more than half of the deposits can veto a decision in the first half of its delay, if the members
// gave them that right. They can always veto a decision about guardians.
func TestDepositorsVeto(t *testing.T) {
	base, lender, borrower := Lent(t, func(g *Genesis) { g.Params.SetSeconds, g.Params.LowerSeconds = 1000, 1000 }) // 100,000 USDT and 1 BTC
	passed := func(c *Cluster, p Proposal) (hash Hash) {
		t.Helper()
		for i := range c.State.Epoch().Q() {
			if code := c.Say(i, KindVote, Vote{Hash: p.Hash(), Yes: true, Proposal: &p}); code != OK {
				t.Fatal(code)
			}
		}
		return p.Hash()
	}
	fees := SetProposal("btc", "s1", "500")
	how := func(c *Cluster) string {
		c.Tick(1_020_000)
		return c.State.Decided[len(c.State.Decided)-1].How
	}

	no := base.Apart()
	hash := passed(no, fees)
	if code := no.Ask(lender, object(hash)); code != NotAllowed {
		t.Errorf("without the right: %s", code)
	}

	c := base.Apart()
	c.State.Params.DepositorVeto = true
	few := c.Apart()
	hash = passed(few, fees)
	few.Accepts(borrower, object(hash)) // 50,000 of 150,000
	if got := how(few); got != DecidedDone {
		t.Errorf("a third objects: %s", got)
	}
	hash = passed(c, fees)
	late := c.Apart()
	late.Tick(510_000)
	if code := late.Ask(lender, object(hash)); code != NotAllowed {
		t.Errorf("in the second half of the delay: %s", code)
	}
	c.Accepts(lender, object(hash))
	c.Accepts(lender, object(hash)) // once more does not count twice
	b := At(&c.State.Ballots, hash.String())
	if bps := c.State.ObjectedBps(b); len(b.Objections) != 1 || bps < 6_600 || bps > 6_700 {
		t.Errorf("%d of 10,000 object by %d words", bps, len(b.Objections))
	}
	left := c.Apart()
	left.Accepts(lender, left.Payout("Withdraw", "usdt.eth", "90000000000", PayeeETH, "100000000"))
	if got := how(left); got != DecidedDone {
		t.Errorf("objected and left: %s", got)
	}
	if got := how(c); got != DecidedVetoed || At(&c.State.Pools, "btc").Param.S1 == 500 {
		t.Errorf("two thirds object: %s", got)
	}

	always := base.Apart()
	p := Proposal{Kind: ProposeSet, Text: "x", Changes: []Change{{Name: "guardian_quorum", Value: "2"}, {Name: "guardians", Value: strings.Join(bondKeys[:3], ",")}}}
	always.Accepts(lender, object(passed(always, p)))
	if got := how(always); got != DecidedVetoed {
		t.Errorf("about guardians: %s", got)
	}
}

func object(h Hash) address.Command {
	return address.Command{Action: address.ActionObject, Proposal: h}
}

// An honest member approves one head for each height in an epoch. It loses nothing, however others use its approvals
// across refreshes, restarts and reorganizations.
func TestHonestMembersLoseNothing(t *testing.T) {
	c, _, _ := Lent(t, quick)
	s, e := c.State.View(), c.State.Epoch()
	for range 3 { // later epochs have the same members
		e.Number++
		s.Epochs = append(slices.Clip(s.Epochs), e)
	}
	r := rand.New(rand.NewPCG(1, 2))
	type place struct{ epoch, height uint64 }
	said := map[place]Certificate{}
	var all []Certificate
	for range 400 {
		a := c.Certified().Approval
		a.Epoch, a.Height = 1+r.Uint64N(4), 100+r.Uint64N(60)
		a.Head = Hash{byte(r.Uint32()), byte(a.Height)}
		at := place{a.Epoch, a.Height}
		if own, ok := said[at]; ok {
			a = own.Approval // what its promise says, again
		}
		cert := Certificate{Approval: a, Signatures: []MemberSig{SignApproval(c.Keys[0], a)}}
		said[at], all = cert, append(all, cert)
		// The others approve whatever suits them, and put its signature under it.
		lie := cert
		lie.Approval.Head[5]++
		for _, k := range c.Keys[1:] {
			lie.Signatures = append(slices.Clone(lie.Signatures), SignApproval(k, lie.Approval))
		}
		slices.SortFunc(lie.Signatures, func(a, b MemberSig) int { return slices.Compare(a.Member[:], b.Member[:]) })
		for _, other := range []Certificate{lie, all[r.IntN(len(all))]} {
			if code := NewExecution(s).Evidence(MemberID{}, Contradiction{[2]Certificate{cert, other}}); code == OK {
				t.Fatalf("charged with %+v and %+v", cert, other)
			}
		}
	}
	honest := SignApproval(c.Keys[0], Approval{}).Member
	for key := range s.Faults.All() {
		if strings.HasPrefix(key, honest.String()) {
			t.Errorf("charged with %s", key)
		}
	}
}

// The tests below show what docs/security.md concedes to more than f members. Here n = 4, f = 1 and m = 3.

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
