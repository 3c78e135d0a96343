package journal

import (
	"crypto/rand"
	"os"
	"testing"

	"github.com/coffer-network/coffer/node/internal/objectstore"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestJournalInABucket(t *testing.T) {
	bucket := os.Getenv("COFFER_TEST_BUCKET")
	if bucket == "" {
		t.Skip("this test needs a server: run .ci/full bucket")
	}
	m := newMember(t, plantest.Running(t))
	src := m.source(bucket + "/" + rand.Text())
	src.Credentials = os.Getenv("COFFER_TEST_BUCKET_CREDENTIALS")
	for range 2 { // The second process continues the journal.
		m.restart(m.cluster)
		m.openStore, m.location, m.credentials = objectstore.Open, src.Location, src.Credentials
		for _, millis := range []uint64{rootMillis, 1000, 1000} {
			m.advance(millis)
		}
		m.ok(m.SnapshotErr())
		if sum, _ := m.export(src); sum.NoWitness != "" || sum.State.Head != m.state.Head {
			t.Fatalf("the journal ends at height %d, the member at %d; no witness: %q", sum.State.Height, m.state.Height, sum.NoWitness)
		}
	}
	src.Keys = nil // Only the bucket can now tell of the closure.
	m.reload("")
	m.want(nil)
	m.wantNoWitness(src, "closed")
}
