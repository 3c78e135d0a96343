package keeping

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/keybackup"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss/keystore"
)

func TestBackupsFollowTheJournal(t *testing.T) {
	s := newSaver(t)
	s.folder = t.TempDir()
	s.to = config.BackupTarget{Folder: s.folder, Recipients: []string{s.by.Recipient().String()}}
	named := datadir.Journal{ID: "1", Location: "/mnt/journal"}
	if err := errors.Join(s.look(), datadir.SaveJournal(s.keys, named)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Check(s.to); err != nil || !strings.Contains(s.Advice(), "older than the journal") {
		t.Fatalf("%v, advice %q", err, s.Advice())
	}
	if err := s.look(); err != nil || s.newest(2).Journal != named.ID || s.Advice() != "" {
		t.Fatalf("no backup names the journal: %v", err)
	}

	o := keybackup.WithDrawnPassphrase(keybackup.RestoreOptions{Dir: t.TempDir(), Passphrase: []byte("p"), Alone: true})
	if _, err := keybackup.Restore(filepath.Join(s.folder, s.backupFile()), o, s.by); err != nil {
		t.Fatal(err)
	}
	restored, _, err := datadir.OpenKeystore(o.Dir, o.Passphrase, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer restored.Close()
	if got, err := datadir.ReadJournal(restored); err != nil || got != named {
		t.Fatalf("the restored keystore names %+v: %v", got, err)
	}

	if err := errors.Join(datadir.NoteUnmarkedJournal(s.keys, named.ID), datadir.SaveJournal(s.keys, datadir.Journal{}), s.look()); err != nil {
		t.Fatal(err)
	}
	if waits, err := datadir.ClosureNeedsBackup(s.keys); err != nil || waits || s.newest(3).Journal != "" {
		t.Fatalf("no backup records the closure: %v", err)
	}
}

func TestBackupIsPossibleOnlyWithAnOwnActiveShare(t *testing.T) {
	s := newSaver(t)
	s.Member = workertest.At(plantest.Running(t).State)
	if s.Possible() {
		t.Error("possible without an active share")
	}
	active := ActiveShares(s.View())
	if err := s.keys.StageKeyShare(keystore.KeyShare{ID: active[0], Curve: "ed25519", M: 3, Pub: []byte{2}, Secret: []byte("s")}); err != nil || !s.Possible() {
		t.Errorf("impossible with an active share: %v", err)
	}
	if err := s.keys.MarkRestored(keystore.Restored{Epoch: 1, Shares: active}); err != nil || s.Possible() {
		t.Errorf("possible with restored shares: %v", err)
	}
}
