package ledger_test

import (
	"flag"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
)

var (
	wholeFor  = flag.Duration("whole.for", 0, "run TestWholeLedger, TestGreedyUser or TestUnluckyBorrower on new seeds for this long")
	wholeSeed = flag.Uint64("whole.seed", 0, "replay one run of TestWholeLedger, TestGreedyUser or TestUnluckyBorrower, and shrink it if it fails")
)

// Both tests continue until they have reached their goals, so a change of the ledger that reshuffles the
// runs changes only how long they take. The limits are many times what they usually need.
const (
	mostWholeRuns  = 1_000
	mostDefectRuns = 5_000
)

// leastWholeRuns are made in any case. Only the long series continues until it has reached its goals.
var leastWholeRuns = series.Of[uint64](3, 16)

// firstWholeSeed is fixed unless RAPID_SEED selects another series.
func firstWholeSeed() uint64 {
	chosen, _ := strconv.ParseUint(os.Getenv("RAPID_SEED"), 10, 64)
	return max(chosen, 1) * 1_000_000
}

// TestWholeLedger draws from every action, attestation and proposal on all chains. Nothing may
// break, every state must load again, and honest users must be served in the end.
func TestWholeLedger(t *testing.T) {
	t.Parallel()
	reached, failed := wholeCoverage{}, map[string]bool{}
	play := func(r wholeRun) {
		trace, failure := r.play(reached)
		switch {
		case failure.kind == "":
		case failed[failure.kind]:
			t.Errorf("seed %d: %s: %s", r.seed, failure.kind, failure.detail)
		default:
			failed[failure.kind] = true
			t.Errorf("seed %d: %s: %s\nreplay and shrink it with: go test ./ledger -run 'TestWholeLedger$' -whole.seed %d\n%s",
				r.seed, failure.kind, failure.detail, r.seed, strings.Join(trace, "\n"))
		}
	}
	if *wholeSeed != 0 {
		r := wholeRun{seed: *wholeSeed}
		if _, failure := r.play(reached); failure.kind != "" {
			play(r.shrink(failure.kind, wholeRun.play))
		}
		return
	}

	wanted := wantedCoverage(t)
	if !series.Long() {
		clear(wanted)
	}
	missing := func() (names []string) {
		for key, name := range wanted {
			if !reached[key] {
				names = append(names, name)
			}
		}
		slices.Sort(names)
		return names
	}
	first, runs, deadline := firstWholeSeed(), uint64(0), time.Now().Add(*wholeFor)
	if *wholeFor > 0 {
		first = rand.Uint64N(1 << 40)
	}
	for ; time.Now().Before(deadline) || !t.Failed() && (runs < leastWholeRuns || runs < mostWholeRuns && len(missing()) > 0); runs++ {
		// Reloading takes most of the time, so the runs that only complete the coverage do less of it.
		// Those with escrow loans are slower too, and are made only for their own goals.
		r := wholeRun{seed: first + runs, quick: runs >= leastWholeRuns && *wholeFor == 0}
		if r.quick && !slices.ContainsFunc(missing(), r.mayReach) {
			continue
		}
		if !r.quick || !r.hasEscrows() || slices.ContainsFunc(escrowGoals, func(goal string) bool { return !reached[goal] }) {
			play(r)
		}
	}
	t.Logf("%d runs from seed %d", runs, first)
	if names := missing(); len(names) > 0 && !t.Failed() {
		t.Errorf("these never succeeded in %d runs; add an operation to wholeTopics that draws them: %s", runs, strings.Join(names, ", "))
	}
}

// TestWholeLedgerMigrates makes runs that migrate from each old version in turn, with payments in flight on every chain.
func TestWholeLedgerMigrates(t *testing.T) {
	t.Parallel()
	play := func(r wholeRun, reached wholeCoverage) ([]string, wholeFailure) {
		r.migratesFrom, r.quick = FirstRules+r.seed%(NewestRules-2), true
		r.seed = r.seed*7 + r.seed/5 // Otherwise a version would always meet the same features.
		return r.play(reached)
	}
	goals := []string{migratedWhilePaying(Bitcoin), migratedWhilePaying(Ethereum), migratedWhilePaying(Solana), migratedWhilePaying(ICP)}
	playUntil(t, play, 0, series.Of[uint64](5, 40), mostWholeRuns, series.Of(nil, goals))
}

// TestWholeLedgerFindsKnownDefects proves the reach of the generator. Rules version 2 keeps three
// defects that each need a sequence of several users' and members' commands, and the generator
// must find them without a script.
func TestWholeLedgerFindsKnownDefects(t *testing.T) {
	series.LongTest(t, "makes dozens of runs")
	t.Parallel()
	reached, first := wholeCoverage{}, firstWholeSeed()
	missing := []string{defectBondDeposit, defectLoanUnlisted, defectSweepBreaks}
	for run := uint64(0); run < mostDefectRuns && len(missing) > 0; run++ {
		if trace, failure := (wholeRun{seed: first + run, frozenRules: 2}).play(reached); failure.kind != "" {
			t.Fatalf("seed %d: %s: %s\n%s", first+run, failure.kind, failure.detail, strings.Join(trace, "\n"))
		}
		missing = slices.DeleteFunc(missing, func(defect string) bool {
			if reached[defect] {
				t.Logf("run %d: %s", run+1, defect)
			}
			return reached[defect]
		})
	}
	if len(missing) > 0 {
		t.Errorf("%d runs did not find: %q", mostDefectRuns, missing)
	}
}

// playUntil makes a minimum number of runs, and as many more as it takes to reach all goals.
func playUntil(t *testing.T, play func(wholeRun, wholeCoverage) ([]string, wholeFailure), frozenRules, least, most uint64, goals []string) {
	reached, missing := wholeCoverage{}, slices.Clone(goals)
	for run := uint64(0); !t.Failed() && (run < least || len(missing) > 0); run++ {
		if run == most {
			t.Fatalf("%d runs did not reach: %q", run, missing)
		}
		playReported(t, wholeRun{seed: firstWholeSeed() + run, frozenRules: frozenRules}, play, reached)
		missing = slices.DeleteFunc(missing, func(goal string) bool {
			if reached[goal] {
				t.Logf("run %d: %s", run+1, goal)
			}
			return reached[goal]
		})
	}
}

func playReported(t *testing.T, r wholeRun, play func(wholeRun, wholeCoverage) ([]string, wholeFailure), reached wholeCoverage) {
	if trace, failure := play(r, reached); failure.kind != "" {
		t.Errorf("seed %d: %s: %s\n%s", r.seed, failure.kind, failure.detail, strings.Join(trace, "\n"))
	}
}
