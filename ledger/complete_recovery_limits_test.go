package ledger_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A disk's history ends with all members' scanned heights, without the deposit before them. The recovery has the
// fewest possible witnesses, of which f are faulty.
func TestHonestWitnessesLowerTheScannedHeight(t *testing.T) {
	const own, appended = 144, 1440
	for _, row := range []struct{ n, f, m int }{{4, 1, 3}, {7, 2, 5}, {3, 1, 3}, {5, 2, 4}, {6, 2, 5}, {9, 3, 7}} {
		t.Run(fmt.Sprint(row), func(t *testing.T) {
			keys, members := NewMembers(row.n)
			c := NewCluster(t, func(g *Genesis) {
				g.Epoch.Members, g.Epoch.F, g.Epoch.M, g.Epoch.FactQuorum = members, row.f, row.m, row.f+1
				g.Params.AllowNoFaultTolerance = row.m == row.n
			})
			c.Keys = keys
			needsCompleteRecovery(c)
			c.Tick(1000)
			c.Tick(1000)
			c.Keygen()
			c.Say(0, KindFlip, c.FlipCertificate(keys...))
			c.All(KindScanned, []HeightReport{{Chain: Ethereum, Height: appended}})
			p := completeProof(c)
			p.Witnesses = p.Witnesses[:row.n-row.m+row.f+1]
			for i := range p.Witnesses {
				height := uint64(own)
				if i < row.f {
					height = appended
				}
				p.Witnesses[i] = SignCompleteness(keys[i], p.Certificate.Approval, i < row.f, height, height)
			}
			Must(c.State.Recover(p))
			if got := c.State.Scanned(Ethereum); got > own {
				t.Errorf("the scanned height is %d, but every honest witness has stated %d", got, own)
			}
		})
	}
}

// The queue is full, a key rotation waits, and a replacement is being prepared.
func TestCheckRecoveryEpochAgreesWithRecoverOnAFullQueue(t *testing.T) {
	c := seated(t)
	needsCompleteRecovery(c.Cluster)
	for i := range 17 {
		in := newcomer(4 + i)
		c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: c.members()[0], Urgent: true, Row: c.State.Epoch().Row()}), c.members())
		if i == 0 {
			c.wait(10_000)
		}
	}
	c.VoteRekey()
	checked := c.State.CheckRecoveryEpoch(Must(c.State.AfterQuench(nil)))
	if _, err := c.State.Recover(completeProof(c.Cluster)); checked == nil && err != nil {
		t.Errorf("the operators may sign, but: %.200v", err)
	}
}
