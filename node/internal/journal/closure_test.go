package journal

import (
	"os"
	"testing"

	"github.com/coffer-network/coffer/node/datadir"
)

func TestChangingTheSettingClosesTheJournal(t *testing.T) {
	m := running(t)
	old := m.source(m.dir)
	old.Keys = nil
	for _, location := range []string{m.copyJournal(), "", t.TempDir()} {
		m.reload(location)
		m.advance(1000)
		m.wantNoWitness(old, "is closed")
		if location != "" {
			m.wantWitness(m.state.Head)
		}

		m.reload(m.dir)
		m.onPut = func(name string, _ []byte) error {
			if _, ok := parseObject(name); ok {
				return errFull
			}
			return nil
		}
		m.want(errFull)
		m.wantNoWitness(old, "is closed") // It reopens only when it has caught up.
		m.onPut = nil
		m.want(nil)
		m.wantWitness(m.state.Head)
	}
}

func TestUnreachableJournalIsClosedByABackup(t *testing.T) {
	for _, location := range []string{"", t.TempDir()} {
		m := running(t)
		id, unreachable := m.id, m.copyJournal()
		m.replaceJournal(t.TempDir())
		m.reload(location)
		m.want(errNeedsBackup)
		m.wantNoWitness(m.source(unreachable), "does not name")

		m.restored = true
		m.want(nil)
		m.restored = false
		m.restart(m.cluster)
		m.ok(datadir.NoteJournalBackup(m.cfg.Keys, id)) // This backup was sealed before the closure.
		m.want(errNeedsBackup)
		m.ok(datadir.NoteJournalBackup(m.cfg.Keys, m.id))
		m.want(nil)
	}
}

// The original would otherwise remain a witness under the node's newest backup.
func TestCopyOfAnUnmountedJournalNeedsABackup(t *testing.T) {
	m := running(t)
	m.reload(m.copyJournal())
	m.ok(os.RemoveAll(m.dir))
	m.want(errNeedsBackup)
}

func TestRestoredNodeMayMountItsJournalElsewhere(t *testing.T) {
	m := running(t)
	m.restored = true
	id := m.id
	m.reload(m.copyJournal())
	m.ok(os.RemoveAll(m.dir))
	m.advance(1000)
	m.wantWitness(m.state.Head)
	if named := must(datadir.ReadJournal(m.cfg.Keys)); named.ID != id || named.Location != m.location {
		t.Fatalf("the keystore names %+v", named)
	}
}
