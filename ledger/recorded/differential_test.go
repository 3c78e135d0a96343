package recorded

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
)

var (
	differential = flag.Bool("differential", false, "compare the ledger with that of the last release")
	wholeRuns    = flag.Int("differential.runs", series.Of(3, 30), "thousands of generated entries to compare under each version; a run makes about one thousand")
	transcripts  = flag.String("differential.dir", "", "directory that keeps the transcripts for later runs; delete it after changing the ledger")
)

const (
	repository    = "../.."
	replayProgram = "ledger/recorded/internal/replay"
)

// scenarioPackages are the packages whose tests use package ledgertest, and so write tapes and transcripts.
var scenarioPackages = []string{"./ledger", "./ledger/internal/payouts"}

// scenariosFrom is the oldest version under which the scenario tests are compared. The short form needs only the last
// released one, because a change that lacks its version check also shows under that version.
var scenariosFrom = series.Of(released, ledger.FirstRules)

// withLongTests returns the environment in which no test of scenarioPackages is skipped for its length.
func withLongTests() []string { return append(os.Environ(), "COFFER_LONG=1") }

// TestSameResultsAsRelease has the tests of scenarioPackages write their log entries under each released
// version, and applies them to the ledger of the last release. Every head must agree, and so must the states.
// Unlike the recorded logs, these entries include each scenario that was written after the release.
func TestSameResultsAsRelease(t *testing.T) {
	if !*differential {
		t.Skip("this test takes minutes; run it with -differential")
	}
	source := t.TempDir()
	archive := filepath.Join(source, "source.tar")
	run(t, repository, "git", "archive", "--output", archive, lastRelease)
	run(t, source, "tar", "-xf", archive)
	copyDirectories(t, source, replayProgram, "ledger/internal/transcript")

	counts := replayAll(t, buildReplay(t, source), transcribe(t, ""))
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%7d %s", counts[what], what)
	}
	// Tests may fail under older rules, so only these figures show that they got anywhere.
	least := map[string]int{}
	for v := ledger.FirstRules; v <= released; v++ {
		least[fmt.Sprint("generated entries under version ", v)] = 1_000 * *wholeRuns
	}
	for v := scenariosFrom; v <= released; v++ {
		least[fmt.Sprint("scenario entries under version ", v)] = 20_000
		least[fmt.Sprint("recoveries under version ", v)] = 5
		if v >= ledger.QuenchRules {
			least[fmt.Sprint("recoveries completed under version ", v)] = 2
		}
		if v >= ledger.CompleteRecovery.Since() {
			least[fmt.Sprint("complete recoveries under version ", v)] = 5
		}
		for from := ledger.FirstRules; from < v; from++ {
			least[fmt.Sprintf("upgrades from version %d to %d", from, v)] = 2
		}
	}
	for what, want := range least {
		if counts[what] < want {
			t.Errorf("%d %s were compared, want at least %d", counts[what], what, want)
		}
	}
}

// job is one run of a test, and the file with its log entries.
type job struct {
	kind    string // "scenario" or "generated"
	pkg     string
	program string // the package's compiled tests
	args    []string
	file    string
}

// transcribe runs each test of scenarioPackages that matches a pattern under each released version. Each run is
// a process of its own, because a test of a newer feature may panic or never end.
func transcribe(t *testing.T, pattern string) []job {
	t.Helper()
	dir := *transcripts
	if dir == "" {
		dir = t.TempDir()
	}
	var jobs []job
	selected := regexp.MustCompile(pattern)
	for _, pkg := range scenarioPackages {
		program := filepath.Join(t.TempDir(), "tests")
		run(t, repository, "go", "test", "-c", "-o", program, pkg)
		tests := strings.Fields(run(t, filepath.Join(repository, pkg), program, "-test.list", "^Test"))
		tests = slices.DeleteFunc(tests, func(test string) bool { return !selected.MatchString(test) })
		for v := ledger.FirstRules; v <= released; v++ {
			add := func(kind, name, test string, more ...string) {
				jobs = append(jobs, job{
					kind: kind, pkg: pkg, program: program,
					args: append([]string{"-test.run", "^" + test + "$", "-test.short", "-rules", fmt.Sprint(v), "-transcript.rules", fmt.Sprint(released)}, more...),
					file: filepath.Join(dir, fmt.Sprintf("%d-%s-%s.gob", v, filepath.Base(pkg), name)),
				})
			}
			for _, test := range tests {
				if test != "TestTranscribeWholeLedger" {
					if v >= scenariosFrom {
						add("scenario", test, test)
					}
					continue
				}
				for seed := range *wholeRuns + max(*wholeRuns/10, 3) { // Runs vary in length, so a few more reach the minimum.
					add("generated", fmt.Sprint("whole-", seed), test, "-transcript.seed", fmt.Sprint(seed), "-transcript.limit", "10000")
				}
			}
		}
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	inParallel(jobs, func(next <-chan job) {
		for j := range next {
			if _, err := os.Stat(j.file); err == nil {
				continue
			}
			if err := os.WriteFile(j.file, nil, 0o644); err != nil { // A test without a cluster writes nothing.
				t.Error(err)
			}
			cmd := exec.Command(j.program, append(j.args, "-transcript", j.file, "-rapid.seed", "1", "-rapid.nofailfile", "-test.timeout", "3m")...)
			cmd.Dir, cmd.Env = filepath.Join(repository, j.pkg), withLongTests()
			if err := cmd.Run(); cmd.ProcessState == nil || !cmd.ProcessState.Exited() {
				t.Errorf("%s: %v", cmd, err)
			}
		}
	})
	return jobs
}

// replayAll passes the transcripts through a replay program, reports the differences, and returns the
// sums of what the program has counted.
func replayAll(t *testing.T, program string, jobs []job) map[string]int {
	t.Helper()
	var mu sync.Mutex
	counts := map[string]int{}
	inParallel(jobs, func(next <-chan job) {
		cmd := exec.Command(program)
		names, feed := io.Pipe()
		cmd.Stdin, cmd.Stderr = names, os.Stderr
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Error(err)
			return
		}
		defer func() { _, _ = feed.Close(), cmd.Wait() }() // A crash shows as a missing report.
		reports := json.NewDecoder(bufio.NewReader(out))
		for j := range next {
			var r struct {
				Counts     map[string]int
				Difference string
			}
			if _, err = fmt.Fprintln(feed, j.file); err == nil {
				err = reports.Decode(&r)
			}
			if err != nil {
				t.Errorf("replay of %s: %v", filepath.Base(j.file), err)
				return
			}
			if r.Difference != "" {
				t.Errorf("%s\n\tin the entries of: go test %s -transcript FILE '%s'", r.Difference, j.pkg, strings.Join(j.args, "' '"))
			}
			mu.Lock()
			for what, n := range r.Counts {
				if strings.HasPrefix(what, "entries ") {
					what = j.kind + " " + what
				}
				counts[what] += n
			}
			mu.Unlock()
		}
	})
	return counts
}

// inParallel has one worker for each processor take the jobs.
func inParallel(jobs []job, worker func(next <-chan job)) {
	next := make(chan job, len(jobs))
	for _, j := range jobs {
		next <- j
	}
	close(next)
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() { worker(next) })
	}
	workers.Wait()
}

func buildReplay(t *testing.T, source string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "replay")
	run(t, source, "go", "build", "-o", program, "./"+replayProgram)
	return program
}

// copyDirectories copies directories of this repository into another source tree, over what is there.
func copyDirectories(t *testing.T, source string, directories ...string) {
	t.Helper()
	for _, dir := range directories {
		to := filepath.Join(source, dir)
		if err := os.RemoveAll(to); err != nil {
			t.Fatal(err)
		}
		if err := os.CopyFS(to, os.DirFS(filepath.Join(repository, dir))); err != nil {
			t.Fatal(err)
		}
	}
}

func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	var stderr strings.Builder
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, stderr.String())
	}
	return string(out)
}
