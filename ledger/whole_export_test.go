package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// wholeObserver is told of every command of a whole-ledger run.
var wholeObserver = func(*State, Result) {}

// PlayWholeLedger makes the n-th run of the whole-ledger test for a test outside this package, and
// calls observe after each command. rules is the version under which it stays; 0 draws one.
func PlayWholeLedger(t *testing.T, n, rules uint64, observe func(*State, Result)) {
	t.Helper()
	was := wholeObserver
	defer func() { wholeObserver = was }()
	wholeObserver = observe
	seed := firstWholeSeed() + n
	if _, failure := (wholeRun{seed: seed, quick: true, frozenRules: rules}).play(wholeCoverage{}); failure.kind != "" {
		t.Fatalf("seed %d: %s: %s", seed, failure.kind, failure.detail)
	}
}

// PlayReinstatement has a repayment of 60,000 USD count after debt was written off, calls observe
// after each command, and returns the borrower.
func PlayReinstatement(t *testing.T, observe func(*State, Result)) (borrower AccountID) {
	t.Helper()
	was := wholeObserver
	defer func() { wholeObserver = was }()
	wholeObserver = observe
	playWriteOff(t, "usdc.sol", "btc", func(l failingLoan) {
		borrower = l.borrower.id
		l.carry(StopProposal("", FlagHalt))
		l.send(l.debt, 60_000)
		l.writeOff()
		l.liftFlag(FlagHalt)
		l.settle()
	})
	return borrower
}
