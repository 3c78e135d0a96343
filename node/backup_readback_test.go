package node

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/node/internal/datadir/datadirtest"
	"github.com/coffer-network/coffer/tss/keystore"
)

// An operator who is told that a backup is written may delete the previous one.
func TestUnrestorableBackupIsNotWritten(t *testing.T) {
	computes(t)
	d := newDeposit(t, false)
	ks, err := keystore.Open(filepath.Join(d.Dirs[0], "keystore"), []byte("p"), keystore.Options{Node: idOf(d.Keys[0])})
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
	to, _ := datadirtest.CheapPassphrase(t, backupPass)
	if _, err := Backup(d.Dirs[0], file, []byte("p"), to); !errors.Is(err, ErrBackup) {
		t.Errorf("got %v, want ErrBackup", err)
	}
	if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file exists: %v", err)
	}
}
