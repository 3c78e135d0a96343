package guardian

import (
	"crypto/ed25519"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// coveredCluster has four bonds and one bitcoin of supply in the snapshots of its guardians.
func coveredCluster(t *testing.T) *insuredCluster {
	c := newInsuredCluster(t)
	for _, node := range c.Keys {
		c.lockBond(node)
	}
	c.skip(2 * time.Hour)
	c.saver = c.openAccount(11)
	c.save(wholeCoin)
	c.skip(2 * time.Hour)
	for _, g := range c.guardians {
		c.advances(g)
	}
	return c
}

func (c *insuredCluster) admitNewcomer() (ed25519.PrivateKey, ledger.Member) {
	node := ed25519.NewKeyFromSeed(plantest.SeedOf("newcomer", 0))
	in := ledger.Member{ID: plantest.IDOf(node), Name: "node-5", Operator: "operator-5", Addr: "/ip4/127.0.0.1/tcp/4105"}
	c.vote(ledger.Proposal{Kind: ledger.ProposeReplace, Text: "an operator leaves", Seats: &ledger.Seats{
		In: &in, Out: plantest.IDOf(c.Keys[3]), Row: c.State.Epoch().Row(),
	}})
	return node, in
}

// requireClearable fails unless the member ID, as the commands take it, leads to a return of the whole bond.
func (c *insuredCluster) requireClearable(g *Guardian, in ledger.Member) {
	c.t.Helper()
	c.look(g)
	id, ok := g.MemberNamed(strings.ToUpper(in.ID.String()))
	c.require(ok, "the guardian does not accept the member ID of %s", in.Name)
	p := c.order(g.NewReturn(c.t.Context(), id)).Payments[0]
	c.require(p.Member == in.ID && p.Sats == yearBondSats, "the return pays %+v", p)
}

func TestANewcomerAdmittedAfterTheSnapshotCanBeCleared(t *testing.T) {
	c := coveredCluster(t)
	g := c.guardians[0]
	c.ok(g.Judge("a test"))
	node, in := c.admitNewcomer()
	c.lockBond(node)
	c.skip(2 * time.Hour)
	c.requireClearable(g, in)
}

func TestANewcomerWhoseAdmissionWasWithdrawnCanBeCleared(t *testing.T) {
	c := coveredCluster(t)
	g := c.guardians[0]
	node, in := c.admitNewcomer()
	c.lockBond(node)
	c.skip(2 * time.Hour)
	c.vote(ledger.Proposal{Kind: ledger.ProposeEvict, Text: "withdrawn", Seats: &ledger.Seats{Out: in.ID, Row: c.State.Epoch().Row()}})
	c.minute()
	c.require(len(c.State.Changes) == 0, "the admission is not withdrawn")
	c.advances(g)
	c.ok(g.Judge("a test"))
	c.requireClearable(g, in)
}

func TestAGuardianTellsWhoHasAMemberID(t *testing.T) {
	c := coveredCluster(t)
	g, outgoing := c.guardians[0], plantest.IDOf(c.Keys[3])
	describes := func(id ledger.MemberID, want string) {
		t.Helper()
		c.require(strings.Contains(g.DescribeMember(id), want), "got %s, want %s", g.DescribeMember(id), want)
	}
	_, in := c.admitNewcomer()
	describes(in.ID, "your snapshot does not list")
	c.skip(2 * time.Hour)
	c.advances(g)
	describes(in.ID, `newcomer "node-5" of the operator "operator-5"`)
	describes(outgoing, `seated member "node-4"`)
}
