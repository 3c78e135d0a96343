package guardian

import (
	"crypto/ed25519"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/testsig"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// packGuardians adds four puppets to the three guardians, and locks a small bond under the new set.
func (c *bondedCluster) packGuardians() {
	keys := slices.Clone(c.View().Params.Guardians)
	for range 4 {
		key, err := MakeKey(c.t.TempDir())
		c.ok(err)
		keys = append(keys, key)
	}
	slices.Sort(keys)
	c.Params(func(p *ledger.Params) { p.Guardians, p.GuardianQuorum = keys, 4 })
	_, err := c.Member(0).Say(c.t.Context(), ledger.KindBondKey, ledger.BondKey{Key: c.terms(0).Operator})
	c.ok(err)
	c.chain.fund(c.script(c.bondAddress(0)), 2*ledger.MinBondSats)
	c.chain.mine(6)
}

func (c *bondedCluster) chooseEarlierSet(guardian int) {
	sets, err := c.guardians[guardian].BondSets()
	if err != nil || len(sets) != 2 || sets[1].Sats != 4*wholeCoin {
		c.t.Fatalf("the sets are %v: %v", sets, err)
	}
	c.guardians[guardian].OnlySet = sets[1].Address
}

func (c *bondedCluster) handOver(set address.BondTerms, members ...int) {
	ctx := c.t.Context()
	for _, m := range members {
		o, _, err := c.guardians[0].NewHandover(ctx, c.memberID(m), set)
		c.ok(err)
		for _, g := range c.guardians[:2] {
			g.audit.AllClear = time.Now()
			_, err = g.SignHandover(ctx, o, set)
			c.ok(err)
		}
		_, err = c.guardians[0].Send(ctx, o)
		c.ok(err)
	}
}

func TestPuppetsCannotBlockTheSlashOfEarlierBonds(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.packGuardians()
	c.lose()
	for i := range c.guardians {
		c.file(i, who)
		c.chooseEarlierSet(i)
		checked, err := c.guardians[i].check(c.newSlash(i))
		c.ok(err)
		if first := checked.coins[0]; first.Terms.Quorum > len(c.guardians) {
			t.Errorf("at a cover of %d bps, guardian %d can only create a slash of %d sats that needs a puppet", c.View().TheftCoverBps(), i, first.Sats)
		}
	}
}

func TestRenewalReachesTheBondOfTheEarlierSet(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	old := c.bondAddress(0)
	c.packGuardians()
	c.snapshot()
	c.look()
	c.chooseEarlierSet(0)
	_, pays, err := c.guardians[0].NewHandover(t.Context(), c.memberID(0), address.BondTerms{})
	if c.ok(err); pays[0].To != old {
		t.Errorf("the order renews the fresh coin of %d sats, and not the old bond of one bitcoin", pays[0].Sats)
	}
}

// halfHandedOver has a theft after two of the four bonds were handed over.
func halfHandedOver(t *testing.T, supply uint64) *bondedCluster {
	c := newBondedCluster(t, wholeCoin)
	c.supply(supply)
	set := c.replaceGuardian()
	c.snapshot()
	c.handOver(set, 0, 1)
	c.chain.mine(6)
	c.lose()
	return c
}

func TestOnlyOneMemberIsClearedDuringAHandover(t *testing.T) {
	c, ctx := halfHandedOver(t, 60_000_000), t.Context()
	for _, member := range []int{0, 3} {
		o, _, err := c.guardians[0].NewReturn(ctx, c.memberID(member))
		if member == 3 && err != nil {
			return
		}
		c.ok(err)
		for _, g := range c.guardians[:2] {
			_, err = g.SignReturn(ctx, o, o.Member)
			c.ok(err)
		}
		_, err = c.guardians[0].Send(ctx, o)
		c.ok(err)
		c.look()
	}
	t.Error("the same two guardians cleared two of four members")
}

// The newcomer is in the first quarantine, and has never held a key share.
func TestAnUnseatedNewcomerGetsTheirBondBack(t *testing.T) {
	c, key := newBondedCluster(t, wholeCoin), ed25519.NewKeyFromSeed(slices.Repeat([]byte{77}, 32))
	c.supply(wholeCoin)
	row, in := c.View().Epoch().Row(), ledger.Member{ID: plantest.IDOf(key), Name: "node-5", Operator: "operator-5"}
	row.N = 5
	c.Pass(ledger.Proposal{Kind: ledger.ProposeAdmit, Seats: &ledger.Seats{In: &in, Row: row}})
	claim := testsig.Attest(key, c.View().Cluster, 1, ledger.KindBondKey, ledger.BondKey{Key: c.terms(4).Operator})
	if o, err := c.Submit(t.Context(), ledger.Marshal(ledger.Command{Attestation: claim})); err != nil || o.Code != ledger.OK {
		t.Fatal(o.Code, err)
	}
	c.chain.fund(c.script(c.bondAddress(4)), wholeCoin)
	c.chain.mine(6)
	c.lose()
	g := c.guardians[0]
	if _, ok := g.MemberNamed(in.Name); !ok {
		t.Error("the commands roll and return cannot name the newcomer")
	}
	if _, _, err := g.NewHandover(t.Context(), in.ID, address.BondTerms{}); err != nil {
		t.Errorf("renewal: %v", err)
	}
	if newcomer, member := c.clear(4), c.clear(3); newcomer != wholeCoin || member != wholeCoin {
		t.Errorf("the newcomer gets back %d sats, and a cleared member %d", newcomer, member)
	}
}

func TestAClaimFiledWithTheNewGuardianIsPaid(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who, former := c.supply(wholeCoin), currentGuardians(c.View())
	c.replaceGuardian()
	c.lose()
	c.file(3, who)
	g := c.guardians[3]
	g.OnlySet = sure(addressOf(g.books, former))
	o, _, err := g.NewSlash(t.Context())
	if err != nil {
		t.Fatalf("the guardian accepted the claim and reports %d sats of bonds, but: %v", sure(g.bonds(t.Context())).all, err)
	}
	c.execute(o, 0, 1)
	c.received(who, wholeCoin, 0)
}

// The snapshot stays behind while the honest members replace a lost node.
func TestTheForfeitAllowsForALaterEpoch(t *testing.T) {
	c := newInsuredCluster(t)
	for _, node := range c.Keys {
		c.lockBond(node)
	}
	c.skip(2 * time.Hour)
	c.saver = c.openAccount(11)
	c.save(wholeCoin)
	c.skip(2 * time.Hour)
	g := c.guardians[0]
	c.advances(g)
	node := ed25519.NewKeyFromSeed(plantest.SeedOf("newcomer", 0))
	in := ledger.Member{ID: plantest.IDOf(node), Name: "node-5", Operator: "operator-5", Addr: "/ip4/127.0.0.1/tcp/4105"}
	c.vote(ledger.Proposal{Kind: ledger.ProposeReplace, Text: "a node is lost", Seats: &ledger.Seats{
		In: &in, Out: plantest.IDOf(c.Keys[3]), Row: c.State.Epoch().Row(), Urgent: true,
	}})
	c.seat(node)
	c.minute()
	c.ok(g.Judge("a test"))
	c.look(g)
	c.require(g.latest().Epoch().Has(in.ID), "the guardian has not replayed the replacement")
	o := c.order(g.NewExcessReturn(t.Context(), 0))
	if lost := 2 * (yearBondSats - o.Payments[0].Sats); lost < o.Custody {
		t.Errorf("at a cover of %d bps, the newcomer and two members can take %d sats, and forfeit %d", c.State.TheftCoverBps(), o.Custody, lost)
	}
}

func TestASlashNamesAHandoverThatIsNotFinal(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who, set := c.supply(wholeCoin), c.replaceGuardian()
	c.snapshot()
	c.handOver(set, 0, 1, 2, 3)
	c.lose()
	c.file(0, who)
	_, _, err := c.guardians[0].NewSlash(t.Context())
	c.failsWith(err, "not final yet")
}
