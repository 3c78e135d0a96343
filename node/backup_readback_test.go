package node

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/tss/keystore"
)

// An operator who is told that a backup is written may delete the previous one.
func TestUnrestorableBackupIsNotWritten(t *testing.T) {
	computes(t)
	d := newDeposit(t, false)
	ks, err := keystore.Open(filepath.Join(d.dirs[0], "keystore"), []byte("p"), keystore.Options{Node: idOf(d.keys[0])})
	if err != nil {
		t.Fatal(err)
	}
	share, _, err := ks.KeyShare(keystore.ShareID{Key: sol.ID, Epoch: 4, Try: 1})
	if err != nil {
		t.Fatal(err)
	}
	share.ID.Epoch++
	digit := &share.Secret[bytes.Index(share.Secret, []byte(`"Xi":`))+len(`"Xi":`)]
	*digit = '1' + (*digit-'0')%8
	if err := errors.Join(ks.StageKeyShare(share), ks.Close()); err != nil {
		t.Fatal(err)
	}

	file := filepath.Join(t.TempDir(), "n1.backup")
	to, _ := cheap(t, backupPass)
	if _, err := Backup(d.dirs[0], file, []byte("p"), to); !errors.Is(err, ErrBackup) {
		t.Errorf("got %v, want ErrBackup", err)
	}
	if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file exists: %v", err)
	}
}

func TestFileThatReadsBackDifferentlyIsNotKept(t *testing.T) {
	dir := t.TempDir()
	err := writeCheckedFile(filepath.Join(dir, "n1.backup"), []byte("on disk"), holdsExactly([]byte("intended")))
	if left, _ := os.ReadDir(dir); err == nil || len(left) > 0 {
		t.Errorf("got %v, and the folder holds %v", err, left)
	}
}
