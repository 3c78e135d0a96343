// Package recorded tests that the behavior of a released protocol version never changes.
// Its testdata directory holds logs for each released version, together with the results
// that were recorded for them: codes, events, transactions to sign, states and refusals.
// Every later binary must produce the same results under that version.
//
// The package contains only tests and their replay program. TestRecordedLogs replays the logs, and TestRecord
// records the logs of a new version. coverage_test.go lists what the logs of each version
// must exercise. TestSameResultsAsRelease compares the ledger with that of the last release on
// the log entries of today's tests, and TestVersionChecksAreNoticed measures what that catches.
// TestRecordedStatesMigrate migrates the states of the logs to the newest version.
package recorded

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/ledger"
)

// released is the newest protocol version that a release contains. Its logs never change.
const released = 6

// lastRelease is the commit of that release.
const lastRelease = "855e45a603aa3f056f133c356698f199bb53fc49"

// stateEvery is the number of log entries between recorded states.
const stateEvery = 100

// Log holds a cluster's log entries and their results. Many logs begin alike, so one may continue from a step of an
// earlier one.
type Log struct {
	Name    string `cbor:"1,keyasint"`
	Genesis []byte `cbor:"2,keyasint"` // CBOR; if empty, that of the log that it continues
	From    uint64 `cbor:"3,keyasint"` // index of that log
	Shared  uint64 `cbor:"4,keyasint"` // the number of entries taken from that log; if 0, From is unused
	Steps   []Step `cbor:"5,keyasint"`
}

// Step is one log entry with its result.
type Step struct {
	Command []byte `cbor:"1,keyasint"`
	Answer  []byte `cbor:"2,keyasint"`           // CBOR of code and events, of which Header.Result is the hash
	Plans   []Plan `cbor:"3,keyasint,omitempty"` // attempts that it planned
	State   []byte `cbor:"4,keyasint,omitempty"` // SHA-256 of the snapshot after it: every stateEvery commands, and after the last
}

// Plan is the data that members sign for an attempt, as their nodes build it.
type Plan struct {
	Batch   uint64   `cbor:"1,keyasint"`
	Attempt uint64   `cbor:"2,keyasint"`
	Bytes   []byte   `cbor:"3,keyasint"`           // unsigned transaction; empty for a test signature, an escrow, or if unbuildable
	Digests [][]byte `cbor:"4,keyasint"`           // what each key signs: a digest, or the whole message on Solana and ICP
	Refused bool     `cbor:"5,keyasint,omitempty"` // VerifySpend or VerifyEscrow rejects it
}

// place is the position after a number of entries of a log.
type place struct{ log, height uint64 }

func fileOf(version uint64) string {
	return filepath.Join("testdata", fmt.Sprintf("rules-%d.cbor.gz", version))
}

func read(file string) ([]Log, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	z, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if b, err = io.ReadAll(z); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	var logs []Log
	if err := ledger.Unmarshal(b, &logs); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return logs, nil
}

func write(file string, logs []Log) error {
	var b bytes.Buffer
	z, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if err != nil {
		return err
	}
	if _, err := z.Write(ledger.Marshal(logs)); err != nil {
		return err
	}
	if err := z.Close(); err != nil {
		return err
	}
	return os.WriteFile(file, b.Bytes(), 0o644)
}
