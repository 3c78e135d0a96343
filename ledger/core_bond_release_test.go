package ledger

import "testing"

// A bond is released to its owner once the lock period after the member's eviction has passed.
// The test uses only commands, so that package recorded can replay it.
func TestBondIsReleasedAfterEviction(t *testing.T) {
	c := seated(t)
	owner, target := btcWallet(2), c.members()[3]
	id := c.open(owner)
	c.deposit(id, "btc", PurposeSupply, "100000000")
	supplied := lendingOf(c.s).SupplyShares(id, "btc")
	c.accepts(owner, c.lock(3, "btc", "40000000"))

	others := c.members(target)
	c.decide(seatProposal(ProposeEvict, Seats{Out: target, Row: c.row(3, 0, 2, 2)}), others)
	c.wait(6_000)
	c.reshare()
	c.inForce(others)
	c.proveTests()
	if code := c.ask(owner, c.release(target, "btc")); code != Timelock {
		t.Fatalf("release during the lock period: %s, want %s", code, Timelock)
	}

	for opens := c.s.BondOpens(target); c.s.Millis < opens; {
		c.some(3, KindClock, Clock{Millis: opens})
	}
	c.accepts(owner, c.release(target, "btc"))
	if got := lendingOf(c.s).SupplyShares(id, "btc"); got != supplied || c.s.Bonds.len() != 0 {
		t.Errorf("the owner has %s shares, want %s; %d bonds are left", got, supplied, c.s.Bonds.len())
	}
}
