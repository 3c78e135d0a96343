package guardian

import (
	"testing"

	"github.com/btcsuite/btcd/txscript"
)

// clear returns a member's bond, and reports what the operator's BIP-86 address holds afterwards.
func (c *bondedCluster) clear(member int) uint64 {
	c.t.Helper()
	ctx := c.t.Context()
	o, _, err := c.guardians[0].NewReturn(ctx, c.memberID(member))
	c.ok(err)
	o = c.throughFile(o)
	c.refuses(1, o, "--clear")
	_, err = c.guardians[1].SignReturn(ctx, o, c.memberID((member+1)%4))
	c.failsWith(err, "member that you named")
	for _, g := range c.guardians[1:] {
		_, err := g.SignReturn(ctx, o, c.memberID(member))
		c.ok(err)
	}
	_, err = c.guardians[0].Send(ctx, o)
	c.ok(err)
	script, err := txscript.PayToTaprootScript(txscript.ComputeTaprootKeyNoScript(operatorKey(member)))
	c.ok(err)
	return c.chain.holds(script)
}

func TestOnlyOneOperatorOfFourIsCleared(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	early, late := c.supply(wholeCoin/2), c.supply(wholeCoin/2)
	c.lose()
	c.file(0, early)
	c.execute(c.newSlash(0), 0, 1)
	if got := c.clear(3); got != wholeCoin {
		t.Errorf("the operator received %d sats", got)
	}
	g := c.guardians[0]
	_, _, err := g.NewReturn(t.Context(), c.memberID(3))
	c.failsWith(err, "no bond that is still to be returned")
	_, _, err = g.NewReturn(t.Context(), c.memberID(2))
	c.failsWith(err, "at most 1 of the 4")

	r, err := g.knownBonds()
	c.ok(err)
	o := &Order{Why: Return}
	e, err := g.draft(o, r, currentGuardians(g.books))
	c.ok(err)
	e.Past = e.Past[:1] // A dishonest guardian overlooks the first return.
	o.Member, o.Fee = c.memberID(2), 1000
	o.Payments, o.Part, err = e.payments(o)
	c.ok(err)
	c.ok(o.encode(e.books, e.Inputs, o.Payments))
	_, err = c.guardians[1].SignReturn(t.Context(), o, o.Member)
	c.failsWith(err, "at most 1 of the 4")

	c.file(0, late)
	c.execute(c.newSlash(0), 0, 1)
	c.received(late, wholeCoin/2, 0)
}

func TestReturnLeavesEnoughForAllClaims(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(3*wholeCoin + wholeCoin/2)
	c.lose()
	if got := c.clear(0); got > wholeCoin/2 || got < wholeCoin/2-2000 {
		t.Errorf("the operator received %d sats", got)
	}
	_, _, err := c.guardians[0].NewReturn(t.Context(), c.memberID(0))
	c.failsWith(err, "no surplus")
	c.file(0, who)
	c.execute(c.newSlash(0), 0, 1)
	c.received(who, 3*wholeCoin+wholeCoin/2, 1000)
}

func TestTheExcessOverASmallLossIsReturned(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who, g := c.supply(12_000_000), c.guardians[0]
	c.lose()
	_, _, err := g.NewExcessReturn(t.Context(), 0)
	c.failsWith(err, "the damage is unknown")
	for _, g := range c.guardians {
		g.inspected.complete = true // The fixture has only Bitcoin.
		g.recordCustody(progress{}, nil)
	}
	o, pays, err := g.NewExcessReturn(t.Context(), 0)
	c.ok(err)
	c.guardians[2].audit.Custody.Deposits = 1_000_000
	_, err = c.guardians[2].SignExcessReturn(t.Context(), o, 0)
	c.failsWith(err, "has seen 13000000")
	c.refuses(0, o, "--custody")
	if _, raised, err := g.NewExcessReturn(t.Context(), 24_000_000); err != nil || raised[0].Sats != 90_000_000 {
		t.Errorf("with twice the custody, the order pays %v: %v", raised, err)
	}
	for _, g := range c.guardians[:2] {
		_, err = g.SignExcessReturn(t.Context(), o, 12_000_001)
		c.failsWith(err, "that you named")
		_, err = g.SignExcessReturn(t.Context(), o, 12_000_000)
		c.ok(err)
	}
	_, err = g.Send(t.Context(), o)
	c.ok(err)
	for _, p := range pays[:4] {
		if got := c.balance(p.To); got != 95_000_000 {
			t.Errorf("an operator received %d sats", got)
		}
	}
	_, _, err = g.NewExcessReturn(t.Context(), 0)
	c.failsWith(err, "no bond exceeds")
	if got := c.clear(3); got != wholeCoin {
		t.Errorf("the cleared operator received %d sats", got)
	}
	c.file(0, who)
	c.execute(c.newSlash(0), 0, 1)
	c.received(who, 12_000_000, 0)
}
