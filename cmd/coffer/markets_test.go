package main

import (
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

func TestMarketsNameEachRestrictionOnce(t *testing.T) {
	c, _ := newLendingCLI(t)
	if text := c.prints("markets"); strings.Contains(text, "NO_LIQUIDITY") {
		t.Errorf("empty pools are reported: %s", text)
	}
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 1_000_000_000)
	c.succeeds("borrow 99999.5 usdt.eth --to " + ethPayee)
	c.prints("markets", "NO_LIQUIDITY")
	c.Tick(time.Hour)
	if text := c.prints("markets", "all pools"); strings.Count(text, "unavailable: a price") != 1 {
		t.Errorf("stale prices are not reported once: %s", text)
	}
}
