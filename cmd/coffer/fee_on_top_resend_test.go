package main

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// The user interrupts a payment, and repeats it with --fee-on-top. The pending request deducts the fee from the
// amount, so the second command must not succeed as if the payee received the amount in full.
func TestFeeOnTopIsNotSatisfiedByARequestWithoutIt(t *testing.T) {
	b := newBorrower(t)
	b.Deposit(b.openAccount(), "btc", ledger.PurposeSupply, 100_000_000)
	line := strings.Fields("withdraw 0.01 btc --to " + btcPayee)
	b.interrupt(line...)
	out, code := runCoffer(t.Context(), append(line, "--fee-on-top")...)
	b.Settle()
	if o := newestPayout(b.Cluster); code == 0 && o.Net.Less(fixed.New(1_000_000)) {
		t.Errorf("exit code 0, but the payee receives %s of 1000000 satoshis:\n%s", o.Net, out)
	}
}
