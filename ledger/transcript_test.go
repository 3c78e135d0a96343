package ledger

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
	"testing"

	"github.com/coffer-network/coffer/ledger/internal/transcript"
)

// With -transcript, the tests write their log entries for the differential test in package recorded.
// Every cluster then begins under -rules at the latest, so a test of a newer feature may fail. Its
// entries show that the feature is absent.
var (
	transcriptFile  = flag.String("transcript", "", "file to which the log entries of the tests are written")
	transcriptRules = flag.Uint64("transcript.rules", NewestRules, "newest rules version in the transcript")
	transcriptLimit = flag.Int("transcript.limit", 1_500, "number of entries or clusters after which the process exits")
	transcriptSeed  = flag.Uint64("transcript.seed", 0, "the run that TestTranscribeWholeLedger makes")
)

func transcribing() bool { return *transcriptFile != "" }

// initialRules returns the version with which a cluster begins whose test asks for the given one.
func initialRules(version uint64) uint64 {
	if !transcribing() {
		return version
	}
	// Some tests draw clusters until one has a chain that older rules lack.
	if clustersBegun.Add(1) > int64(*transcriptLimit) {
		os.Exit(1)
	}
	return min(version, *rules)
}

var clustersBegun atomic.Int64

var transcriber struct {
	sync.Mutex
	out     *gob.Encoder
	states  []*State     // after each entry
	reached map[Hash]int // the index of the entry with a head
	applied int          // entries, with the repeated ones
	hashed  int          // bytes of the states that were hashed
}

// transcribed applies a log entry to a state, and adds it to the transcript if there is one.
func transcribed(s *State, e transcript.Entry, apply func() Result) Result {
	if !transcribing() {
		return apply()
	}
	before := s.View()
	r := apply()
	if s.Height == before.Height || s.Needs() > *transcriptRules {
		return r
	}
	w := &transcriber
	w.Lock()
	defer w.Unlock()
	if w.out == nil {
		w.out, w.reached = gob.NewEncoder(must(os.Create(*transcriptFile))), map[Hash]int{}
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
		if _, err := ReadState(bytes.NewReader(e.Snapshot)); err != nil {
			return r // The test has broken the state on purpose.
		}
	}
	e.Code, e.Head = string(r.Code), s.Head
	notable := func(e Event) bool { return !strings.HasPrefix(e.Name, "price") }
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
func sameState(a, b *State) bool {
	return reflect.DeepEqual(a, b) || bytes.Equal(snapshotBytes(a), snapshotBytes(b))
}

func snapshotBytes(s *State) []byte {
	var b bytes.Buffer
	if err := s.Encode(&b); err != nil {
		panic(err)
	}
	return b.Bytes()
}

// recoverWith applies a disaster recovery that enough members have signed.
func recoverWith(s *State, cert Certificate, gone []MemberID) (err error) {
	e := transcript.Entry{Command: Marshal(cert), Recovery: true}
	for _, m := range gone {
		e.Gone = append(e.Gone, m)
	}
	transcribed(s, e, func() (r Result) {
		if r, err = s.Quench(cert, gone); err == nil {
			wholeObserver(s, r)
		}
		return r
	})
	return err
}

// TestTranscribeWholeLedger makes one run of the whole-ledger generator under -rules. Every other run
// votes for later rules, and one in three has disaster recoveries.
func TestTranscribeWholeLedger(t *testing.T) {
	if !transcribing() {
		t.Skip("the differential test in package recorded runs it")
	}
	r := wholeRun{seed: firstWholeSeed() + *transcriptSeed, frozenRules: *rules}
	if *transcriptSeed%2 == 1 {
		r.extra = append(r.extra, func(w *wholeWorld) {
			if v := w.s.Version; v < *transcriptRules && w.s.NewRules == nil {
				w.decideRules(v+1+w.rng.Uint64N(*transcriptRules-v), false)
			}
		})
	}
	if *transcriptSeed%3 == 2 {
		r.extra = append(r.extra, (*wholeWorld).recoverFromDisaster)
	}
	if _, failure := r.play(wholeCoverage{}); failure.kind != "" {
		t.Errorf("seed %d: %s: %s", r.seed, failure.kind, failure.detail)
	}
}
