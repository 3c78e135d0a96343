package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

// liquidateDust has the empty account of a simple loan ask for 1,000 wei of a borrower's
// collateral, for which it would repay nothing.
func liquidateDust(t *testing.T, version uint64) (c *cluster, loan AccountID, code Code) {
	t.Helper()
	e := newEthers(t, underRules(version))
	c, borrower, w := e.cluster, btcWallet(2), btcWallet(50)
	c.deposit(c.open(ethWallet(1)), "usdt.eth", PurposeSupply, "100000000000")
	id := c.open(borrower)
	c.deposit(id, "btc", PurposeSupply, "200000") // 100 USD
	at := e.at(id, PurposeSupply)
	e.give(at, "10000000000000000")
	e.counts(at)
	c.settle()
	c.refresh()
	c.accepts(borrower, c.payout(address.ActionWithdraw, "eth", "9999999999999000", payeeETH, "1000000000000000"))
	c.accepts(borrower, c.borrowUSDT("74000000"))
	c.settle()
	loan = c.openLoan(w, 1)
	for range 7 { // BTC falls by 12 %, and the price is confirmed.
		c.prices("4400000000000", "250000000000", "100000000")
	}
	cmd := c.liquidate(borrower, "1", "", "0")
	cmd.CollateralPool, cmd.MaxFee = "eth", c.s.Grammar().Amount("eth", "0")
	return c, loan, c.ask(w, cmd, func(a *address.Command) {
		a.Account, a.Nonce = address.LoanID(c.s.Genesis.ClusterName(), w.id, 1), c.s.Accounts.at(loan).Nonce
	})
}

func TestPruningLoanThatHoldsDust(t *testing.T) {
	base, loan, code := liquidateDust(t, 2)
	dust := base.s.supplyShares(loan, "eth")
	if code != OK || dust.IsZero() {
		t.Fatalf("the liquidation under rules 2: %s, gained %s wei", code, dust)
	}
	settled := func(t *testing.T, c *cluster) {
		t.Helper()
		c.beat()
		c.restart()
		if c.loan(loan).Phase != LoanReturned || c.s.supplyShares(loan, "eth") != dust {
			t.Errorf("the loan is %s and holds %s wei", c.loan(loan).Phase, c.s.supplyShares(loan, "eth"))
		}
	}
	t.Run("pruned under rules 2", func(t *testing.T) {
		c := base.apart()
		c.t = t
		c.later(73 * hourMillis)
		if c.s.LoansReady.has(loan) || !c.failsUnderRules3() {
			t.Fatal("rules 2 indexed the loan")
		}
		c.restart()
		c.voteRules3()
		settled(t, c)
	})
	t.Run("pruned under rules 3", func(t *testing.T) {
		c := base.apart()
		c.t = t
		c.voteRules3()
		c.later(73 * hourMillis)
		settled(t, c)
	})
}
