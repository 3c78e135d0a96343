package guardian

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// The members attest nothing about the bonds here, so only the guardian's own node can tell.
func TestTheReportWarnsWhenLastingBondsAreBelowTheClaims(t *testing.T) {
	c := newServedCluster(t, func(g *ledger.Genesis) {
		g.Params.Guardians, g.Params.GuardianQuorum = []string{bondKeyOf(t, 1), bondKeyOf(t, 2), bondKeyOf(t, 3)}, 2
		slices.Sort(g.Params.Guardians)
	})
	g, _, _ := c.funded()
	c.Say(0, ledger.KindBondKey, ledger.BondKey{Key: bondKeyOf(t, 4)})
	c.minute()
	bitcoin := c.chains[ledger.Bitcoin]
	lock := func(sats uint64) (outpoint string) {
		for at := range c.State.Vouchers.All() {
			outpoint = bitcoin.Deposit(at, "btc", fixed.New(sats))
		}
		bitcoin.Mine(1)
		return outpoint
	}
	expect := func(when string, warns bool, bonds uint64) {
		t.Helper()
		if r := c.advances(g); strings.Contains(r.Warning, "less than the claims") != warns || r.Bonds != bonds {
			t.Fatalf("%s: %+v", when, r)
		}
	}
	expect("without bonds", true, 0)
	lock(60_000_000)
	lastCounted := bitcoin.Height() + address.BondBlocks - 30*144 - 1
	expect("with too few bonds", true, 60_000_000)
	second := lock(40_000_000)
	expect("with bonds equal to the claims", false, 100_000_000)
	bitcoin.Foreign(second)
	bitcoin.Mine(1)
	expect("after a bond was spent", true, 60_000_000)
	lock(40_000_000)
	bitcoin.Mine(int(lastCounted - bitcoin.Height()))
	expect("one block more than 30 days before a bond opens", false, 100_000_000)
	bitcoin.Mine(1)
	expect("30 days before a bond opens", true, 100_000_000)
}
