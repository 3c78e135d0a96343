package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func (l failingLoan) openEtherSweep() {
	to := l.s.AddressesOf(l.borrower.id, Ethereum, PurposeSupply)[0]
	l.transfer(to, "eth", l.worth("eth", 100))
	for i := 0; CustodyOf(l.s).Senders.At(to.Address).Open == 0 && i < 30; i++ {
		l.reportBlocks()
		l.countEther()
		l.pass(1_000)
	}
}

func (l failingLoan) liquidation() Code {
	return l.ask(l.lender, address.Command{
		Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(l.borrower.id)), Pool: l.debt, Amount: l.s.Grammar().MaxAmount(l.debt),
		CollateralPool: l.collateral, MaxFee: l.units(l.collateral, Num("0")),
	})
}

// The ether was sent during a member's pause, and cannot be counted until the earlier sweep is final.
func TestEtherProtectsALoanUntilTheHeldUpSweepIsFinal(t *testing.T) {
	playFailingLoan(t, "usdt.eth", "eth", func(l failingLoan) {
		l.openEtherSweep()
		l.say(l.member(), KindPause, Pause{Seconds: 600})
		l.send("eth", 500_000)
		l.fallTo(58)
		if code := l.liquidation(); code != Grace {
			l.fail("the pause does not protect", "%s", code)
		}
		l.pass(300_000)
		l.pass(240_000)
		if code := l.liquidation(); code == OK {
			l.fail("liquidated when the pause ends", "%d sweeps are open", l.s.Live.Len()+l.s.Queue.Len())
		}
		for range 4 {
			l.pass(15_000)
			l.estimate()
			for _, b := range l.payments() {
				l.confirm(b, true)
			}
			if code := l.liquidation(); code != Grace {
				l.fail("liquidated before the ether is counted", "%s", code)
			}
		}
		l.settle()
		if code := l.liquidation(); code != Healthy {
			l.fail("the ether does not cure the loan", "%s", code)
		}
	})
}
