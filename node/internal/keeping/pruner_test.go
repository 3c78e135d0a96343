package keeping

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss/keystore"
)

func TestPrunerDeletesOnlyWhatIsFinished(t *testing.T) {
	c, open := plantest.Paying(t)
	v, keys := c.State, workertest.Keystore(c, 0)
	const done = 1 // the first key generation
	archived, unknown := v.NextBatch, v.NextBatch+1
	v.NextBatch++
	name := func(batch uint64) string { return fmt.Sprintf("signed/%d/0/0", batch) }
	for _, batch := range []uint64{done, open.ID, archived, unknown} {
		if err := errors.Join(keys.Put(name(batch), []byte{1}), keys.SaveSignatures(batch, 0, map[uint16][]byte{0: {1}})); err != nil {
			t.Fatal(err)
		}
	}
	session := [32]byte{1}
	if err := errors.Join(keys.JoinDated(session, keystore.ShareID{}, v.Millis), keys.Put("attestation-seq", []byte{1})); err != nil {
		t.Fatal(err)
	}
	first, late := v.Millis, v.Millis+sessionLifeMillis+1
	for _, step := range []struct {
		name                      string
		segments, ledger, clock   uint64
		keepsSession, keepsRecord bool
	}{
		{"nothing is archived yet", 0, late, late, true, true},
		{"only ledger time has advanced", 1, late, first, true, false},
		{"only the clock has advanced", 1, first, late, true, false},
		{"both have advanced", 1, late, late, false, false},
	} {
		v.Archive, v.Millis = ledger.ArchiveHead{Segments: step.segments}, step.ledger
		if err := (&pruner{keys: keys}).pruneIfDue(v, time.UnixMilli(int64(step.clock))); err != nil {
			t.Fatal(err)
		}
		if joined, err := keys.Joined(session); err != nil || joined != step.keepsSession {
			t.Errorf("%s: the session is kept: %t, %v", step.name, joined, err)
		}
		for batch, want := range map[uint64]bool{done: true, open.ID: true, archived: step.keepsRecord, unknown: true} {
			record, _ := keys.Get(name(batch))
			signature, _ := keys.Signature(batch, 0, 0)
			if (record != nil) != want || (signature != nil) != want {
				t.Errorf("%s: batch %d has record %v and signature %v", step.name, batch, record, signature)
			}
		}
	}
	if other, _ := keys.Get("attestation-seq"); other == nil {
		t.Error("another value was deleted")
	}
}
