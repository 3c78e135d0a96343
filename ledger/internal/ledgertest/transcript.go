package ledgertest

import (
	"bytes"
	"crypto/sha256"
	"encoding/gob"
	"flag"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/transcript"
)

// With -transcript, the tests write their log entries for the differential test in package recorded.
// Every cluster then begins under -rules at the latest, so a test of a newer feature may fail. Its
// entries show that the feature is absent.
var (
	transcriptFile  = flag.String("transcript", "", "file to which the log entries of the tests are written")
	TranscriptRules = flag.Uint64("transcript.rules", ledger.NewestRules, "newest rules version in the transcript")
	transcriptLimit = flag.Int("transcript.limit", 1_500, "number of entries or clusters after which the process exits")
)

func Transcribing() bool { return *transcriptFile != "" }

// LatestRules returns the version to which a test upgrades its cluster. It is the newest one, or the last
// release's in the differential test.
func LatestRules() uint64 { return *TranscriptRules }

// InitialRules returns the version with which a cluster begins whose test asks for the given one.
func InitialRules(version uint64) uint64 {
	if !Transcribing() {
		return version
	}
	// Some tests draw clusters until one has a chain that older rules lack.
	if clustersBegun.Add(1) > int64(*transcriptLimit) {
		os.Exit(1)
	}
	return min(version, *InitialVersion)
}

var clustersBegun atomic.Int64

var transcriber struct {
	sync.Mutex
	out     *gob.Encoder
	states  []*ledger.State     // after each entry
	reached map[ledger.Hash]int // the index of the entry with a head
	applied int                 // entries, with the repeated ones
	hashed  int                 // bytes of the states that were hashed
}

// Transcribed applies a log entry to a state, and adds it to the transcript if there is one.
func Transcribed(s *ledger.State, e transcript.Entry, apply func() ledger.Result) ledger.Result {
	if !Transcribing() {
		return apply()
	}
	before := s.View()
	r := apply()
	if s.Height == before.Height || s.Needs() > *TranscriptRules {
		return r
	}
	w := &transcriber
	w.Lock()
	defer w.Unlock()
	if w.out == nil {
		w.out, w.reached = gob.NewEncoder(Must(os.Create(*transcriptFile))), map[ledger.Hash]int{}
	}
	// Property tests repeat their fixtures, some tests wait for what older rules never do, and some have huge states.
	if w.applied++; w.applied > 4**transcriptLimit || len(w.states) == *transcriptLimit || w.hashed > *transcriptLimit*100_000 {
		os.Exit(1)
	}
	// Two entries with the same head can still differ, if the test has changed the state directly.
	if i, repeated := w.reached[s.Head]; repeated && sameState(w.states[i], s) {
		return r
	}
	var known bool
	if e.Follows, known = w.reached[before.Head]; !known || !sameState(w.states[e.Follows], before) {
		e.Snapshot = snapshotBytes(before)
		if _, err := ledger.ReadState(bytes.NewReader(e.Snapshot)); err != nil {
			return r // The test has broken the state on purpose.
		}
	}
	e.Code, e.Head = string(r.Code), s.Head
	notable := func(e ledger.Event) bool { return !strings.HasPrefix(e.Name, "price") }
	if r.Request != nil || slices.ContainsFunc(r.Events, notable) || len(w.states)%32 == 0 {
		snapshot := snapshotBytes(s)
		hash := sha256.Sum256(snapshot)
		e.State, w.hashed = hash[:], w.hashed+len(snapshot)
	}
	w.reached[s.Head], w.states = len(w.states), append(w.states, s.View())
	if err := w.out.Encode(e); err != nil {
		panic(err)
	}
	return r
}

// sameState is quick for two views of a state that has not changed, because they share their tables.
func sameState(a, b *ledger.State) bool {
	return reflect.DeepEqual(a, b) || bytes.Equal(snapshotBytes(a), snapshotBytes(b))
}

func snapshotBytes(s *ledger.State) []byte {
	var b bytes.Buffer
	if err := s.Encode(&b); err != nil {
		panic(err)
	}
	return b.Bytes()
}
