package guardian

import (
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// Otherwise "guardian roll" would renew the newcomer's bond, and the seated member's could lapse.
func TestAReusedNameSelectsTheSeatedMember(t *testing.T) {
	c := coveredCluster(t)
	g, seated := c.guardians[0], c.State.Epoch().Members[3]
	node := ed25519.NewKeyFromSeed(plantest.SeedOf("newcomer", 0))
	in := ledger.Member{ID: plantest.IDOf(node), Name: seated.Name, Operator: "operator-5", Addr: "/ip4/127.0.0.1/tcp/4105"}
	c.vote(ledger.Proposal{Kind: ledger.ProposeReplace, Text: "an operator leaves", Seats: &ledger.Seats{
		In: &in, Out: seated.ID, Row: c.State.Epoch().Row(),
	}})
	c.skip(2 * time.Hour)
	c.advances(g)
	if id, _ := g.MemberNamed(seated.Name); id != seated.ID {
		t.Errorf("%s selects %s", seated.Name, g.DescribeMember(id))
	}
}
