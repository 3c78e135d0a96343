package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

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
