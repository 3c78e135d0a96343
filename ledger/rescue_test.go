package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
)

func TestRescuedBitcoinIsNoCollateralUntilItIsFinal(t *testing.T) {
	playFailingLoan(t, "usdc.sol", "eth", func(l failingLoan) {
		l.carry(stop("btc", FlagPaused))
		l.send("btc", 500_000)
		l.fallTo(58)
		l.liftFlag(FlagPaused)
		l.pass(15_000)
		id := l.borrower.id
		if lendingOf(l.s).SupplyShares(id, "btc").IsZero() {
			l.fail("the coins are not supplied", "%+v", l.s.Suspense.at(id+"/btc"))
		}
		if most := l.s.MaxBorrow(id, l.debt); !most.IsZero() {
			l.fail("a deposit that can be undone gives borrowing power", "%s", most)
		}
		if why, _ := l.s.LiquidationDelay(id); why != DelayDeposit {
			l.fail("the coins do not protect the loan", "the delay is %q", why)
		}
		l.settle()
		if l.s.MaxBorrow(id, l.debt).IsZero() {
			l.fail("a final deposit gives no borrowing power", "%+v", l.s.Accounts.at(id))
		}
	})
}

// A bond can have addresses from rules version 2. What is sent there goes to its owner.
func TestDepositToABondsAddressDoesNotProtectTheBond(t *testing.T) {
	needsRules3(t)
	c, lender, borrower, _, _ := bonded(t, "", "")
	owner := btcWallet(8)
	c.deposit(c.open(owner), "btc", PurposeSupply, "110000000")
	c.accepts(owner, c.lock(0, "btc", "100000000"))
	c.refresh()
	c.accepts(lender, c.liquidate(borrower, "max", "", "0")) // The bond takes over the loss.
	bond := c.s.BondID(c.s.Epoch().Members[0].ID, "btc")
	c.s.Version = 2
	(&execution{s: c.s}).custody().WatchAccount(bond) // as when a chain is listed
	c.s.Version = 3
	c.voted(stop("usdt.eth", FlagHalt))
	c.all(KindInflow, c.inflowTo(bond, "usdt.eth", PurposeRepay, "40000000000"))
	c.btcAt("1000000000000")
	c.tick(120_000)
	c.btcAt("1000000000000")
	if _, code := lendingOf(c.s.View()).Liquidate(accountOf(c, lender), bond, "usdt.eth", "btc", fixed.Max); code != OK {
		t.Errorf("a liquidation of the bond is answered with %s", code)
	}
}
