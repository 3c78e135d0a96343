package keystore

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"
)

var proof = Proof{Height: 9, Head: [32]byte{4}, Reason: "epoch 3 left force 24 hours ago"}

// onDisk reports whether some bytes lie anywhere below dir.
func onDisk(t *testing.T, dir string, what []byte) bool {
	t.Helper()
	found := false
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		found = found || bytes.Contains(b, what)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// A wiped share is gone for good: its wrapped data key lies nowhere below the
// directory, old copies of its records do not open, the name is used up, and the
// joined lines of its sessions went with it, of others not. Seen failing with
// "the wrapped data key is still on disk" without destroyDataKey, and with an
// empty joined set when all lines were pruned.
func TestWipe(t *testing.T) {
	k, dir := initStore(t)
	for try := range uint64(3) {
		if err := k.StageKeyShare(share(try)); err != nil {
			t.Fatal(err)
		}
	}
	id := share(1).ID
	if err := errors.Join(k.Activate(id), k.Join([32]byte{1}, id), k.Join([32]byte{2}, share(2).ID)); err != nil {
		t.Fatal(err)
	}
	wrapped, err := os.ReadFile(k.dataKeyPath(id))
	if err != nil {
		t.Fatal(err)
	}
	if err := k.Wipe([]ShareID{share(0).ID, id}, proof); err == nil || !strings.Contains(err.Error(), "it is active") {
		t.Errorf("wiped an active share: %v", err)
	}
	if _, state, err := k.KeyShare(share(0).ID); err != nil || state != Staged {
		t.Errorf("a refused wipe wiped another share: %v, %v", state, err)
	}
	if err := k.Retire(id); err != nil {
		t.Fatal(err)
	}
	for what, p := range map[string]Proof{
		"no height": {Head: proof.Head, Reason: "x"}, "no head": {Height: 1, Reason: "x"}, "no reason": {Height: 1, Head: proof.Head},
	} {
		if err := k.Wipe([]ShareID{id}, p); err == nil {
			t.Errorf("wiped with %s", what)
		}
	}
	if err := k.Wipe([]ShareID{{Key: "k1", Epoch: 77}}, proof); !errors.Is(err, ErrNotFound) {
		t.Errorf("wiped what never was: %v", err)
	}
	for range 2 { // again is harmless
		if err := k.Wipe([]ShareID{id}, proof); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if onDisk(t, dir, wrapped) {
			t.Error("the wrapped data key is still on disk")
		}
		if _, state, err := k.KeyShare(id); !errors.Is(err, ErrWiped) || state != Wiped {
			t.Errorf("wiped share: %v, %v", state, err)
		}
		if err := k.StageKeyShare(share(1)); !errors.Is(err, ErrWiped) {
			t.Errorf("staged again under a wiped name: %v", err)
		}
		if err := k.Activate(id); !errors.Is(err, ErrWiped) {
			t.Errorf("activated: %v", err)
		}
		if p, err := k.wipedUnder(id); err != nil || p != proof {
			t.Errorf("wiped under %+v, %v", p, err)
		}
		lines, err := k.JoinedLines()
		if err != nil || len(lines) != 1 || lines[0] != (JoinedLine{Session: [32]byte{2}, Uses: share(2).ID}) {
			t.Errorf("joined set %v, %v", lines, err)
		}
		list, err := k.Shares()
		if err != nil || len(list) != 3 || list[1].State != Wiped || list[0].State != Staged || list[1].Err != nil {
			t.Errorf("list %+v, %v", list, err)
		}
		k = reopen(t, k, dir)
	}
	// Another try of the epoch can be active now.
	if err := k.Activate(share(2).ID); err != nil {
		t.Error(err)
	}
}

// A copy of the database taken before the wipe is of no use with the directory
// after it. Seen failing with "a wiped share came back" without destroyDataKey.
func TestOldRecordsOfAWipedShareDoNotOpen(t *testing.T) {
	k, dir := initStore(t)
	if err := k.StageKeyShare(share(1)); err != nil {
		t.Fatal(err)
	}
	k.Close()
	old := filepath.Join(t.TempDir(), "db")
	if err := os.CopyFS(old, os.DirFS(filepath.Join(dir, dbDir))); err != nil {
		t.Fatal(err)
	}
	k, err := Open(dir, pass, opts)
	if err != nil {
		t.Fatal(err)
	}
	if err := k.Wipe([]ShareID{share(1).ID}, proof); err != nil {
		t.Fatal(err)
	}
	k.Close()
	if err := errors.Join(os.RemoveAll(filepath.Join(dir, dbDir)), os.CopyFS(filepath.Join(dir, dbDir), os.DirFS(old))); err != nil {
		t.Fatal(err)
	}
	if k, err = Open(dir, pass, opts); err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	if s, _, err := k.KeyShare(share(1).ID); err == nil {
		t.Errorf("a wiped share came back: %v", s)
	}
}

// A crash after the tombstone leaves data key and records behind; the next Open
// destroys them. Seen failing with "left behind" without finishWipes.
func TestOpenFinishesAWipe(t *testing.T) {
	k, dir := initStore(t)
	if err := errors.Join(k.StageKeyShare(share(1)), k.Join([32]byte{1}, share(1).ID)); err != nil {
		t.Fatal(err)
	}
	key := shareKey(share(1).ID, Wiped)
	err := k.update(func(txn *badger.Txn) error {
		return k.insert(txn, key, k.fileKey, k.shareAD(share(1).ID, Wiped), encode(proof))
	})
	if err != nil {
		t.Fatal(err)
	}
	k = reopen(t, k, dir)
	if _, err := os.Stat(k.dataKeyPath(share(1).ID)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("data key left behind: %v", err)
	}
	if staged, err := k.has(shareKey(share(1).ID, Staged)); err != nil || staged {
		t.Errorf("record left behind: %t, %v", staged, err)
	}
	if lines, err := k.JoinedLines(); err != nil || len(lines) != 0 {
		t.Errorf("joined lines left behind: %v, %v", lines, err)
	}
}

// The mark of a restored keystore ends only with key shares made here, in a
// newer epoch, of which none came out of the backup; what did never loses its
// own mark. Seen failing with "mark ended with the backup's" without
// CameFromBackup.
func TestRestoredMark(t *testing.T) {
	k, dir := initStore(t)
	if _, marked, err := k.Restored(); err != nil || marked {
		t.Fatalf("a new keystore is marked: %v", err)
	}
	old, fresh := share(1), share(1)
	fresh.ID.Epoch++
	older := share(1)
	older.ID.Epoch = 2
	mark := Restored{Epoch: 2, Shares: []ShareID{old.ID}, Millis: 5}
	if err := errors.Join(k.MarkRestored(mark), k.StageKeyShare(old), k.Activate(old.ID), k.StageKeyShare(fresh),
		k.StageKeyShare(older), k.Activate(older.ID),
		k.AddJoined([]JoinedLine{{Session: [32]byte{8}, Uses: old.ID}})); err != nil {
		t.Fatal(err)
	}
	if err := k.Join([32]byte{8}, old.ID); !errors.Is(err, ErrJoined) {
		t.Errorf("a restored line is no line: %v", err)
	}
	k = reopen(t, k, dir)
	if r, marked, err := k.Restored(); err != nil || !marked || r.Epoch != 2 || len(r.Shares) != 1 {
		t.Errorf("mark %+v, %t, %v", r, marked, err)
	}
	for what, ids := range map[string][]ShareID{"none": nil, "the backup's": {old.ID}, "a staged one": {fresh.ID}, "an older epoch's": {older.ID}, "one of two the backup's": {fresh.ID, old.ID}} {
		if err := k.EndRestored(ids); err == nil {
			t.Errorf("mark ended with %s", what)
		}
	}
	if err := errors.Join(k.Activate(fresh.ID), k.EndRestored([]ShareID{fresh.ID})); err != nil {
		t.Fatal(err)
	}
	if _, marked, err := k.Restored(); err != nil || marked {
		t.Errorf("still marked: %v", err)
	}
	for id, want := range map[ShareID]bool{old.ID: true, fresh.ID: false} {
		if was, err := k.CameFromBackup(id); err != nil || was != want {
			t.Errorf("%s from backup: %t, %v", id, was, err)
		}
	}
}

// wipedUnder returns the proof that is stored in place of a wiped share.
func (k *Keystore) wipedUnder(id ShareID) (p Proof, err error) {
	err = k.view(func(txn *badger.Txn) error {
		b, err := k.read(txn, shareKey(id, Wiped), k.fileKey, k.shareAD(id, Wiped))
		if err != nil {
			return err
		}
		return decode(b, &p)
	})
	return p, err
}
