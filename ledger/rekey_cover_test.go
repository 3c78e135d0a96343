package ledger

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// A replaced member without a bond still has shares of the first keys. That seat lowers the theft
// cover until the funds have moved, and a later deposit to a retired address does not prolong this.
func TestTheftCoverCountsEarlierMembersUntilTheRotationIsComplete(t *testing.T) {
	c := seated(t, underRules(4), guarded)
	id := c.open(btcWallet(2))
	c.deposit(id, "btc", PurposeSupply, "100000000")
	out, in := c.s.Epoch().Members[3].ID, newcomer(7)
	for i := range 3 {
		c.vouch(i, 100_000_000)
	}
	c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: out, Row: c.s.Epoch().Row(), Urgent: true}), c.members(out))
	c.wait(10_000, out)
	c.reshare()
	c.inForce(c.members(out))
	c.proveTests()
	c.keys = nil
	for _, m := range c.s.Epoch().Members {
		c.keys = append(c.keys, c.known[m.ID])
	}
	seat := slices.IndexFunc(c.s.Epoch().Members, func(m Member) bool { return m.ID == in.ID })
	c.say(seat, KindBondKey, BondKey{Key: bondKeys[6]})
	for at, v := range c.s.Vouchers.All() {
		if f := c.inflowTo(id, "btc", PurposeSupply, "100000000"); v.Member == in.ID {
			f.Address = at
			c.all(KindInflow, f)
		}
	}
	wantCover := func(when string, bitcoins uint64) {
		t.Helper()
		if got, want := c.s.TheftCover(), must(fixed.Mul(c.s.Prices.at("btc").Low, fixed.New(bitcoins))); got != want {
			t.Fatalf("%s: the theft cover is %s, want %s", when, got, want)
		}
	}
	c.refreshFees()
	wantCover("before the rotation", 2)
	c.rekeyAccounts()
	c.tick(1000)
	wantCover("while the funds move", 2)
	c.sendUnder(1, id, "btc", PurposeSupply, n("600"))
	c.rounds(6)
	wantCover("after the moves", 3)
}
