package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A bond is released to its owner once the lock period after the member's eviction has passed.
// The test uses only commands, so that package recorded can replay it.
func TestBondIsReleasedAfterEviction(t *testing.T) {
	c := seated(t)
	owner, target := BTCWallet(2), c.members()[3]
	id := c.Open(owner)
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	supplied := LendingOf(c.State).SupplyShares(id, "btc")
	c.Accepts(owner, lockCommand(c.Cluster, 3, "btc", "40000000"))

	others := c.members(target)
	c.decide(seatProposal(ProposeEvict, Seats{Out: target, Row: c.row(3, 0, 2, 2)}), others)
	c.wait(6_000)
	c.reshare()
	c.inForce(others)
	c.proveTests()
	if code := c.Ask(owner, releaseCommand(c.Cluster, target, "btc")); code != Timelock {
		t.Fatalf("release during the lock period: %s, want %s", code, Timelock)
	}

	for opens := c.State.BondOpens(target); c.State.Millis < opens; {
		c.Some(3, KindClock, Clock{Millis: opens})
	}
	c.Accepts(owner, releaseCommand(c.Cluster, target, "btc"))
	if got := LendingOf(c.State).SupplyShares(id, "btc"); got != supplied || c.State.Bonds.Len() != 0 {
		t.Errorf("the owner has %s shares, want %s; %d bonds are left", got, supplied, c.State.Bonds.Len())
	}
}
