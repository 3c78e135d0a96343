package guardian

import (
	"os"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// continueAfterSlash settles a slash, and has the members lock new bonds for a different set of the
// same guardians, who accept the result. It returns a depositor whose claim is still unpaid.
func (c *bondedCluster) continueAfterSlash() (late claimant) {
	c.t.Helper()
	early, late := c.supply(wholeCoin), c.supply(wholeCoin)
	c.lose()
	c.file(0, early)
	first := c.newSlash(0)
	c.execute(first, 0, 1)
	c.Params(func(p *ledger.Params) { p.GuardianQuorum = 3 })
	c.lockAgain(wholeCoin)
	c.settleOrder(first)
	c.look()
	return late
}

func TestLateClaimAfterAcceptTakesNoBondsOfTheNewSet(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	late := c.continueAfterSlash()
	c.file(0, late)
	o := c.newSlash(0)
	_, err := c.guardians[2].Sign(t.Context(), o)
	c.ok(err)
	c.execute(o, 0, 1)
	c.received(late, wholeCoin, 0)
	c.nothingToPay(0)
	if left := c.balance(c.bondAddress(0)); left != wholeCoin {
		t.Errorf("%d sats are left of the new bond", left)
	}
}

func TestNewEvidenceTakesTheBondsOfTheNewSet(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	late := c.continueAfterSlash()
	for _, g := range c.guardians {
		c.ok(os.Remove(g.at(theftFile)))
	}
	c.lose()
	c.file(0, late)
	o := c.newSlash(0)
	_, err := c.guardians[2].Sign(t.Context(), o)
	c.ok(err)
	c.execute(o, 0, 1)
	c.received(late, wholeCoin, 0)
	if left := c.balance(c.bondAddress(0)); left != 0 {
		t.Errorf("the member keeps %d sats", left)
	}
}

// The guardians take turns, so that each creates an order after one that they did not sign.
func TestRenewalSlashReturnAndLateClaimInTurn(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	early, late := c.supply(wholeCoin), c.supply(wholeCoin)
	c.lose()
	renewal, _, err := c.guardians[0].NewHandover(t.Context(), c.memberID(3), address.BondTerms{})
	c.ok(err)
	c.execute(renewal, 0, 1)
	c.chain.mine(6)
	c.look()
	c.file(2, early)
	first := c.newSlash(2)
	c.execute(first, 2, 0)

	c.ok(Remember(c.guardians[1].dir, first))
	returned, _, err := c.guardians[1].NewReturn(t.Context(), c.memberID(3))
	c.ok(err)
	for _, g := range c.guardians[1:] {
		_, err = g.SignReturn(t.Context(), returned, c.memberID(3))
		c.ok(err)
	}
	_, err = c.guardians[1].Send(t.Context(), returned)
	c.ok(err)

	c.chain.mine(2 * dayBlocks)
	c.look()
	c.ok(Remember(c.guardians[0].dir, returned))
	c.file(0, early, late)
	c.execute(c.newSlash(0), 0, 1)
	c.received(early, wholeCoin, 0)
	c.received(late, wholeCoin, 0)
	c.nothingToPay(0)
}

// A guardian who did not sign the slash has no file of it, but their Bitcoin node shows it.
func TestLateClaimTakesNoNewBondsWithoutTheFileOfTheSlash(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	early, late := c.supply(wholeCoin), c.supply(wholeCoin)
	c.lose()
	c.file(0, early)
	first, g := c.newSlash(0), c.guardians[2]
	c.execute(first, 0, 1)
	key, err := g.Key()
	c.ok(err)
	c.Params(func(p *ledger.Params) { p.Guardians, p.GuardianQuorum = []string{key}, 1 })
	c.lockAgain(wholeCoin)
	c.settleOrder(first)
	c.look()

	c.file(2, late)
	if o, _, err := g.NewSlash(t.Context()); err == nil {
		c.execute(o, 2, 2)
	}
	if left := c.balance(c.bondAddress(0)); left != wholeCoin {
		t.Fatalf("%d sats are left of the new bond", left)
	}
	c.ok(Remember(g.dir, first))
	c.execute(c.newSlash(2), 2, 0)
	c.received(late, wholeCoin, 0)
}

// Guardians with an old snapshot accept a common root from after a renewal, which is no slash.
func TestRenewalBeforeAnAcceptedRootProtectsNoBonds(t *testing.T) {
	c := newBondedCluster(t, wholeCoin/8)
	who := c.supply(wholeCoin)
	c.lose()
	renewal, _, err := c.guardians[0].NewHandover(t.Context(), c.memberID(0), address.BondTerms{})
	c.ok(err)
	c.execute(renewal, 0, 1)
	c.Params(func(p *ledger.Params) { p.GuardianQuorum = 3 })
	c.lockAgain(wholeCoin)
	c.Mine(ledger.Bitcoin, 1+less(c.chain.height(), bitcoinTip(c.View())))
	c.snapshot()
	c.look()
	c.file(0, who)
	o := c.newSlash(0)
	_, err = c.guardians[2].Sign(t.Context(), o)
	c.ok(err)
	c.execute(o, 0, 1)
	c.received(who, wholeCoin, 0)
}

// The failure for the former set must not hide what a guardian has to do after a new theft.
func TestGuardianOfBothSetsIsToldToReplaceOldEvidence(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	c.continueAfterSlash()
	_, _, err := c.guardians[0].NewSlash(t.Context())
	c.failsWith(err, "no unpaid claims")
	c.failsWith(err, "if there is a new theft")
}
