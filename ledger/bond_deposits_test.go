package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// bondBeforeListing has a bond of 1 USDT that was locked before ICP and Taproot were
// listed. Its rival has enough to replace it.
func bondBeforeListing(t *testing.T, version uint64) (c NumberedCluster, bond, owner AccountID, rival Wallet) {
	t.Helper()
	x, _, _ := Lent(t, twoChains, Soon, UnderRules(version))
	c, rival = NumberedCluster{Cluster: x, Block: 1_000}, ETHWallet(9)
	owner = c.Open(ETHWallet(8))
	c.Deposit(owner, "usdt.eth", PurposeSupply, "100000000")
	c.Deposit(c.Open(rival), "usdt.eth", PurposeSupply, "100000000")
	c.Accepts(ETHWallet(8), lockCommand(c.Cluster, 0, "usdt.eth", "1000000"))
	taproot, _ := c.State.Chain(Bitcoin)
	taproot.Taproot = true
	c.Carried(Proposal{Kind: ProposeChain, Text: "cheaper signatures", Add: &Addition{Chain: &taproot}})
	c.Carried(addChain())
	c.Carried(addAsset())
	c.Tick(80_000)
	c.Gas = func(GasAsk) uint64 { return ICPFee }
	return c, c.State.BondID(c.State.Epoch().Members[0].ID, "usdt.eth"), owner, rival
}

// sendICP has a deposit attested and swept.
func sendICP(c *NumberedCluster, id AccountID, units string) {
	c.T.Helper()
	c.All(KindHeight, []HeightReport{{Chain: ICP, Height: c.Block, Hash: "i"}})
	c.All(KindInflow, c.InflowTo(id, "icp", PurposeSupply, units))
	c.Tick(2_000)
	c.Lands(c.Payment(), ICPFee)
}

func TestBondGetsNoDepositAddresses(t *testing.T) {
	c, bond, owner, _ := bondBeforeListing(t, NewestRules)
	for _, chain := range []string{ICP, Bitcoin} {
		_, ofBond := c.State.AddressOf(bond, chain, PurposeSupply)
		if _, ofOwner := c.State.AddressOf(owner, chain, PurposeSupply); ofBond || !ofOwner {
			t.Errorf("%s: the bond has an address: %v, its owner: %v", chain, ofBond, ofOwner)
		}
	}
}

func TestDepositsInBondGoToItsOwnerUnderRules3(t *testing.T) {
	c, bond, owner, rival := bondBeforeListing(t, 2)
	sendICP(&c, bond, "200000")
	c.All(KindInflow, c.InflowTo(bond, "btc", PurposeSupply, "5000")) // below the minimum, so it goes to suspense
	supplied, suspended := LendingOf(c.State).SupplyShares(bond, "icp"), At(&c.State.Suspense, bond+"/btc").Amount
	if supplied.IsZero() || suspended.IsZero() || !failsUnderRules3(c.Cluster) {
		t.Fatalf("under rules 2 the bond holds %s and has %s in suspense", supplied, suspended)
	}
	c.Restart()
	if code := c.Apart().Ask(rival, lockCommand(c.Cluster, 0, "usdt.eth", "2000000")); code != Broken {
		t.Errorf("a larger bond under rules 2: %s", code)
	}

	c.VoteRules(3)
	c.Restart()
	if got, claimable := LendingOf(c.State).SupplyShares(owner, "icp"), At(&c.State.Suspense, owner+"/btc").Amount; got != supplied || claimable != suspended {
		t.Errorf("the owner has %s and %s in suspense, want %s and %s", got, claimable, supplied, suspended)
	}
	sendICP(&c, bond, "200000")
	if got := LendingOf(c.State).SupplyShares(owner, "icp"); got != Must(fixed.Add(supplied, supplied)) {
		t.Errorf("after a further deposit to the bond's address the owner has %s", got)
	}
	c.Accepts(rival, lockCommand(c.Cluster, 0, "usdt.eth", "2000000"))
}

func TestBondReplacedBeforeItsConversion(t *testing.T) {
	c, bond, owner, rival := bondBeforeListing(t, 2)
	sendICP(&c, bond, "200000")
	c.State.Version, c.State.Converting = 3, &Conversion{From: bond}
	c.Accepts(rival, lockCommand(c.Cluster, 0, "usdt.eth", "2000000"))
	if LendingOf(c.State).SupplyShares(owner, "icp").IsZero() {
		t.Error("the previous owner lost the deposit")
	}
}

func TestForwardedDepositStaysReversible(t *testing.T) {
	c, bond, owner, _ := bondBeforeListing(t, 2)
	f := c.InflowTo(bond, "btc", PurposeSupply, "1000000")
	c.All(KindInflow, f)
	c.VoteRules(3)
	a := At(&c.State.Accounts, owner)
	if at := a.Position("btc"); at.Supply != Num("1000000") || !LendingOf(c.State).Collateral(a, at).IsZero() {
		t.Fatalf("the owner has %s, of which %s is collateral before it is final", at.Supply, LendingOf(c.State).Collateral(a, at))
	}
	c.Undo(f)
	if !LendingOf(c.State).SupplyShares(owner, "btc").IsZero() || At(&c.State.Accounts, bond).Indebted() {
		t.Errorf("after the reversal the owner has %+v and the bond %+v", At(&c.State.Accounts, owner).Positions, At(&c.State.Accounts, bond).Positions)
	}
}

// The deposit went to an address that a bond got under rules 2, and was credited to its owner.
func TestReturningDepositToBondAddressIsCreditedOnce(t *testing.T) {
	c, bond, owner, rival := bondBeforeListing(t, 2)
	c.VoteRules(3)
	c.RefreshFees()
	w := ETHWallet(8)
	c.Accepts(w, c.Payout(address.ActionWithdraw, "usdt.eth", LendingOf(c.State).SuppliedIn(owner, "usdt.eth").String(), PayeeETH, "10000000"))
	c.Settle()
	f := c.InflowTo(bond, "btc", PurposeSupply, "50000000")
	c.All(KindInflow, f)
	c.WithdrawBTC(w, "50000000")
	c.Tick(1000)
	c.Undo(f)
	c.Pay(c.Payment())
	c.Mine(Bitcoin, core.ReversalWindow)
	c.Refresh()
	c.Accepts(rival, writeOffOf(c.Cluster, w, "btc"))
	f.Height, f.Block = At(&c.State.Tips, Bitcoin).Height, "block-3"
	c.All(KindInflow, f)
	if has := c.HoldsBTC(owner); Num("100000").Less(has) {
		t.Errorf("the owner was paid the deposit and has %s again; the deficit is %s", has, At(&c.State.Pools, "btc").Deficit)
	}
}

// The deposit reached the bond's own pool, and leaves with the bond when that is replaced.
func TestDepositInReplacedBondStaysReversible(t *testing.T) {
	c, _, owner := Lent(t, UnderRules(3))
	rival := BTCWallet(9)
	c.Deposit(c.Open(rival), "btc", PurposeSupply, "100000000")
	bond := c.State.BondID(c.State.Epoch().Members[0].ID, "btc")
	c.State.Version = 2
	NewExecution(c.State).Custody().WatchAccount(bond) // as when a chain is listed
	c.State.Version = 3
	f := c.InflowTo(bond, "btc", PurposeSupply, "1000000")
	c.All(KindInflow, f)
	c.Accepts(owner, lockCommand(c, 0, "btc", "1000000"))
	c.Accepts(rival, lockCommand(c, 0, "btc", "5000000"))
	if got := LendingOf(c.State).Unfinal(At(&c.State.Accounts, AccountOf(c, owner)), "btc"); got != Num("1000000") {
		t.Errorf("%s of the owner's supply is not final", got)
	}
	c.Undo(f)
	if got := LendingOf(c.State).SuppliedIn(bond, "btc"); got != Num("5000000") {
		t.Errorf("after the reversal the new bond has %s", got)
	}
}
