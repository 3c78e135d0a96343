package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func TestRetriesDoNotPostponeTheCancellationOfANonceGap(t *testing.T) {
	for _, version := range []uint64{4, NewestRules} {
		c, _, _, b := Borrowed(t, UnderRules(version))
		waitAtFee(c, 38, Gwei, Gwei)
		minutes := 0
		for _, a := c.Newest(b); !a.Cancels() && minutes < 120; _, a = c.Newest(b) {
			c.FeeRate(Ethereum, Gwei, Gwei) // The prices go stale.
			c.Tick(60_000)
			minutes++
		}
		if minutes > 25 {
			t.Errorf("version %d: canceled after %d minutes", version, minutes)
		}
	}
}

func TestAnAdequateFeeIsNotStuck(t *testing.T) {
	c, _, _, b := Borrowed(t, UnderRules(NewestRules))
	for range 40 {
		_, a := c.Newest(b)
		waitAtFee(c, 3, Gwei, a.Ethereum.Tip+1)
	}
	if b, _ = c.Newest(b); b.Stuck == 0 {
		t.Fatal("the fee is below its limit")
	}
	waitAtFee(c, 30, Gwei, Gwei)
	if b, _ = c.Newest(b); b.Stuck != 0 {
		t.Error("the batch is still stuck at its fee cap after fees have fallen")
	}
}
