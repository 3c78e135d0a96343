package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// bondBeforeListing has a bond of 1 USDT that was locked before ICP and Taproot were
// listed. Its rival has enough to replace it.
func bondBeforeListing(t *testing.T, version uint64) (c numbered, bond, owner AccountID, rival wallet) {
	t.Helper()
	x, _, _ := lent(t, twoChains, soon, underRules(version))
	c, rival = numbered{x, 1_000}, ethWallet(9)
	owner = c.open(ethWallet(8))
	c.deposit(owner, "usdt.eth", PurposeSupply, "100000000")
	c.deposit(c.open(rival), "usdt.eth", PurposeSupply, "100000000")
	c.accepts(ethWallet(8), c.lock(0, "usdt.eth", "1000000"))
	taproot, _ := c.s.Chain(Bitcoin)
	taproot.Taproot = true
	c.carried(Proposal{Kind: ProposeChain, Text: "cheaper signatures", Add: &Addition{Chain: &taproot}})
	c.carried(addChain())
	c.carried(addAsset())
	c.tick(80_000)
	c.gas = func(GasAsk) uint64 { return icpFee }
	return c, c.s.BondID(c.s.Epoch().Members[0].ID, "usdt.eth"), owner, rival
}

// sendICP has a deposit attested and swept.
func (c *numbered) sendICP(id AccountID, units string) {
	c.t.Helper()
	c.all(KindHeight, []HeightReport{{Chain: ICP, Height: c.block, Hash: "i"}})
	c.all(KindInflow, c.inflowTo(id, "icp", PurposeSupply, units))
	c.tick(2_000)
	c.lands(c.payment(), icpFee)
}

func TestBondGetsNoDepositAddresses(t *testing.T) {
	c, bond, owner, _ := bondBeforeListing(t, NewestRules)
	for _, chain := range []string{ICP, Bitcoin} {
		_, ofBond := c.s.AddressOf(bond, chain, PurposeSupply)
		if _, ofOwner := c.s.AddressOf(owner, chain, PurposeSupply); ofBond || !ofOwner {
			t.Errorf("%s: the bond has an address: %v, its owner: %v", chain, ofBond, ofOwner)
		}
	}
}

func TestDepositsInBondGoToItsOwnerUnderRules3(t *testing.T) {
	c, bond, owner, rival := bondBeforeListing(t, 2)
	c.sendICP(bond, "200000")
	c.all(KindInflow, c.inflowTo(bond, "btc", PurposeSupply, "5000")) // below the minimum, so it goes to suspense
	supplied, suspended := lendingOf(c.s).SupplyShares(bond, "icp"), c.s.Suspense.at(bond+"/btc").Amount
	if supplied.IsZero() || suspended.IsZero() || !c.failsUnderRules3() {
		t.Fatalf("under rules 2 the bond holds %s and has %s in suspense", supplied, suspended)
	}
	c.restart()
	if code := c.apart().ask(rival, c.lock(0, "usdt.eth", "2000000")); code != Broken {
		t.Errorf("a larger bond under rules 2: %s", code)
	}

	c.voteRules(3)
	c.restart()
	if got, claimable := lendingOf(c.s).SupplyShares(owner, "icp"), c.s.Suspense.at(owner+"/btc").Amount; got != supplied || claimable != suspended {
		t.Errorf("the owner has %s and %s in suspense, want %s and %s", got, claimable, supplied, suspended)
	}
	c.sendICP(bond, "200000")
	if got := lendingOf(c.s).SupplyShares(owner, "icp"); got != must(fixed.Add(supplied, supplied)) {
		t.Errorf("after a further deposit to the bond's address the owner has %s", got)
	}
	c.accepts(rival, c.lock(0, "usdt.eth", "2000000"))
}

func TestBondReplacedBeforeItsConversion(t *testing.T) {
	c, bond, owner, rival := bondBeforeListing(t, 2)
	c.sendICP(bond, "200000")
	c.s.Version, c.s.Converting = 3, &Conversion{From: bond}
	c.accepts(rival, c.lock(0, "usdt.eth", "2000000"))
	if lendingOf(c.s).SupplyShares(owner, "icp").IsZero() {
		t.Error("the previous owner lost the deposit")
	}
}

func TestForwardedDepositStaysReversible(t *testing.T) {
	c, bond, owner, _ := bondBeforeListing(t, 2)
	f := c.inflowTo(bond, "btc", PurposeSupply, "1000000")
	c.all(KindInflow, f)
	c.voteRules(3)
	a := c.s.Accounts.at(owner)
	if at := a.Position("btc"); at.Supply != n("1000000") || !lendingOf(c.s).Collateral(a, at).IsZero() {
		t.Fatalf("the owner has %s, of which %s is collateral before it is final", at.Supply, lendingOf(c.s).Collateral(a, at))
	}
	c.undo(f)
	if !lendingOf(c.s).SupplyShares(owner, "btc").IsZero() || c.s.Accounts.at(bond).Indebted() {
		t.Errorf("after the reversal the owner has %+v and the bond %+v", c.s.Accounts.at(owner).Positions, c.s.Accounts.at(bond).Positions)
	}
}

// The deposit went to an address that a bond got under rules 2, and was credited to its owner.
func TestReturningDepositToBondAddressIsCreditedOnce(t *testing.T) {
	c, bond, owner, rival := bondBeforeListing(t, 2)
	c.voteRules(3)
	c.refreshFees()
	w := ethWallet(8)
	c.accepts(w, c.payout(address.ActionWithdraw, "usdt.eth", lendingOf(c.s).SuppliedIn(owner, "usdt.eth").String(), payeeETH, "10000000"))
	c.settle()
	f := c.inflowTo(bond, "btc", PurposeSupply, "50000000")
	c.all(KindInflow, f)
	c.withdrawBTC(w, "50000000")
	c.tick(1000)
	c.undo(f)
	c.pay(c.payment())
	c.mine(Bitcoin, core.ReversalWindow)
	c.refresh()
	c.accepts(rival, c.writeOffOf(w, "btc"))
	f.Height, f.Block = c.s.Tips.at(Bitcoin).Height, "block-3"
	c.all(KindInflow, f)
	if has := c.holdsBTC(owner); n("100000").Less(has) {
		t.Errorf("the owner was paid the deposit and has %s again; the deficit is %s", has, c.s.Pools.at("btc").Deficit)
	}
}

// The deposit reached the bond's own pool, and leaves with the bond when that is replaced.
func TestDepositInReplacedBondStaysReversible(t *testing.T) {
	c, _, owner := lent(t, underRules(3))
	rival := btcWallet(9)
	c.deposit(c.open(rival), "btc", PurposeSupply, "100000000")
	bond := c.s.BondID(c.s.Epoch().Members[0].ID, "btc")
	c.s.Version = 2
	(&execution{s: c.s}).custody().WatchAccount(bond) // as when a chain is listed
	c.s.Version = 3
	f := c.inflowTo(bond, "btc", PurposeSupply, "1000000")
	c.all(KindInflow, f)
	c.accepts(owner, c.lock(0, "btc", "1000000"))
	c.accepts(rival, c.lock(0, "btc", "5000000"))
	if got := lendingOf(c.s).Unfinal(c.s.Accounts.at(accountOf(c, owner)), "btc"); got != n("1000000") {
		t.Errorf("%s of the owner's supply is not final", got)
	}
	c.undo(f)
	if got := lendingOf(c.s).SuppliedIn(bond, "btc"); got != n("5000000") {
		t.Errorf("after the reversal the new bond has %s", got)
	}
}
