package ledger_test

import (
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// seats is a cluster whose committee changes: it knows the key of everybody who
// is, was or may become a member.
type seats struct {
	*Cluster
	known map[MemberID]ed25519.PrivateKey
}

// seated is a running cluster with short quarantines. Member i of others() has
// the name node-(i+1).
func seated(t testing.TB, change ...func(*Genesis)) *seats {
	t.Helper()
	c := Running(t, append([]func(*Genesis){func(g *Genesis) {
		g.Params.AdmitSeconds, g.Params.SeatSeconds, g.Params.RollbackSeconds = 60, 120, 300
	}}, change...)...)
	s := &seats{c, map[MemberID]ed25519.PrivateKey{}}
	for i := range 12 {
		s.known[IDOf(MemberKey(i))] = MemberKey(i)
	}
	s.proveTests()
	return s
}

// newcomer is a member line of nobody's yet.
func newcomer(i int) Member {
	return Member{ID: IDOf(MemberKey(i)), Name: fmt.Sprint("node-", i+1), Operator: fmt.Sprint("operator-", i+1), Addr: fmt.Sprint("/ip4/127.0.0.1/tcp/", 4100+i)}
}

func (c *seats) by(m MemberID, kind Kind, body any) Code {
	c.T.Helper()
	c.Seq++
	return c.Run(Command{Attestation: NewAttestation(c.known[m], c.State.Cluster, c.Seq, kind, body)})
}

// members of the epoch in force, but those left out.
func (c *seats) members(without ...MemberID) []MemberID {
	return slices.DeleteFunc(committee.MemberIDs(c.State.Epoch()), func(m MemberID) bool { return slices.Contains(without, m) })
}

// each has every one of ms say it.
func (c *seats) each(ms []MemberID, kind Kind, body any) {
	c.T.Helper()
	for _, m := range ms {
		if code := c.by(m, kind, body); code != OK {
			c.T.Fatalf("%s, kind %d, %+v: %s", c.name(m), kind, body, code)
		}
	}
}

func (c *seats) name(m MemberID) string {
	for _, o := range c.State.Seating() {
		if o.Member.ID == m {
			return o.Member.Name
		}
	}
	return m.String()[:8]
}

// wait moves time on, everybody's clock with it but of those left out.
func (c *seats) wait(ms uint64, without ...MemberID) {
	c.T.Helper()
	for end := c.State.Millis + ms; c.State.Millis < end; {
		at := Clock{Millis: c.State.Millis + min(5_000, end-c.State.Millis)}
		all := c.members(without...)
		for _, o := range c.State.Seating() {
			if o.State == SeatAdmitted || o.State == SeatResharing {
				all = append(all, o.Member.ID)
			}
		}
		for _, m := range all {
			if !slices.Contains(without, m) && CommitteeOf(c.State).MayAttest(m, KindClock) {
				if code := c.by(m, KindClock, at); code != OK {
					c.T.Fatalf("clock of %s: %s", c.name(m), code)
				}
			}
		}
	}
}

func (c *seats) row(n, f, m, q int) Row { return Row{N: n, F: f, M: m, FactQuorum: q} }

func seatProposal(k ProposalKind, s Seats) Proposal {
	return Proposal{Kind: k, Text: "why not", Seats: &s}
}

// vote has as many of the given members vote yes as the row asks for.
func (c *seats) vote(p Proposal, by []MemberID) Code {
	c.T.Helper()
	code := OK
	for i, m := range by[:c.State.Epoch().Q()] {
		v := Vote{Hash: p.Hash(), Yes: true}
		if i == 0 {
			v.Proposal = &p
		}
		if code = c.by(m, KindVote, v); code != OK {
			return code
		}
	}
	return code
}

func (c *seats) decide(p Proposal, by []MemberID) {
	c.T.Helper()
	if code := c.vote(p, by); code != OK {
		c.T.Fatalf("%d %+v: %s: %s", p.Kind, *p.Seats, code, c.State.WhyNot(p))
	}
}

// ready has the members of the next epoch be ready for a key.
func (c *seats) ready(key string, ms []MemberID) {
	c.T.Helper()
	r := c.ShareReady(key)
	c.each(ms, KindShareReady, r)
}

// reshare brings the next epoch to its opening.
func (c *seats) reshare() {
	c.T.Helper()
	if c.State.Next == nil {
		c.T.Fatal("nothing is prepared")
	}
	next := committee.MemberIDs(c.State.Next.Epoch)
	for _, k := range c.State.Next.Keys {
		c.ready(k.Key, next)
	}
	for _, k := range c.State.Next.Keys {
		for _, id := range k.Tests {
			c.each(next, KindTestSig, TestSig{Batch: id, Signature: c.Sign(k.Key, At(&c.State.Batches, id).Digest)})
		}
	}
	if c.State.Opening == nil {
		c.T.Fatal("not opened")
	}
}

// inForce puts the opened epoch in force, certified by the given members.
func (c *seats) inForce(by []MemberID) {
	c.T.Helper()
	var keys []ed25519.PrivateKey
	for _, m := range by[:c.State.Epoch().Q()] {
		keys = append(keys, c.known[m])
	}
	want := c.State.Opening.Epoch.Number
	if code := c.by(by[0], KindFlip, c.FlipCertificate(keys...)); code != OK || c.State.Epoch().Number != want {
		c.T.Fatalf("flip: %s, epoch %d, want %d", code, c.State.Epoch().Number, want)
	}
}

// proveTests makes the test signatures after a flip.
func (c *seats) proveTests() {
	c.T.Helper()
	for _, id := range slices.Clone(At(&c.State.Infos, c.State.Epoch().Number).Tests) {
		b := At(&c.State.Batches, id)
		if code := c.by(c.members()[0], KindTestSig, TestSig{Batch: id, Signature: c.Sign(b.Key, b.Digest)}); code != OK {
			c.T.Fatalf("test %d: %s", id, code)
		}
	}
}

func (c *seats) states() map[string]SeatState {
	out := map[string]SeatState{}
	for _, o := range c.State.Seating() {
		out[o.Member.Name] = o.State
	}
	return out
}

// join brings newcomer i in by votes of the given members, to the flip.
func (c *seats) join(i int, r Row, by []MemberID) {
	c.T.Helper()
	m := newcomer(i)
	c.decide(seatProposal(ProposeAdmit, Seats{In: &m, Row: r}), by)
	c.wait(c.State.Params.AdmitSeconds*1000 + 6_000)
	c.reshare()
	c.inForce(by)
	c.proveTests()
}

// The whole way of a fifth node: admitted, in the first quarantine, resharing,
// opened, in force, in the second quarantine, full. Keys and addresses stay, and
// payments go on under the old epoch until it is opened. Seen failing with
// planChange asking for no quarantine ("prepared in its first quarantine"), with
// possibleChange not comparing n ("n = 6: OK"), and with the public key not
// compared in shareReady ("another key: OK").
func TestJoin(t *testing.T) {
	c := seated(t)
	before := c.members()
	keys := [2][]byte{At(&c.State.Keys, KeyECDSA1).Pub, At(&c.State.Keys, KeyEd255191).Pub}
	vault, _ := c.State.Vault(Bitcoin, "minter")
	m := newcomer(7)
	for _, r := range []Row{c.row(6, 1, 3, 3), c.row(5, 2, 2, 3), c.row(5, 1, 5, 3), c.row(5, 1, 3, 5), c.row(5, 5, 4, 4), c.row(4, 1, 3, 3)} {
		p := seatProposal(ProposeAdmit, Seats{In: &m, Row: r})
		if code := c.vote(p, before); code != BadParam || c.State.WhyNot(p) == "" {
			t.Errorf("%+v: %s %q", r, code, c.State.WhyNot(p))
		}
	}
	p := seatProposal(ProposeAdmit, Seats{In: &m, Row: c.row(5, 1, 3, 4)})
	if code := c.by(before[0], KindVote, Vote{Hash: p.Hash(), Yes: true, Proposal: &p}); code != OK || c.states()["node-8"] != SeatCandidate {
		t.Fatalf("first vote: %s, %v", code, c.states())
	}
	if code := c.by(m.ID, KindClock, Clock{Millis: c.State.Millis}); code != NotAllowed {
		t.Errorf("a candidate's clock: %s", code)
	}
	c.decide(p, before)
	if c.states()["node-8"] != SeatAdmitted || len(c.State.Followers()) != 1 {
		t.Fatalf("%v, followers %v", c.states(), c.State.Followers())
	}
	for kind, body := range map[Kind]any{
		KindPrice: []PriceReport{{Asset: "btc", Round: c.State.Time() / 15, Price: Num("1"), Observed: c.State.Millis}}, KindPause: Pause{Seconds: 60},
		KindVote: Vote{Hash: p.Hash(), Yes: true, Proposal: &p}, KindGaveUp: GaveUp{}, KindLeave: Leave{},
		KindHeight: []HeightReport{{Chain: Bitcoin, Height: 9}}, KindFlip: Certificate{}, KindWiped: Wiped{},
	} {
		if code := c.by(m.ID, kind, body); code != NotAllowed {
			t.Errorf("an admitted node's word of kind %d: %s", kind, code)
		}
	}
	c.wait(40_000)
	if c.State.Next != nil {
		t.Fatal("prepared in its first quarantine")
	}
	c.wait(25_000, m.ID)
	if c.State.Next != nil || !slices.Equal(c.State.WaitsFor(c.State.Changes[0]), []MemberID{m.ID}) {
		t.Fatalf("prepared without the newcomer's clock; waits for %v", c.State.WaitsFor(c.State.Changes[0]))
	}
	c.wait(10_000)
	if c.State.Next == nil || c.State.Next.Epoch.Number != 2 || c.states()["node-8"] != SeatResharing {
		t.Fatalf("next %+v, %v", c.State.Next, c.states())
	}
	b := At(&c.State.Batches, c.NextKey(KeyECDSA1).Batch).Newest()
	if len(b.Roster) != 5 || len(b.Dealers) != 3 || slices.Contains(b.Dealers, m.ID) || b.M != 3 || b.Deadline-b.Millis != 600_000 {
		t.Errorf("resharing %+v", b)
	}
	other := c.ShareReady(KeyECDSA1)
	other.Pub = ETHWallet(3).Key.PubKey().SerializeCompressed()
	if code := c.by(before[0], KindShareReady, other); code != Malformed {
		t.Errorf("another key: %s", code)
	}
	account := c.Open(ETHWallet(1))
	c.Deposit(account, "btc", PurposeSupply, "100000000")
	c.Deposit(account, "btc", PurposeSupply, "100000001")
	c.Refresh()
	if code := c.Ask(ETHWallet(1), c.Payout(address.ActionWithdraw, "btc", "10000000", PayeeBTC(1), "100000")); code != OK {
		t.Fatalf("withdraw: %s", code)
	}
	c.wait(5_000)
	if a := c.Payment().Newest(); a.Epoch != 1 || len(a.Roster) != 4 {
		t.Fatalf("planned under epoch %d with %d members while resharing goes on", a.Epoch, len(a.Roster))
	}
	c.reshare()
	o := *c.State.Opening
	if code := c.Ask(ETHWallet(1), c.Payout(address.ActionWithdraw, "btc", "20000000", PayeeBTC(2), "100000")); code != OK {
		t.Fatalf("withdraw between opening and flip: %s", code)
	}
	c.wait(700_000)
	if got := c.Payments(); len(got) != 1 || got[0].Newest().K != 0 || c.State.Opening == nil || c.State.Opening.Head != o.Head {
		t.Fatalf("%d payments, attempt %d between opening and flip", len(got), got[0].Newest().K)
	}
	c.Refresh()
	c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}})
	c.inForce(before)
	if c.State.Epoch().N() != 5 || c.State.Epoch().Row() != c.row(5, 1, 3, 4) || !c.State.Quarantined(m.ID) || c.State.Quarantined(before[0]) || c.State.Next != nil {
		t.Fatalf("epoch %+v, quarantined %v", c.State.Epoch(), c.State.Quarantined(m.ID))
	}
	if !slices.Equal(keys[0], At(&c.State.Keys, KeyECDSA1).Pub) || !slices.Equal(keys[1], At(&c.State.Keys, KeyEd255191).Pub) {
		t.Error("a key changed")
	}
	if v, _ := c.State.Vault(Bitcoin, "minter"); v.Address != vault.Address {
		t.Errorf("the vault moved from %s to %s", vault.Address, v.Address)
	}
	body := c.Payments()[0].Newest().Bitcoin
	c.wait(5_000)
	for i, b := range c.Payments() {
		a := b.Newest()
		if a.Epoch != 2 || len(a.Roster) != 5 || !slices.Equal(a.Fresh, []MemberID{m.ID}) {
			t.Errorf("payment %d: attempt %d under epoch %d, roster %d, in quarantine %v", i, a.K, a.Epoch, len(a.Roster), a.Fresh)
		}
		if i == 0 && (a.Kind != AttemptRetry || string(Marshal(a.Bitcoin)) != string(Marshal(body))) {
			t.Errorf("the open payment became %+v, was %+v", a.Bitcoin, body)
		}
	}
	if len(c.Payments()) != 2 {
		t.Fatalf("%d payments after the flip", len(c.Payments()))
	}
	if PayoutsOf(c.State).CapDivisor() != 4 {
		t.Error("outflow caps are whole in quarantine")
	}
	c.proveTests()
	if info := At(&c.State.Infos, 2); info.Proven != c.State.Height || len(info.Tests) != 0 {
		t.Errorf("proven at %d, height %d", info.Proven, c.State.Height)
	}
	c.wait(130_000)
	if c.State.QuarantineUntil() != 0 || PayoutsOf(c.State).CapDivisor() != 1 || len(c.State.Changes) != 0 {
		t.Errorf("quarantine until %d, now %d", c.State.QuarantineUntil(), c.State.Millis)
	}
}

// Plants every way in which a vote about members must not count: the target's
// own against its eviction, those in quarantine for anything but an eviction, and
// a second newcomer. Seen failing with mayDecide counting everybody ("decided by
// 4 of which one is in quarantine") and the target ("decided with the target's
// vote").
func TestWhoDecides(t *testing.T) {
	c := seated(t)
	c.join(7, c.row(5, 1, 3, 4), c.members())
	fresh := newcomer(7).ID
	old := c.members(fresh)
	another := newcomer(8)
	for kind, out := range map[ProposalKind]MemberID{ProposeAdmit: {}, ProposeReplace: old[0]} {
		r := c.row(6, 1, 3, 4)
		if kind == ProposeReplace {
			r.N = 5
		}
		if p := seatProposal(kind, Seats{In: &another, Out: out, Row: r}); c.vote(p, old) != NotAllowed || !strings.Contains(c.State.WhyNot(p), "quarantine") {
			t.Errorf("kind %d in another's quarantine: %s", kind, c.State.WhyNot(p))
		}
	}
	urgent := seatProposal(ProposeReplace, Seats{In: &another, Out: old[0], Row: c.row(5, 1, 3, 4), Urgent: true})
	if why := c.State.WhyNot(urgent); why != "" {
		t.Errorf("an urgent replacement: %s", why)
	}
	refresh := seatProposal(ProposeRefresh, Seats{Row: c.row(5, 1, 3, 4)})
	c.decide3(refresh, old[0], old[1], old[2], fresh)
	if len(c.State.Changes) != 0 {
		t.Fatal("decided by 4 of which one is in quarantine")
	}
	evict := seatProposal(ProposeEvict, Seats{Out: old[3], Row: c.row(4, 1, 3, 3)})
	c.decide3(evict, old[3], old[0], old[1])
	if code := c.by(old[2], KindVote, Vote{Hash: evict.Hash(), Yes: true}); code != OK || len(c.State.Changes) != 0 {
		t.Fatalf("decided with the target's vote: %s", code)
	}
	if code := c.by(fresh, KindVote, Vote{Hash: evict.Hash(), Yes: true}); code != OK || len(c.State.Changes) != 1 {
		t.Fatalf("not decided with one in quarantine: %s", code)
	}
	if c.states()[c.name(old[3])] != SeatLeaving {
		t.Errorf("%v", c.states())
	}
	c.wait(125_000) // the quarantine is over: what it held back counts
	if !slices.ContainsFunc(c.State.Decided, func(d Decided) bool { return d.Proposal.Hash() == refresh.Hash() && d.How == DecidedDone }) {
		t.Error("a refresh with four votes of members is not decided")
	}
}

// decide3 has the given members vote yes, the first bringing the proposal.
func (c *seats) decide3(p Proposal, by ...MemberID) {
	c.T.Helper()
	for i, m := range by {
		v := Vote{Hash: p.Hash(), Yes: true}
		if i == 0 {
			v.Proposal = &p
		}
		if code := c.by(m, KindVote, v); code != OK {
			c.T.Fatalf("vote of %s: %s: %s", c.name(m), code, c.State.WhyNot(p))
		}
	}
}

// A dead member is replaced without it: urgent, so the newcomer does not wait. The
// dead one is no dealer, and its going needs no word of its own. Then one is
// evicted, and one leaves by its own word, down to three.
func TestReplaceEvictLeave(t *testing.T) {
	c := seated(t)
	dead, in := c.members()[1], newcomer(7)
	live := c.members(dead)
	c.wait(20_000, dead)
	p := seatProposal(ProposeReplace, Seats{In: &in, Out: dead, Row: c.State.Epoch().Row(), Urgent: true})
	c.decide(p, live)
	c.wait(6_000, dead)
	if c.State.Next == nil {
		t.Fatalf("not begun; waits for %v", c.State.WaitsFor(c.State.Changes[0]))
	}
	if d := At(&c.State.Batches, c.NextKey(KeyECDSA1).Batch).Newest().Dealers; !slices.Equal(d, live) {
		t.Errorf("dealers %v, want those alive %v", d, live)
	}
	c.reshare()
	c.inForce(live)
	c.proveTests()
	if c.State.Epoch().Has(dead) || !c.State.Epoch().Has(in.ID) || c.states()["node-2"] == SeatActive && dead == newcomer(1).ID {
		t.Fatalf("%v", c.states())
	}
	c.wait(125_000)

	target := c.members(in.ID)[0]
	others := c.members(target)
	c.decide(seatProposal(ProposeEvict, Seats{Out: target, Row: c.row(3, 0, 2, 2)}), others)
	c.wait(6_000)
	if d := At(&c.State.Batches, c.NextKey(KeyECDSA1).Batch).Newest().Dealers; slices.Contains(d, target) || len(d) != 3 {
		t.Errorf("the evicted deals: %v", d)
	}
	c.reshare()
	c.inForce(others)
	c.proveTests()
	if c.State.Epoch().N() != 3 || !At(&c.State.Infos, 3).Evicted || slices.ContainsFunc(c.State.Followers(), func(m Member) bool { return m.ID == target }) {
		t.Fatalf("epoch %+v, followers %v", c.State.Epoch(), c.State.Followers())
	}
	if code := c.by(target, KindClock, Clock{Millis: c.State.Millis}); code != NotAllowed {
		t.Errorf("the evicted one's clock: %s", code)
	}
	// With three nobody may leave; with four again one may, with this row only.
	m := c.members()[0]
	if code := c.by(m, KindLeave, Leave{Row: c.State.LeaveRow(m)}); code != BadParam {
		t.Errorf("leave of three: %s", code)
	}
	c.join(9, c.row(4, 0, 2, 3), c.members())
	c.wait(125_000)
	for code, r := range map[Code]Row{BadParam: c.row(3, 0, 3, 2), OK: c.State.LeaveRow(m)} {
		if got := c.by(m, KindLeave, Leave{Row: r}); got != code {
			t.Errorf("leave with %+v: %s, want %s", r, got, code)
		}
	}
	rest := c.members(m)
	c.wait(6_000)
	c.reshare()
	c.inForce(c.members())
	c.proveTests()
	if c.State.Epoch().Has(m) || c.State.Epoch().N() != len(rest) || !slices.ContainsFunc(c.State.Followers(), func(f Member) bool { return f.ID == m }) {
		t.Fatalf("epoch %+v, followers %v", c.State.Epoch(), c.State.Followers())
	}
}

// A resharing that one of the next epoch has lost, be it after all others are done, is
// tried again at once; nobody who has its share ends it alone. Seen failing without
// lost ("the others wait") and with it blind to who is ready ("one that has its share").
func TestReshareLostByOne(t *testing.T) {
	c := seated(t, func(g *Genesis) { g.Params.AdmitSeconds = 5 })
	voters, m := c.members(), newcomer(7)
	c.decide(seatProposal(ProposeAdmit, Seats{In: &m, Row: c.row(5, 1, 3, 4)}), voters)
	c.wait(10_000)
	gives := func(key string, by MemberID) NextKey {
		c.ready(key, voters)
		k := c.NextKey(key)
		c.each([]MemberID{by}, KindGaveUp, GaveUp{Batch: k.Batch, Attempt: k.Try})
		return c.NextKey(key)
	}
	if got := gives(KeyECDSA1, voters[0]); got.Try != 1 || len(got.Ready) != 4 {
		t.Errorf("one that has its share ends a try: %+v", got)
	}
	if got := gives(KeyEd255191, m.ID); got.Try != 2 || len(got.Ready) != 0 {
		t.Errorf("the others wait for one that has lost its share: %+v", got)
	}
}

// A word that a try is lost counts also where it comes while ledger time catches up and
// nothing is planned, as after a loss of power: nobody says it twice. Seen failing with
// the deadline alone asked later ("try 1").
func TestReshareLostWhileCatchingUp(t *testing.T) {
	c := seated(t, func(g *Genesis) { g.Params.AdmitSeconds = 5 })
	voters, m := c.members(), newcomer(7)
	c.decide(seatProposal(ProposeAdmit, Seats{In: &m, Row: c.row(5, 1, 3, 4)}), voters)
	c.wait(10_000)
	c.ready(KeyECDSA1, voters)
	k, began := c.NextKey(KeyECDSA1), c.State.Millis
	clocks := func(after uint64) { c.each(voters, KindClock, Clock{Millis: began + after}) }
	clocks(60_000)
	if !c.State.Catching {
		t.Fatal("ledger time does not catch up")
	}
	c.each([]MemberID{m.ID}, KindGaveUp, GaveUp{Batch: k.Batch, Attempt: k.Try})
	if got := c.NextKey(KeyECDSA1).Try; got != 1 {
		t.Fatalf("try %d is planned at a time that is none", got)
	}
	for after := uint64(60_010); c.State.Catching; after += 10 {
		if after > 70_000 {
			t.Fatal("ledger time never catches up")
		}
		clocks(after)
	}
	clocks(71_000)
	if got := c.NextKey(KeyECDSA1); got.Try != 2 {
		t.Errorf("try %d, with its deadline in %d ms", got.Try, At(&c.State.Batches, got.Batch).Newest().Deadline-c.State.Millis)
	}
}

// What is not brought to an end drops its epoch and uses up its number: by
// deadline, by three failed tries, by vote. The newcomer stays admitted and needs
// another vote; the old epoch signs on. Seen failing with the number given again
// ("epoch 2 twice") and with the newcomer planned again by itself.
func TestDroppedEpochs(t *testing.T) {
	c := seated(t, func(g *Genesis) { g.Params.AdmitSeconds, g.Params.ReshareSeconds = 5, 120 })
	voters, m := c.members(), newcomer(7)
	admit := seatProposal(ProposeAdmit, Seats{In: &m, Row: c.row(5, 1, 3, 4)})
	numbers := map[uint64]bool{}
	begin := func(text string) {
		t.Helper()
		p := admit
		p.Text = text
		c.decide(p, voters)
		c.wait(10_000)
		if c.State.Next == nil || numbers[c.State.Next.Epoch.Number] {
			t.Fatalf("%s: next %+v, epoch twice: %v", text, c.State.Next, c.State.Next != nil)
		}
		numbers[c.State.Next.Epoch.Number] = true
	}
	dropped := func(how string) {
		t.Helper()
		d := c.State.Dropped[len(c.State.Dropped)-1]
		if c.State.Next != nil || d.How != how || c.State.Epoch().Number != 1 || c.states()["node-8"] != SeatAdmitted || c.State.Changes[0].Failed == 0 {
			t.Fatalf("%s: dropped %+v, %v", how, d, c.states())
		}
		c.wait(30_000)
		if c.State.Next != nil {
			t.Fatalf("%s: planned again by itself", how)
		}
	}
	begin("deadline")
	c.ready(KeyECDSA1, c.members())
	c.wait(150_000)
	dropped(DroppedByDeadline)
	if d := c.State.Dropped[0]; !slices.Contains(d.Missing, m.ID) || len(d.Missing) != 5 {
		t.Errorf("missing %v", d.Missing)
	}
	begin("tries")
	for try := range uint64(3) {
		k := c.NextKey(KeyEd255191)
		if k.Try != try+1 {
			t.Fatalf("try %d, want %d", k.Try, try+1)
		}
		g := GaveUp{Batch: k.Batch, Attempt: k.Try, Blamed: []MemberID{m.ID}}
		c.each(c.members()[:2], KindGaveUp, g)
	}
	dropped(DroppedByTries)
	if d := c.State.Dropped[1]; !slices.Equal(d.Blamed, []MemberID{m.ID}) {
		t.Errorf("blamed %v", d.Blamed)
	}
	begin("vote")
	if c.vote(seatProposal(ProposeAbort, Seats{Epoch: 9}), voters) != BadParam {
		t.Error("abort of an epoch that is none")
	}
	n := c.State.Next.Epoch.Number
	abort := seatProposal(ProposeAbort, Seats{Epoch: n})
	c.decide(abort, voters)
	dropped(DroppedByVote)
	if code := c.vote(seatProposal(ProposeAbort, Seats{Epoch: n}), voters); code != BadParam {
		t.Errorf("abort twice: %s", code)
	}
	begin("opened")
	c.reshare()
	if code := c.vote(seatProposal(ProposeAbort, Seats{Epoch: c.State.Opening.Epoch.Number}), voters); code != NotAllowed {
		t.Errorf("abort of what is opened: %s", code)
	}
	c.inForce(voters)
	if c.State.Epoch().Number != 5 || c.State.LastEpoch != 5 || len(numbers) != 4 {
		t.Errorf("epoch %d after numbers %v", c.State.Epoch().Number, numbers)
	}
	// Who was admitted can be sent away again; it costs no epoch.
	c.wait(125_000)
	o := newcomer(8)
	c.decide(seatProposal(ProposeAdmit, Seats{In: &o, Row: c.row(6, 1, 3, 4)}), c.members())
	c.decide(seatProposal(ProposeEvict, Seats{Out: o.ID, Row: c.State.Epoch().Row()}), c.members())
	if len(c.State.Changes) != 0 || c.State.LastEpoch != 5 {
		t.Errorf("changes %v, last epoch %d", c.State.Changes, c.State.LastEpoch)
	}
}

// A rollback goes back to the members and KeyShares before, under a number of its
// own; not after its time, twice, or after an eviction; and nothing that it may
// need is wiped before. Seen failing with the generation taken from the new number
// ("signs with epoch 3") and with WhyKeep forgetting the time ("may be wiped").
func TestRollback(t *testing.T) {
	c := seated(t)
	if why := c.State.WhyNot(seatProposal(ProposeRollback, Seats{Epoch: 0, Row: c.State.Epoch().Row()})); why == "" {
		t.Error("rollback to before there were keys")
	}
	before := c.members()
	g1 := At(&c.State.Infos, 1).Keys
	c.join(7, c.row(5, 1, 3, 4), before)
	for _, g := range g1 {
		if c.State.WhyKeep(g) == "" {
			t.Fatalf("%s may be wiped while there is a way back", g)
		}
	}
	back := seatProposal(ProposeRollback, Seats{Epoch: 1, Row: c.row(4, 1, 3, 3)})
	for name, s := range map[string]Seats{"row": {Epoch: 1, Row: c.row(5, 1, 3, 4)}, "epoch": {Epoch: 2, Row: c.row(4, 1, 3, 3)}} {
		if code := c.vote(seatProposal(ProposeRollback, s), before); code != BadParam {
			t.Errorf("another %s: %s", name, code)
		}
	}
	g2 := At(&c.State.Infos, 2).Keys
	c.decide(back, before)
	if c.State.Opening == nil || c.State.Opening.Epoch.Number != 3 {
		t.Fatalf("opening %+v", c.State.Opening)
	}
	for _, g := range append(g1, g2...) {
		if c.State.WhyKeep(g) == "" {
			t.Errorf("%s may be wiped while a rollback is opened", g)
		}
	}
	c.inForce(c.members())
	if e := c.State.Epoch(); e.Number != 3 || e.N() != 4 || At(&c.State.Keys, KeyECDSA1).Epoch != 1 {
		t.Fatalf("epoch %d of %d signs with epoch %d", e.Number, e.N(), At(&c.State.Keys, KeyECDSA1).Epoch)
	}
	if code := c.vote(seatProposal(ProposeRollback, Seats{Epoch: 2, Row: c.row(5, 1, 3, 4)}), before); code != BadParam {
		t.Errorf("a rollback of a rollback: %s", code)
	}
	c.proveTests()
	c.wait(310_000)
	for _, g := range g2 {
		if why := c.State.WhyKeep(g); why != "" {
			t.Errorf("%s is kept: %s", g, why)
		}
	}
	for _, g := range g1 {
		if why := c.State.WhyKeep(g); !strings.Contains(why, "signs with it") {
			t.Errorf("%s: %q", g, why)
		}
	}
	// And from there the next epoch is dealt from the older generation.
	c.join(8, c.row(5, 1, 3, 4), before)
	if c.State.Epoch().Number != 4 || At(&c.State.Keys, KeyECDSA1).Epoch != 4 {
		t.Errorf("epoch %d signs with epoch %d", c.State.Epoch().Number, At(&c.State.Keys, KeyECDSA1).Epoch)
	}
	c.wait(301_000)
	if code := c.vote(seatProposal(ProposeRollback, Seats{Epoch: 3, Row: c.row(4, 1, 3, 3)}), before); code != NotAllowed {
		t.Errorf("too late: %s", code)
	}
	target := c.members()[0]
	c.decide(seatProposal(ProposeEvict, Seats{Out: target, Row: c.row(4, 1, 3, 3)}), c.members(target))
	c.wait(6_000)
	c.reshare()
	c.inForce(c.members(target))
	if code := c.vote(seatProposal(ProposeRollback, Seats{Epoch: 4, Row: c.row(5, 1, 3, 4)}), c.members()); code != NotAllowed {
		t.Errorf("after an eviction: %s", code)
	}
}

// A rollback that was decided in time is in force whenever its members get to
// certify it: no KeyShare that it needs is let go meanwhile. One that passes while
// another epoch is opened, or gets its last vote too late, is refused: what it would
// go back to may be wiped. Seen failing with WhyKeep blind to the epoch being
// prepared ("may be wiped while the rollback waits"), with carryOutSeats not judging
// again ("a rollback to before the epoch before"), and with mayRollBack blind to the
// window ("came too late").
func TestRollbackOutlivesItsWindow(t *testing.T) {
	c := seated(t)
	before, r4 := c.members(), c.row(4, 1, 3, 3)
	g1 := At(&c.State.Infos, 1).Keys
	c.join(7, c.row(5, 1, 3, 4), before)
	c.wait(290_000)
	c.decide(seatProposal(ProposeRollback, Seats{Epoch: 1, Row: r4}), before)
	for range 4 {
		c.wait(100_000)
		for _, g := range g1 {
			if c.State.WhyKeep(g) == "" || c.by(before[0], KindWiped, Wiped{Generation: g}) != NotAllowed {
				t.Fatalf("%s may be wiped while the rollback waits for its certificate", g)
			}
		}
	}
	c.inForce(c.members())
	c.proveTests()
	if e := c.State.Epoch(); e.Number != 3 || e.Row() != r4 || At(&c.State.Keys, KeyECDSA1).Epoch != 1 {
		t.Fatalf("epoch %d, %+v, signs with epoch %d", e.Number, e.Row(), At(&c.State.Keys, KeyECDSA1).Epoch)
	}

	refresh := func() {
		t.Helper()
		p := seatProposal(ProposeRefresh, Seats{Row: r4})
		p.Text = fmt.Sprint("after epoch ", c.State.Epoch().Number)
		c.decide(p, c.members())
		c.wait(6_000)
		c.reshare()
	}
	last := func() Decided { return c.State.Decided[len(c.State.Decided)-1] }
	refresh()
	c.inForce(c.members())
	c.proveTests()
	refresh()
	back := seatProposal(ProposeRollback, Seats{Epoch: 3, Row: r4})
	c.decide(back, c.members())
	c.wait(20_000)
	if b, waits := c.State.Ballots.Get(back.Hash().String()); !waits || b.Passed == 0 || c.State.Opening.Epoch.Number != 5 {
		t.Fatalf("rollback while epoch 5 is opened: %+v", b)
	}
	c.inForce(c.members())
	c.wait(5_000)
	if d := last(); d.Proposal.Hash() != back.Hash() || d.How != DecidedRefused || d.Code != BadParam || c.State.Epoch().Number != 5 || c.State.Opening != nil {
		t.Fatalf("a rollback to before the epoch before: %s %s, epoch %d, opening %v", d.How, d.Code, c.State.Epoch().Number, c.State.Opening)
	}
	c.proveTests()

	late := seatProposal(ProposeRollback, Seats{Epoch: 4, Row: r4})
	c.decide3(late, c.members()[0], c.members()[1])
	c.wait(300_000)
	if code := c.by(c.members()[2], KindVote, Vote{Hash: late.Hash(), Yes: true}); code != OK || last().How != DecidedRefused || last().Code != NotAllowed {
		t.Fatalf("the last vote came too late: %s, %+v", code, last())
	}
	g4 := At(&c.State.Infos, 4).Keys[0]
	if why := c.State.WhyKeep(g4); why != "" {
		t.Fatalf("%s is kept: %s", g4, why)
	}
}

// Who leaves gets the log until it has wiped every KeyShare it held, however many
// epochs come into force meanwhile: without the log it never learns that it may.
// Who was evicted gets none, and a later epoch does not forget that. Seen failing
// with only those of the epoch before followed ("cut off with its key shares") and
// with Evicted asking the newest flip alone ("forgotten").
func TestWhoLeftFollowsUntilItHasWiped(t *testing.T) {
	c := seated(t)
	c.join(7, c.row(5, 1, 3, 4), c.members())
	c.wait(125_000)
	gone := c.members()[1]
	follows := func(m MemberID) bool {
		return slices.ContainsFunc(c.State.Followers(), func(f Member) bool { return f.ID == m })
	}
	if code := c.by(gone, KindLeave, Leave{Row: c.State.LeaveRow(gone)}); code != OK {
		t.Fatalf("leave: %s", code)
	}
	flip := func() {
		t.Helper()
		c.wait(6_000)
		c.reshare()
		c.inForce(c.members(gone))
		c.proveTests()
	}
	flip()
	c.decide(seatProposal(ProposeRefresh, Seats{Row: c.State.Epoch().Row()}), c.members())
	flip()
	if !follows(gone) || c.State.Evicted(gone) {
		t.Fatalf("cut off with its key shares: followers %v", c.State.Followers())
	}
	c.wait(301_000)
	held := append(slices.Clone(At(&c.State.Infos, 1).Keys), At(&c.State.Infos, 2).Keys...)
	for _, g := range held {
		if !follows(gone) {
			t.Fatalf("cut off before it wiped %s", g)
		}
		if code := c.by(gone, KindWiped, Wiped{Generation: g}); code != OK {
			t.Fatalf("wiped %s: %s", g, code)
		}
	}
	if follows(gone) {
		t.Error("followed with nothing left to wipe")
	}

	target := c.members()[0]
	c.decide(seatProposal(ProposeEvict, Seats{Out: target, Row: c.row(3, 0, 2, 2)}), c.members(target))
	c.wait(6_000)
	c.reshare()
	c.inForce(c.members(target))
	c.proveTests()
	for range 2 {
		if follows(target) || !c.State.Evicted(target) || c.State.Evicted(gone) || c.State.Evicted(c.members()[0]) {
			t.Fatalf("epoch %d: an eviction is forgotten: followers %v", c.State.Epoch().Number, c.State.Followers())
		}
		c.decide(seatProposal(ProposeRefresh, Seats{Row: c.State.Epoch().Row()}), c.members())
		flip()
	}
}

// WhyKeep, line by line (spec: signing §11). Each condition is planted alone as
// the last one missing; each was seen failing ("may be wiped") with its line
// taken out of WhyKeep.
func TestWhyKeep(t *testing.T) {
	c := seated(t)
	before, m := c.members(), newcomer(7)
	g := At(&c.State.Infos, 1).Keys
	c.decide(seatProposal(ProposeAdmit, Seats{In: &m, Row: c.row(5, 1, 3, 4)}), before)
	c.wait(66_000)
	keeps := func(what string, g Generation, want string) {
		t.Helper()
		if why := c.State.WhyKeep(g); why == "" || !strings.Contains(why, want) {
			t.Errorf("%s: %s may be wiped: %q, want %q", what, g, why, want)
		}
	}
	keeps("unknown epoch", Generation{Key: KeyECDSA1, Epoch: 3, Try: 1}, "not known")
	keeps("being prepared", Generation{Key: KeyECDSA1, Epoch: 2, Try: 1}, "being prepared")
	keeps("a try to come", Generation{Key: KeyECDSA1, Epoch: 2, Try: 2}, "not planned yet")
	keeps("in force", g[0], "signs with it")
	k := c.NextKey(KeyECDSA1)
	c.each(before[:2], KindGaveUp, GaveUp{Batch: k.Batch, Attempt: 1})
	if why := c.State.WhyKeep(Generation{Key: KeyECDSA1, Epoch: 2, Try: 1}); why != "" {
		t.Errorf("a dropped try: %s", why)
	}
	account := c.Open(ETHWallet(1))
	c.Deposit(account, "btc", PurposeSupply, "100000000")
	c.Refresh()
	if code := c.Ask(ETHWallet(1), c.Payout(address.ActionWithdraw, "btc", "10000000", PayeeBTC(1), "100000")); code != OK {
		t.Fatalf("withdraw: %s", code)
	}
	c.wait(5_000)
	pay := c.Payment()
	c.reshare()
	keeps("opened", g[0], "signs with it")
	c.inForce(before)
	keeps("open attempt", g[0], "is still open and uses it")
	c.wait(330_000)
	if a := c.Payment().Newest(); a.Epoch != 2 {
		t.Fatalf("attempt of epoch %d", a.Epoch)
	}
	keeps("no tests yet", g[0], "has produced a test signature")
	if code := c.by(before[0], KindWiped, Wiped{Generation: g[0]}); code != NotAllowed {
		t.Errorf("wiped before its time: %s", code)
	}
	c.proveTests()
	for _, g := range g {
		if why := c.State.WhyKeep(g); why != "" {
			t.Errorf("%s is kept: %s", g, why)
		}
	}
	c.Pay(pay)
	c.each(before, KindWiped, Wiped{Generation: g[0]})
	if !c.State.HasWiped(before[3], g[0]) || c.by(m.ID, KindWiped, Wiped{Generation: g[0]}) != NotAllowed || c.by(before[0], KindWiped, Wiped{Generation: Generation{Key: KeyECDSA1, Epoch: 2, Try: 1}}) != NotAllowed {
		t.Error("wiped by who held it, and what was held")
	}
	// Without its test signatures a later epoch frees nothing.
	c.decide(seatProposal(ProposeRefresh, Seats{Row: c.State.Epoch().Row()}), before)
	c.wait(6_000)
	g2 := At(&c.State.Infos, 2).Keys[0]
	c.reshare()
	c.inForce(c.members())
	c.wait(310_000)
	keeps("tests missing", g2, "has produced a test signature")
	if b := At(&c.State.Infos, 3); len(b.Tests) == 0 || b.Proven != 0 {
		t.Errorf("%+v", b)
	}
	c.proveTests()
	if why := c.State.WhyKeep(g2); why != "" {
		t.Errorf("%s is kept: %s", g2, why)
	}
}

// A halt of outflows does not keep a traitor's seat: votes, resharing and tests
// go on, payments do not. What broke of our own stays off.
func TestEvictionDuringHalt(t *testing.T) {
	c := seated(t)
	c.State.OutflowsHalt = "foreign spend"
	target := c.members()[0]
	c.decide(seatProposal(ProposeEvict, Seats{Out: target, Row: c.row(3, 0, 2, 2)}), c.members(target))
	c.wait(6_000)
	if c.State.Next == nil {
		t.Fatal("not begun while outflows are halted")
	}
	k := c.NextKey(KeyECDSA1)
	c.wait(610_000)
	if c.NextKey(KeyECDSA1).Try != k.Try+1 {
		t.Error("no second try while outflows are halted")
	}
	c.reshare()
	c.inForce(c.members(target))
	if c.State.Epoch().Has(target) || c.State.OutflowsHalt == "" {
		t.Errorf("epoch %+v, halt %q", c.State.Epoch(), c.State.OutflowsHalt)
	}
}

// A tally that a smaller committee would complete is raised anew: nobody would
// say twice what the ledger has heard. Seen failing with tallies kept over the
// flip ("heard, and not counted").
func TestFlipDropsTallies(t *testing.T) {
	c := seated(t)
	c.join(7, c.row(5, 1, 3, 4), c.members())
	c.wait(125_000)
	account := c.Open(ETHWallet(1))
	f := c.InflowTo(account, "btc", PurposeSupply, "100000000")
	target := c.members()[4]
	rest := c.members(target)
	c.each(rest[:3], KindInflow, f)
	c.decide(seatProposal(ProposeEvict, Seats{Out: target, Row: c.row(4, 1, 3, 3)}), rest)
	c.wait(6_000)
	c.reshare()
	c.inForce(rest)
	if c.State.Heard(rest[0], KindInflow, f) {
		t.Fatal("heard, and not counted")
	}
	c.each(rest[:3], KindInflow, f)
	if !Has(&c.State.Inflows, f.ID) {
		t.Error("not counted by three of four")
	}
}

// The whole committee survives a snapshot at any moment of a change, and a
// replica restored there goes on byte by byte.
func TestCommitteeInSnapshots(t *testing.T) {
	c := seated(t)
	var copies []*State
	from := len(c.Log)
	c.join(7, c.row(5, 1, 3, 4), c.members())
	log := c.Log[from:]
	base := seated(t)
	if base.State.Head != Must(DecodeState(Marshal(base.State))).Head {
		t.Fatal("not the same cluster")
	}
	for i, raw := range log {
		if i%7 == 0 {
			copies = append(copies, Must(DecodeState(Marshal(base.State))))
		}
		r := base.State.Execute(raw)
		for _, o := range copies {
			if got := o.Execute(raw); got.Header != r.Header {
				t.Fatalf("command %d: a restored replica differs", i)
			}
		}
	}
	for _, o := range copies {
		if string(Marshal(o)) != string(Marshal(c.State)) {
			t.Error("a restored replica differs at the end")
		}
	}
}
