package guardian

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func TestRenewedBondsRemainSlashable(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(3*wholeCoin + wholeCoin/2)
	renew := func(member int) {
		o, _, err := c.guardians[0].NewRoll(t.Context(), c.memberID(member))
		c.ok(err)
		costly := c.throughFile(o)
		costly.Fee *= 51
		c.refuses(1, costly, "above the limit")
		c.execute(o, 0, 1)
		if got := c.balance(c.bondAddress(member)); got != wholeCoin-o.Fee {
			t.Errorf("the renewed bond has %d sats", got)
		}
	}
	c.snapshot()
	renew(0)
	c.lose()
	renew(1) // The ledger learns of neither renewal.
	c.file(0, who)
	_, _, err := c.guardians[0].NewSlash(t.Context())
	c.failsWith(err, "not final yet")
	c.chain.mine(5)
	c.look()
	early := c.newSlash(0)
	early.Height--
	c.refuses(1, early, "not final yet")
	c.execute(c.newSlash(0), 0, 1)
	c.received(who, 3*wholeCoin+wholeCoin/2, 0)
}

func TestRenewalCannotHideOrDivertABond(t *testing.T) {
	c := newBondedCluster(t, ledger.MinBondSats)
	c.snapshot()
	g := c.guardians[0]
	_, _, err := g.NewRoll(t.Context(), c.memberID(0))
	c.failsWith(err, "less than the smallest bond")

	c.chain.fund(c.script(c.bondAddress(0)), wholeCoin)
	o, pays, err := g.NewRoll(t.Context(), c.memberID(0))
	c.ok(err)
	checked, err := g.check(o)
	c.ok(err)
	pays[0].To = c.newAddress()
	c.ok(o.encode(g.books, checked.coins, pays))
	c.refuses(0, o, "differs")

	checked.coins = checked.coins[:1]
	checked.coins[0].Member = ledger.MemberID{1}
	_, err = g.renewals(checked.coins, 0)
	c.failsWith(err, "former member")
}
