package main

import (
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
)

// Each run with --once has to read the earlier refunds again. Ten resting loans must not use up its attempts.
func TestLiquidatorReachesALoanBehindThoseThatRest(t *testing.T) {
	c := newEscrowCLI(t)
	lend := func(amount string) string {
		id := c.accountOf(strings.Replace(c.openLine(), "open 10000", "open "+amount, 1))
		c.GrantEscrow(id)
		return id
	}
	for range 10 {
		lend("2000")
	}
	small := lend("500")
	c.Mine(ledger.Bitcoin, escrow.MinBlocks+200)
	c.Wait(0)
	const bot = "liquidator --with eth --once --escrow --escrow-to " + btcPayee
	c.succeeds(bot)
	c.Wait(time.Hour + time.Minute)
	var stdout string
	for range 5 {
		if stdout, _ = c.succeeds(bot); strings.Contains(stdout, "liquidated the escrow loan "+small) {
			return
		}
	}
	t.Errorf("a due loan was not tried in five rounds:\n%s", stdout)
}
