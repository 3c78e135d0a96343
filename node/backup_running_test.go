package node

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/testnet/unit"
	"github.com/coffer-network/coffer/tss/keystore"
)

func init() {
	if len(os.Args) > 2 && os.Args[1] == "write-without-links" {
		err := unit.Confine("SystemCallFilter=@system-service\nSystemCallFilter=~link linkat\nSystemCallErrorNumber=EPERM\n")
		fmt.Print(errors.Join(err, writeNewFile(os.Args[2], []byte("whole"))))
		os.Exit(0)
	}
}

// A stick has no hard links, and some shares cannot sync a folder.
func TestNewFileOnAStickOrShare(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("plays the stick by a filter of system calls")
	}
	file := filepath.Join(t.TempDir(), "n1.backup")
	write := func() string {
		t.Helper()
		out, err := exec.Command(os.Args[0], "write-without-links", file).CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return string(out)
	}
	if said := write(); said != "<nil>" {
		t.Errorf("without hard links: %s", said)
	}
	b, err := os.ReadFile(file)
	if err != nil || string(b) != "whole" {
		t.Errorf("%q, %v", b, err)
	}
	if said := write(); !strings.Contains(said, "file already exists") {
		t.Errorf("over another file: %s", said)
	}
	if left, err := os.ReadDir(filepath.Dir(file)); err != nil || len(left) != 1 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	if err := syncFolder("/proc/self"); err != nil { // which has no sync at all
		t.Errorf("a folder that cannot be synced: %v", err)
	}
}

// alive is a node that runs, as far as its control socket shows.
type alive struct {
	api.Controller
	n *backups
}

func (a alive) Backup(recipient, proof string) error { return a.n.sealTo(recipient, proof) }

// The node that runs makes its own backup, for who knows the passphrase and nobody else.
func TestBackupOfARunningNode(t *testing.T) {
	d := newDeposit(t, false)
	dir := d.dirs[0]
	ks, key, err := datadir.OpenKeystore(dir, []byte("p"), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	n := newBackups(&member{cfg: testConfig(dir)}, key, ks)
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
	stop := serve(controlled(api.NewControl(alive{apitest.New(t).Member(0), n}, api.Config{}), n, nil, nil, nil))
	to, by := cheap(t, backupPass)
	file := filepath.Join(t.TempDir(), "n1.backup")
	h, err := Backup(dir, file, []byte("p"), to)
	if err != nil {
		t.Fatal(err)
	}
	if h.Epoch != 4 || h.Node != idOf(d.keys[0]) || len(h.Keys) != 1 {
		t.Errorf("header %+v", h)
	}
	if _, err := VerifyBackup(file, by); err != nil {
		t.Error(err)
	}
	if _, err := n.lookAtBackups(BackupTo{}); err != nil || len(n.lacking) != 0 {
		t.Errorf("the node does not know of the backup: %v, %v", n.lacking, err)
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
		if n.sealTo(thief.Recipient().String(), proof) == nil {
			t.Errorf("a backup without the passphrase, by %q", proof)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, sealedFile)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("left behind: %v", err)
	}
	stop()

	// A node of an older release cannot, and that is said at once.
	stop = serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, `{"status":404,"code":"UNKNOWN_PATH"}`)
	}))
	defer stop()
	if _, err := Backup(dir, file+"2", []byte("p"), to); !errors.Is(err, ErrRunning) {
		t.Errorf("an older node runs: %v", err)
	}
}
