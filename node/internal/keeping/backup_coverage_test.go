package keeping

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"filippo.io/age"
	"github.com/coffer-network/coffer/internal/background"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/keybackup"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
	"github.com/coffer-network/coffer/tss/tsstest"
)

// saver is the first node of a deposit fixture, with its backup directory and the identity that decrypts it.
type saver struct {
	*Backups
	t      *testing.T
	d      datadirtest.Operators
	to     config.BackupTarget
	text   []byte // of the accepted node.toml
	folder string
	by     *age.X25519Identity
	log    *bytes.Buffer
}

func newSaver(t *testing.T) *saver {
	t.Helper()
	d := datadirtest.NewOperators(t, false)
	if err := (config.Config{Dir: d.Dirs[0]}).Save(); err != nil {
		t.Fatal(err)
	}
	ks, key, err := datadir.OpenKeystore(d.Dirs[0], []byte("p"), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	by, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	s := &saver{t: t, d: d, folder: filepath.Join(t.TempDir(), "stick"), by: by, text: []byte("venues = []\n"), log: new(bytes.Buffer)}
	m := workertest.At(nil)
	m.ID, m.Logger = plantest.IDOf(key), slog.New(slog.NewTextHandler(s.log, nil))
	s.Backups = NewBackups(m, d.Dirs[0], func() ([]byte, config.BackupTarget) { return s.text, s.to }, key, ks)
	return s
}

// stage deals shares of another key and stages this node's. Shares of the same key would need a resharing.
func (s *saver) stage(epoch uint64) ledger.ShareReady {
	s.t.Helper()
	var parties []tss.PartyID
	for _, k := range s.d.Keys {
		parties = append(parties, tss.PartyID(plantest.IDOf(k)))
	}
	key := tss.KeyID{ID: "other", Curve: tss.Ed25519}
	all, err := tss.Deal(tss.Request{Cluster: s.d.Genesis.Hash(), Key: key, Epoch: epoch, Try: 1, Parties: parties, M: s.d.Genesis.Epoch.M}, tsstest.PreParams(4))
	if err != nil {
		s.t.Fatal(err)
	}
	if err := s.keys.StageKeyShare(all[parties[0]]); err != nil {
		s.t.Fatal(err)
	}
	return ledger.ShareReady{Key: key.ID, Epoch: epoch, Try: 1}
}

// look is one round of the worker.
func (s *saver) look() error {
	s.t.Helper()
	wants, err := s.Check(s.to)
	if err != nil {
		s.t.Fatal(err)
	}
	if wants {
		err = s.coverNow(s.t.Context(), s.to)
		s.noteBackupFailing(s.to, err)
		if _, err := s.Check(s.to); err != nil {
			s.t.Fatal(err)
		}
	}
	return err
}

// wipes reports whether the keeper's wiper destroys an obsolete key share.
func (s *saver) wipes() bool {
	s.t.Helper()
	proof := workertest.Vouching(func() bool { return true })
	w := &wiper{keys: s.keys, log: slog.New(slog.DiscardHandler), certificate: proof.Certificate, head: proof.Head, held: func() bool { return !s.mayWipe() }}
	old := keystore.ShareID{Key: "old", Epoch: 1, Try: 1}
	if _, state, err := s.keys.KeyShare(old); err != nil && state != keystore.Wiped {
		if err := s.keys.StageKeyShare(keystore.KeyShare{ID: old, Curve: "ed25519", M: 3, Pub: []byte{2}, Secret: []byte("s")}); err != nil {
			s.t.Fatal(err)
		}
	}
	w.pending = &wipePlan{1, ledger.Hash{1}, []keystore.ShareID{old}}
	if err := w.wipe(); err != nil {
		s.t.Fatal(err)
	}
	_, state, _ := s.keys.KeyShare(old)
	return state == keystore.Wiped
}

// newest decrypts the last backup file by name, as the operator would.
func (s *saver) newest(files int) keybackup.BackupHeader {
	s.t.Helper()
	all, err := filepath.Glob(filepath.Join(s.folder, "*"))
	if err != nil || len(all) != files {
		s.t.Fatalf("%d files, want %d (%v)", len(all), files, err)
	}
	file := all[files-1]
	if st, err := os.Stat(file); err != nil || st.Mode().Perm() != 0o600 {
		s.t.Errorf("%s: mode %v, %v", file, st.Mode(), err)
	}
	h, err := keybackup.VerifyBackup(file, s.by)
	if err != nil {
		s.t.Fatal(err)
	}
	return h
}

// New key shares are reported as ready, and old ones are wiped, only once a backup contains the new ones.
func TestNodeMakesItsOwnBackups(t *testing.T) {
	s := newSaver(t)
	next := s.stage(5)
	if err := s.look(); err != nil || !s.mayReport(next) || !s.mayWipe() {
		t.Errorf("without backup_to: %v, %t, %t", err, s.mayReport(next), s.mayWipe())
	}
	if n := len(s.lacking); n != 1 {
		t.Errorf("%d key shares in force are in no backup, want the one", n)
	}

	s.to = config.BackupTarget{Folder: s.folder, Recipients: []string{s.by.Recipient().String()}}
	if err := s.look(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without the folder: %v", err)
	}
	ready := []ledger.ShareReady{next}
	if len(s.Reportable(ready)) != 0 || s.wipes() || len(s.lacking) != 2 {
		t.Errorf("without the folder reported ready: %v, or wiped, %d lacking", s.Reportable(ready), len(s.lacking))
	}
	if _ = s.look(); strings.Count(s.log.String(), "cannot write a backup") != 1 {
		t.Errorf("each try is told of:\n%s", s.log)
	}
	if text := s.log.String(); !strings.Contains(text, "not reported as ready") || !strings.Contains(text, s.folder) || strings.Contains(text, "AGE-SECRET") {
		t.Errorf("the log says %s", text)
	}

	if err := os.Mkdir(s.folder, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := s.look(); err != nil {
		t.Fatal(err)
	}
	if len(s.Reportable(ready)) != 1 || !s.wipes() || len(s.lacking) != 0 || s.failing != "" {
		t.Errorf("covered, and reported ready: %v, or not wiped, %d lacking, %q", s.Reportable(ready), len(s.lacking), s.failing)
	}
	if h := s.newest(1); h.Epoch != 4 || len(h.Keys) != 2 || !h.Keys[0].InForce || h.Keys[1].Epoch != 5 {
		t.Errorf("%+v", h)
	}
	if _ = s.look(); s.newest(1).Epoch != 4 {
		t.Error("one more file of the same")
	}
	if again := NewBackups(s.Member, s.dir, s.accepted, s.key, s.keys); !again.mayReport(next) {
		t.Error("forgotten over a restart")
	}

	// Epoch activation causes another backup, because a drill needs to know the active shares.
	id := keystore.ShareID{Key: next.Key, Epoch: 5, Try: 1}
	if err := errors.Join(s.keys.Activate(id), s.keys.Put(datadir.InForceName, ledger.Marshal(datadir.InForce{Epoch: 5, Height: 9, Shares: []keystore.ShareID{id}}))); err != nil {
		t.Fatal(err)
	}
	if err := s.look(); err != nil {
		t.Fatal(err)
	}
	if h := s.newest(2); h.Epoch != 5 || h.Height != 9 {
		t.Errorf("after the flip %+v", h)
	}

	if why := s.to.Warning(s.dir, s.Self()); why != "" {
		t.Errorf("in doubt: %s", why)
	}
	if err := os.WriteFile(filepath.Join(s.folder, config.BackupName(plantest.IDOf(s.d.Keys[1]), 1)), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if why := s.to.Warning(s.dir, s.Self()); !strings.Contains(why, "1 other members") {
		t.Errorf("another member's backup beside: %q", why)
	}
	if err := os.Remove(filepath.Join(s.folder, config.BackupName(plantest.IDOf(s.d.Keys[1]), 1))); err != nil {
		t.Fatal(err)
	}

	// A new recipient cannot decrypt the old files, and needs a new one.
	if s.by, _ = age.GenerateX25519Identity(); s.by == nil {
		t.Fatal("no identity")
	}
	s.to.Recipients = []string{s.by.Recipient().String()}
	if err := s.look(); err != nil || s.newest(3).Epoch != 5 {
		t.Error(err)
	}
}

// The loop writes a backup at once, and replaces a file that was removed.
func TestBackupThatWasTakenAway(t *testing.T) {
	s := newSaver(t)
	s.to = config.BackupTarget{Folder: t.TempDir(), Recipients: []string{s.by.Recipient().String()}}
	s.folder = s.to.Folder
	before := ""
	for range 2 {
		stop := background.Go(t, s.Run)
		workertest.Await(t, "a backup", func() bool { return s.backupFile() != before })
		stop()
		s.newest(1)
		before = s.backupFile()
		if err := os.Remove(filepath.Join(s.folder, before)); err != nil {
			t.Fatal(err)
		}
	}
}

// A node backs up its first key shares before any are active. A restored node, and a member that lost its share,
// back up the next shares that they receive. Otherwise they would never be ready, and the refresh that repairs them
// would never complete.
func TestBackupBeforeAnythingIsInForce(t *testing.T) {
	if testing.Short() { // the race detector's run
		t.Skip("one backup after the other")
	}
	for what, prepare := range map[string]func(*saver) error{
		"the first key generation": func(s *saver) error {
			return s.keys.Put(datadir.InForceName, ledger.Marshal(datadir.InForce{Epoch: 4}))
		},
		"restored": func(s *saver) error {
			return s.keys.MarkRestored(keystore.Restored{Epoch: 4, Shares: []keystore.ShareID{{Key: datadirtest.Ed25519Key.ID, Epoch: 4, Try: 1}}})
		},
		"lost": func(s *saver) error {
			return s.keys.Put(datadir.InForceName, ledger.Marshal(datadir.InForce{Epoch: 4, Shares: []keystore.ShareID{{Key: datadirtest.Ed25519Key.ID, Epoch: 4, Try: 2}}}))
		},
	} {
		s := newSaver(t)
		if err := errors.Join(prepare(s), os.Mkdir(s.folder, 0o700)); err != nil {
			t.Fatal(err)
		}
		next := s.stage(6)
		s.to = config.BackupTarget{Folder: s.folder, Recipients: []string{s.by.Recipient().String()}}
		if err := s.look(); err != nil || !s.mayReport(next) {
			t.Errorf("%s: %v, ready: %t", what, err, s.mayReport(next))
			continue
		}
		if h := s.newest(1); len(h.Keys) != 1 || h.Keys[0].Epoch != 6 || h.Keys[0].InForce {
			t.Errorf("%s: %+v", what, h)
		}
		if _ = s.look(); what == "lost" && s.newest(1).Epoch != 4 { // a missing share is tried only once
			t.Errorf("%s: another file", what)
		}
		file := filepath.Join(s.folder, s.backupFile())
		if _, err := keybackup.Drill(t.Context(), file, keybackup.DrillOptions{Name: "x"}, s.by); err == nil || !strings.Contains(err.Error(), "before its key shares became active") {
			t.Errorf("%s: a drill of it: %v", what, err)
		}
		o := keybackup.WithDrawnPassphrase(keybackup.RestoreOptions{Dir: filepath.Join(t.TempDir(), "new"), Passphrase: []byte("q"), Witnesses: []keybackup.Witness{{Cluster: s.d.Genesis.ClusterName(), Epoch: 6}}})
		if _, err := keybackup.Restore(file, o, s.by); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// A hanging network mount is reported, and tried again only when it responds.
func TestHangingFolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a aside
		var begun atomic.Int32
		hangs := make(chan struct{})
		work := func() error { begun.Add(1); <-hangs; return nil }
		for range 3 {
			if err := a.do(t.Context(), work); !errors.Is(err, errHangs) {
				t.Errorf("while it hangs: %v", err)
			}
		}
		if n := begun.Load(); n != 1 {
			t.Errorf("begun %d times", n)
		}
		close(hangs)
		synctest.Wait()
		if err := a.do(t.Context(), work); err != nil || begun.Load() != 2 {
			t.Errorf("when it answers: %v, begun %d times", err, begun.Load())
		}
	})
}
