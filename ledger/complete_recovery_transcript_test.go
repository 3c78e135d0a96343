package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/transcript"
)

// A refused recovery leaves no entry for the differential test. This test therefore executes the refused proof,
// as a release without complete recoveries would if it found the proof in a history.
func TestRecoveryProofIsMalformedUnderOlderRules(t *testing.T) {
	c := Running(t, UnderRules(CompleteRecovery.Since()-1))
	proof := completeProof(c)
	r := Transcribed(c.State, transcript.Entry{Command: proof.Command(), Complete: true}, func() Result {
		if r, err := c.State.Recover(proof); err == nil {
			return r
		}
		return c.State.Execute(proof.Command())
	})
	if r.Code != Malformed {
		t.Errorf("got %s, want %s", r.Code, Malformed)
	}
}
