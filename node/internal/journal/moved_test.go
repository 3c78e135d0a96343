package journal

import (
	"os"
	"testing"

	"github.com/coffer-network/coffer/node/internal/datadir"
)

// The operator copies the journal to new storage, unmounts the old one, and reloads.
func TestOriginalOfAMovedJournalIsNoWitness(t *testing.T) {
	m := running(t)
	backedUp, copied := must(datadir.ReadJournal(m.cfg.Keys)), m.copyJournal()
	m.ok(os.Rename(m.dir, m.dir+".unmounted"))
	m.reload(copied)
	m.tick(1000)
	if m.trySigning() != nil {
		return
	}
	m.ok(os.Rename(m.dir+".unmounted", m.dir))
	if sum := must(Verify(t.Context(), m.source(backedUp.Location), backedUp.ID)); sum.NoWitness == "" {
		t.Errorf("the node signs at height %d, but its newest backup names a witness that ends at %d", m.state.Height, sum.State.Height)
	}
}
