package ledger_test

import (
	"flag"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/transcript"
)

var transcriptSeed = flag.Uint64("transcript.seed", 0, "the run that TestTranscribeWholeLedger makes")

// recoverWith applies a disaster recovery that enough members have signed.
func recoverWith(s *State, cert Certificate, gone []MemberID) (err error) {
	e := transcript.Entry{Command: Marshal(cert), Recovery: true}
	for _, m := range gone {
		e.Gone = append(e.Gone, m)
	}
	Transcribed(s, e, func() (r Result) {
		if r, err = s.Quench(cert, gone); err == nil {
			wholeObserver(s, r)
		}
		return r
	})
	return err
}

// recoverWithProof applies a complete recovery.
func recoverWithProof(s *State, p RecoveryProof) (r Result, err error) {
	Transcribed(s, transcript.Entry{Command: p.Command(), Complete: true}, func() Result {
		r, err = s.Recover(p)
		return r
	})
	return r, err
}

// TestTranscribeWholeLedger makes one run of the whole-ledger generator under -rules. Every other run
// votes for later rules, and one in three has disaster recoveries.
func TestTranscribeWholeLedger(t *testing.T) {
	if !Transcribing() {
		t.Skip("the differential test in package recorded runs it")
	}
	r := wholeRun{seed: firstWholeSeed() + *transcriptSeed, frozenRules: *InitialVersion}
	if *transcriptSeed%2 == 1 {
		r.extra = append(r.extra, func(w *wholeWorld) {
			if v := w.s.Version; v < *TranscriptRules && w.s.NewRules == nil {
				w.decideRules(v+1+w.rng.Uint64N(*TranscriptRules-v), false)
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
