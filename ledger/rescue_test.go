package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func TestRescuedBitcoinIsNoCollateralUntilItIsFinal(t *testing.T) {
	playFailingLoan(t, "usdc.sol", "eth", func(l failingLoan) {
		l.carry(StopProposal("btc", FlagPaused))
		l.send("btc", 500_000)
		l.fallTo(58)
		l.liftFlag(FlagPaused)
		l.pass(15_000)
		id := l.borrower.id
		if LendingOf(l.s).SupplyShares(id, "btc").IsZero() {
			l.fail("the coins are not supplied", "%+v", At(&l.s.Suspense, id+"/btc"))
		}
		if most := l.s.MaxBorrow(id, l.debt); !most.IsZero() {
			l.fail("a deposit that can be undone gives borrowing power", "%s", most)
		}
		if why, _ := l.s.LiquidationDelay(id); why != DelayDeposit {
			l.fail("the coins do not protect the loan", "the delay is %q", why)
		}
		l.settle()
		if l.s.MaxBorrow(id, l.debt).IsZero() {
			l.fail("a final deposit gives no borrowing power", "%+v", At(&l.s.Accounts, id))
		}
	})
}

// A bond can have addresses from rules version 2. What is sent there goes to its owner.
func TestDepositToABondsAddressDoesNotProtectTheBond(t *testing.T) {
	NeedsRules3(t)
	c, lender, borrower, _, _ := bonded(t, "", "")
	owner := BTCWallet(8)
	c.Deposit(c.Open(owner), "btc", PurposeSupply, "110000000")
	c.Accepts(owner, lockCommand(c, 0, "btc", "100000000"))
	c.Refresh()
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0")) // The bond takes over the loss.
	bond := c.State.BondID(c.State.Epoch().Members[0].ID, "btc")
	c.State.Version = 2
	NewExecution(c.State).Custody().WatchAccount(bond) // as when a chain is listed
	c.State.Version = 3
	c.Voted(StopProposal("usdt.eth", FlagHalt))
	c.All(KindInflow, c.InflowTo(bond, "usdt.eth", PurposeRepay, "40000000000"))
	btcAt(c, "1000000000000")
	c.Tick(120_000)
	btcAt(c, "1000000000000")
	if _, code := LendingOf(c.State.View()).Liquidate(AccountOf(c, lender), bond, "usdt.eth", "btc", fixed.Max); code != OK {
		t.Errorf("a liquidation of the bond is answered with %s", code)
	}
}
