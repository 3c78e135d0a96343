// Package failedsets counts, for each set of signers, the ECDSA sessions that failed in a late
// round, and decides whether the node avoids or refuses the set.
//
// The counts belong to one generation of key shares, so a refresh starts them again. Nothing else
// lowers them: a malicious signer learns from failures whether or not it also lets sessions succeed.
package failedsets

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/internal/signrules"
)

// File is in the node's directory and has one Failure on each line, as JSON. The node only appends
// to it and Clear only renames it, so they need no lock between them.
const File = "signing-failures.jsonl"

const (
	// No honest signer causes a rejection, so the first one counts. Three leave room for a hardware fault.
	rejectionsToAvoid  = 1
	rejectionsToRefuse = 3
	// A crash looks like an interruption only if it falls into round 8, one network delay of a
	// session that takes seconds. That is about one in twenty of the crashes during a session, so
	// three interruptions take some sixty of those, all with one set and one generation of shares.
	interruptionsToAvoid  = 3
	interruptionsToRefuse = 6
	// maxAbandoned is how many ECDSA sessions a node computes at once. One crash cannot exceed it.
	maxAbandoned = 64
)

// ID names a set of signers with one generation of key shares.
type ID struct {
	Key     string   `json:"key"`
	Epoch   uint64   `json:"epoch"`
	Try     uint64   `json:"try"`
	Members []string `json:"members"` // member IDs, in any order
}

func (id ID) key() string {
	return fmt.Sprintf("%s %020d %020d %s", id.Key, id.Epoch, id.Try, strings.Join(slices.Sorted(slices.Values(id.Members)), " "))
}

// Failure is one failed session.
type Failure struct {
	ID
	Names     []string  `json:"names"`
	Abandoned bool      `json:"abandoned"` // see tss.LateFailure
	Begun     time.Time `json:"begun"`
	Ended     time.Time `json:"ended"`
	Suspects  []string  `json:"suspects"` // names
	Reason    string    `json:"reason"`
}

// Set sums up the failures of one set.
type Set struct {
	ID
	Names         []string           `json:"names"`
	Standing      signrules.Standing `json:"standing"`
	Rejected      int                `json:"rejected"`
	Abandoned     int                `json:"abandoned"`
	Interruptions int                `json:"interruptions"` // abandoned sessions that ran at the same time count once
	Suspects      []string           `json:"suspects"`      // of the last failure, like Reason and Last
	Reason        string             `json:"reason"`
	Last          time.Time          `json:"last"`

	interrupted time.Time // when the last interruption was first seen
}

func (s *Set) add(f Failure) {
	s.ID, s.Names, s.Suspects, s.Reason, s.Last = f.ID, f.Names, f.Suspects, f.Reason, f.Ended
	if f.Abandoned {
		s.Abandoned++
		if f.Begun.After(s.interrupted) {
			s.Interruptions++
			s.interrupted = f.Ended
		}
	} else {
		s.Rejected++
	}
	switch {
	case s.Rejected >= rejectionsToRefuse || s.Interruptions >= interruptionsToRefuse || s.Abandoned > maxAbandoned:
		s.Standing = signrules.Refused
	case s.Rejected >= rejectionsToAvoid || s.Interruptions >= interruptionsToAvoid:
		s.Standing = signrules.Avoided
	default:
		s.Standing = signrules.Trusted
	}
}

// Log is the record of one node. It follows changes of the file, and is safe for concurrent use.
type Log struct {
	path string

	mu      sync.Mutex
	file    fs.FileInfo // when it was last read; nil if it did not exist
	saved   []Failure
	unsaved []Failure // could not be written; they count until the node restarts
	sets    map[string]Set
}

// Open returns the log in a node's directory.
func Open(dir string) (*Log, error) {
	l := &Log{path: filepath.Join(dir, File)}
	return l, l.reload()
}

// Add records a failure and returns the updated set. The failure counts even if there is an error.
func (l *Log) Add(f Failure) (Set, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.write(f)
	if err == nil {
		err = l.reload()
	}
	if err != nil {
		l.unsaved = append(l.unsaved, f)
		l.sum()
	}
	return l.sets[f.key()], err
}

// Standing returns how the node treats a set.
func (l *Log) Standing(id ID) signrules.Standing {
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = l.reload() // if the file cannot be read, the last counts apply
	if s, ok := l.sets[id.key()]; ok {
		return s.Standing
	}
	return signrules.Trusted
}

// Sets lists every set that has a failure, by key, generation and members.
func (l *Log) Sets() []Set {
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = l.reload() // if the file cannot be read, the last counts apply
	sets := []Set{}
	for _, key := range slices.Sorted(maps.Keys(l.sets)) {
		sets = append(sets, l.sets[key])
	}
	return sets
}

// Clear resets all counts, also in a running node. It returns where the old record was moved, or "" if there was
// none.
func (l *Log) Clear(now time.Time) (string, error) {
	aside := l.path + ".cleared-" + now.UTC().Format("20060102T150405.000")
	if err := atomicfile.Rename(l.path, aside); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	return aside, nil
}

func (l *Log) write(f Failure) error {
	line, err := json.Marshal(f)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(l.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	// The leading newline ends a line that a crash cut short.
	_, err = fmt.Fprintf(file, "\n%s", line)
	return errors.Join(err, file.Sync(), file.Close(), atomicfile.SyncDir(filepath.Dir(l.path)))
}

// reload reads the file if it has changed.
func (l *Log) reload() error {
	info, err := os.Stat(l.path)
	var text []byte
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if l.file == nil {
			return nil
		}
	case err != nil:
		return err
	case l.file != nil && os.SameFile(info, l.file) && info.Size() == l.file.Size():
		return nil
	default:
		if text, err = os.ReadFile(l.path); err != nil {
			return err
		}
	}
	l.file, l.saved = info, nil
	for line := range bytes.Lines(text) {
		var f Failure
		if json.Unmarshal(line, &f) == nil {
			l.saved = append(l.saved, f)
		}
	}
	l.sum()
	return nil
}

func (l *Log) sum() {
	l.sets = map[string]Set{}
	for _, f := range slices.Concat(l.saved, l.unsaved) {
		s := l.sets[f.key()]
		s.add(f)
		l.sets[f.key()] = s
	}
}
