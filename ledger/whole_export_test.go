package ledger

import "testing"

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
