// Package series separates the quick test suite from the long one. `go test ./...` skips the long tests and runs
// the start of each series. With COFFER_LONG=1, it runs everything in full (docs/contribute/testing.md).
package series

import (
	"flag"
	"os"
	"testing"
)

// Long reports whether the long suite is selected.
func Long() bool {
	value := os.Getenv("COFFER_LONG")
	return value != "" && value != "0" && value != "false"
}

// Short reports whether a test should take its shortest form: in the quick suite, and with -short, which the
// race detector's run combines with the long suite. Package variables are set before -short is parsed, so it does
// not affect them.
func Short() bool { return !Long() || flag.Parsed() && testing.Short() }

// Of returns the length of a series, or the cases that it consists of.
func Of[T any](short, long T) T {
	if Short() {
		return short
	}
	return long
}

// LongTest skips a test in the quick suite. Call it from the test function itself, because .ci/run finds the
// long tests by this call.
func LongTest(t *testing.T, reason string) {
	t.Helper()
	if !Long() {
		t.Skipf("this test %s; set COFFER_LONG=1 to run it", reason)
	}
}

// FewerChecks makes a package's rapid tests draw 20 cases instead of 100 in the quick suite, unless the user has
// chosen a number. Call it from TestMain.
func FewerChecks() {
	flag.Parse()
	chosen := os.Getenv("RAPID_CHECKS") != "" || testing.Short() // With -short, rapid draws a fifth by itself.
	flag.Visit(func(f *flag.Flag) { chosen = chosen || f.Name == "rapid.checks" })
	if chosen || Long() {
		return
	}
	if err := flag.Set("rapid.checks", "20"); err != nil {
		panic(err)
	}
}
