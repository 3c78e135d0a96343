// Package series sets the length of seeded test series. `go test ./...` runs the start of each, and
// `.ci/full series` sets COFFER_LONG to run all of it.
package series

import "os"

// Long reports whether the tests run their series in full.
func Long() bool { return os.Getenv("COFFER_LONG") != "" }

// Of returns the length of a series, or the cases that it consists of.
func Of[T any](short, long T) T {
	if Long() {
		return long
	}
	return short
}
