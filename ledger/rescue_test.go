package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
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

// failWithDeficitIn sends coins during a halt, and has the loan written off together with another
// one, which leaves a deficit in the pool of those coins.
func (l failingLoan) failWithDeficitIn(asset string, usd ...uint64) {
	other := failingLoan{wholeWorld: l.wholeWorld, lender: l.lender, debt: asset, collateral: l.collateral}
	other.borrower, _ = l.openAs(ETHWallet(3).ID)
	l.supply(l.lender.id, asset, l.worth(asset, 5_000_000))
	other.send(l.collateral, 500_000)
	l.settle()
	l.accepted("loan", l.ask(other.borrower, l.plainPayout(address.ActionBorrow, asset, l.worth(asset, 250_000), payeePlain)))
	l.settle()
	l.carry(StopProposal("", FlagHalt))
	for _, amount := range usd {
		l.send(asset, amount)
	}
	l.fallTo(58)
	l.writeOff()
	other.writeOff()
	if !At(&l.s.Pools, asset).Impaired.Open {
		l.fail("the pool has no deficit limit", "%+v", At(&l.s.Pools, asset))
	}
}

// A liquidation counts debt with a stale price at half its value. That must not decide what is released.
func TestStaleDebtPriceDoesNotReleaseCoinsThatTheLoanNeeds(t *testing.T) {
	playWriteOff(t, "usdc.sol", "btc", func(l failingLoan) {
		l.failWithDeficitIn("icp", 60_000)
		l.unpriced[l.debt] = true
		l.pass((l.s.Params.LiquidationAge + 1) * 1000)
		l.liftFlag(FlagHalt)
		l.settle()
		l.wantDeficit(0, 0)
		l.ask(l.borrower, l.plainPayout(address.ActionClaim, "icp", At(&l.s.Suspense, l.borrower.id+"/icp").Amount, payeePlain))
		if h, _ := l.s.Health(l.borrower.id); !h.Healthy() {
			l.fail("the borrower claims what backs the debt", "%s of collateral is left for %s of debt", h.CollValue, h.DebtValue)
		}
	})
}

// Later collateral keeps the account healthy, so the health factor alone asks for none of the coins.
func TestCoinsInAPoolWithADeficitReinstateDebtOnce(t *testing.T) {
	playWriteOff(t, "usdc.sol", "btc", func(l failingLoan) {
		l.failWithDeficitIn("icp", 10_500, 10_500) // Each pays 10,000 USD after the liquidation bonus.
		l.pass(1_000)
		l.send("btc", 200_000)
		l.liftFlag(FlagHalt)
		l.settle()
		l.wantDeficit(20_000, 21_000)
	})
}
