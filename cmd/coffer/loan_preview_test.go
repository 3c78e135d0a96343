package main

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func TestPreviewsShowCostAndRisk(t *testing.T) {
	const warning = "Risk of liquidation"
	t.Chdir(t.TempDir())
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	loan := " usdt.eth --collateral 1 --to " + ethPayee + " --return-to " + btcPayee
	if text := c.prints("open-loan 20000"+loan, "Monthly cost about 16.6"); strings.Contains(text, warning) {
		t.Errorf("a health factor of 2 has a warning: %s", text)
	}
	// A utilization of 36% costs 1.8% a year.
	for _, line := range []string{"open-loan 36000" + loan, "open-loan 36000 --no-wallet" + loan, "borrow 36000 usdt.eth --to " + ethPayee} {
		c.prints(line, "Monthly cost about 54.0", "BTC falls to $45,000", warning, "about 10%")
	}
	e := newEscrowCLI(t)
	e.prints(strings.Replace(e.openLine(), "10000", "12000", 1), "about 40.00 USDT in interest", "BTC falls to", warning)
}
