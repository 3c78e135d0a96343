package node

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"filippo.io/age"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/keeping"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/keybackup"
	"github.com/coffer-network/coffer/tss/keystore"
)

// alive imitates the control socket of a running node.
type alive struct {
	api.Controller
	n *keeping.Backups
}

func (a alive) Backup(recipient, proof string) error { return a.n.SealTo(recipient, proof) }

// A running node makes its own backup, but only for a caller who knows the passphrase.
func TestBackupOfARunningNode(t *testing.T) {
	d := newDeposit(t, false)
	dir := d.Dirs[0]
	ks, key, err := datadir.OpenKeystore(dir, []byte("p"), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	text, err := os.ReadFile(filepath.Join(dir, "node.toml"))
	noError(t, err)
	n := keeping.NewBackups(workertest.At(nil), dir, func() ([]byte, config.BackupTarget) { return text, config.BackupTarget{} }, key, ks)
	serve := func(h http.Handler) (stop func()) {
		t.Helper()
		l, err := listenControl(dir)
		if err != nil {
			t.Fatal(err)
		}
		srv := &http.Server{Handler: h}
		done := make(chan struct{})
		go func() { defer close(done); _ = srv.Serve(l) }()
		return func() { srv.Close(); <-done }
	}
	stop := serve(controlled(api.NewControl(alive{apitest.New(t).Member(0), n}, api.Config{}), n, nil, nil, nil, nil))
	to, by := datadirtest.CheapPassphrase(t, backupPass)
	file := filepath.Join(t.TempDir(), "n1.backup")
	h, err := Backup(dir, file, []byte("p"), to)
	if err != nil {
		t.Fatal(err)
	}
	if h.Epoch != 4 || h.Node != idOf(d.Keys[0]) || len(h.Keys) != 1 {
		t.Errorf("header %+v", h)
	}
	if _, err := keybackup.VerifyBackup(file, by); err != nil {
		t.Error(err)
	}
	if _, err := n.Check(config.BackupTarget{}); err != nil || n.Missing() != 0 {
		t.Errorf("the node does not know of the backup: %v, %v", n.Missing(), err)
	}
	if _, err := Backup(dir, file+"2", []byte("q"), to); !errors.Is(err, keystore.ErrPassphrase) {
		t.Errorf("with another passphrase: %v", err)
	}
	thief, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	other, err := keystore.Prove(filepath.Join(dir, "keystore"), []byte("p"), idOf(key), []byte("another recipient"))
	if err != nil {
		t.Fatal(err)
	}
	for _, proof := range []string{"", "00", fmt.Sprintf("%x", other)} {
		if n.SealTo(thief.Recipient().String(), proof) == nil {
			t.Errorf("a backup without the passphrase, by %q", proof)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, keeping.SealedFile)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("left behind: %v", err)
	}
	stop()
}
