package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A replaced member without a bond still has shares of the first keys. That seat lowers the theft
// cover until the funds have moved, and a later deposit to a retired address does not prolong this.
func TestTheftCoverCountsEarlierMembersUntilTheRotationIsComplete(t *testing.T) {
	c := seated(t, UnderRules(4), guarded)
	id := c.Open(BTCWallet(2))
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	out, in := c.State.Epoch().Members[3].ID, newcomer(7)
	for i := range 3 {
		vouch(c.Cluster, i, 100_000_000)
	}
	c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: out, Row: c.State.Epoch().Row(), Urgent: true}), c.members(out))
	c.wait(10_000, out)
	c.reshare()
	c.inForce(c.members(out))
	c.proveTests()
	c.Keys = nil
	for _, m := range c.State.Epoch().Members {
		c.Keys = append(c.Keys, c.known[m.ID])
	}
	seat := slices.IndexFunc(c.State.Epoch().Members, func(m Member) bool { return m.ID == in.ID })
	c.Say(seat, KindBondKey, BondKey{Key: bondKeys[6]})
	for at, v := range c.State.Vouchers.All() {
		if f := c.InflowTo(id, "btc", PurposeSupply, "100000000"); v.Member == in.ID {
			f.Address = at
			c.All(KindInflow, f)
		}
	}
	wantCover := func(when string, bitcoins uint64) {
		t.Helper()
		if got, want := c.State.TheftCover(), Must(fixed.Mul(At(&c.State.Prices, "btc").Low, fixed.New(bitcoins))); got != want {
			t.Fatalf("%s: the theft cover is %s, want %s", when, got, want)
		}
	}
	c.RefreshFees()
	wantCover("before the rotation", 2)
	rekeyAccounts(c.Cluster)
	c.Tick(1000)
	wantCover("while the funds move", 2)
	sendUnder(c.Cluster, 1, id, "btc", PurposeSupply, Num("600"))
	c.Rounds(6)
	wantCover("after the moves", 3)
}
