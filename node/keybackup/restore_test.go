package keybackup

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/coffer-network/coffer/node/datadir/datadirtest"
)

// Each forbidden restore fails with its own error, and leaves no node behind.
func TestRestoreRefusals(t *testing.T) {
	computes(t)
	d := datadirtest.NewOperators(t, false)
	file := filepath.Join(t.TempDir(), "b")
	to, by := datadirtest.CheapPassphrase(t, backupPass)
	if _, err := writeBackup(d.Dirs[0], file, []byte("p"), to); err != nil {
		t.Fatal(err)
	}
	_, wrong := datadirtest.CheapPassphrase(t, "another passphrase")
	x25519, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	ours := d.Genesis.ClusterName()
	for what, c := range map[string]struct {
		by   age.Identity
		w    []Witness
		is   error
		says string
	}{
		"wrong passphrase":            {wrong, []Witness{{Cluster: ours, Epoch: 4}}, ErrBackupKey, ""},
		"identity for a passphrase's": {x25519, []Witness{{Cluster: ours, Epoch: 4}}, ErrBackupKey, ""},
		"nobody asked":                {by, nil, nil, "no other node was consulted"},
		"another cluster":             {by, []Witness{{From: "n2", Cluster: "other", Epoch: 4}}, nil, "n2 belongs to cluster other"},
		"live":                        {by, []Witness{{Cluster: ours, Epoch: 4}, {Cluster: ours, Epoch: 4, Live: true}}, ErrLive, ""},
		"two epochs later":            {by, []Witness{{Cluster: ours, Epoch: 4}, {Cluster: ours, Epoch: 6}}, ErrBackupOld, "epoch 6"},
	} {
		dir := filepath.Join(t.TempDir(), "new")
		_, err := Restore(file, RestoreOptions{Dir: dir, Passphrase: []byte("q"), Witnesses: c.w, drawn: true}, c.by)
		if err == nil || c.is != nil && !errors.Is(err, c.is) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v", what, err)
		}
		if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: left a directory behind", what)
		}
	}
	if _, err := Restore(file, RestoreOptions{Dir: d.Dirs[1], Passphrase: []byte("q"), Alone: true}, by); err == nil {
		t.Error("restored over another node")
	}
}

func TestRestoreOnNewMachine(t *testing.T) {
	computes(t)
	d := datadirtest.NewOperators(t, false)
	volume := t.TempDir()
	file := filepath.Join(volume, "n1.backup")
	to, by := datadirtest.CheapPassphrase(t, backupPass)
	_, err := writeBackup(d.Dirs[0], file, []byte("p"), to)
	if err := errors.Join(err, os.Mkdir(filepath.Join(volume, "lost+found"), 0)); err != nil {
		t.Fatal(err)
	}
	o := RestoreOptions{Dir: volume, Passphrase: []byte("q"), Alone: true, Listen: "7101", drawn: true}
	if _, err := Restore(file, o, by); err == nil {
		t.Fatal("an invalid listen address was accepted")
	}
	o.Listen = "/ip4/127.0.0.2/tcp/7101"
	for _, name := range []string{"identity.pub", "node.toml", "raft", "cursor-btc"} {
		path := filepath.Join(volume, name)
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Restore(file, o, by); err == nil || !strings.Contains(err.Error(), name) {
			t.Fatalf("restore beside %s: %v", name, err)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Restore(file, o, by); err != nil {
		t.Fatal(err)
	}
	if text, _ := os.ReadFile(filepath.Join(volume, "node.toml")); !strings.Contains(string(text), "listen = '"+o.Listen+"'") {
		t.Fatal("node.toml lacks the new listen address")
	}
}
