package node

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/recovery"
)

// A node whose log is missing or damaged reports that in one line, which names the command that restores it. That
// command needs no vote, and refuses an intact log.
func TestRefetch(t *testing.T) {
	g, keys := testGenesis(testStart)
	dir := datadirtest.Dir(t, keys[0], testPassphrase)
	if err := SaveGenesis(dir, g); err != nil {
		t.Fatal(err)
	}
	open := func() error {
		n, err := Open(testConfig(dir), g, []byte(testPassphrase), slog.New(slog.DiscardHandler))
		if err == nil {
			if _, err := recovery.Refetch(dir, []byte(testPassphrase), false); err == nil || errors.Is(err, recovery.ErrLogWhole) {
				t.Errorf("refetch of a running node: %v", err)
			}
			err = n.Close()
		}
		return err
	}
	if err := open(); err != nil {
		t.Fatal(err)
	}
	at := filepath.Join(dir, "raft")
	for name, spoil := range map[string]func(){
		"directory gone": func() {
			if err := os.RemoveAll(at); err != nil {
				t.Fatal(err)
			}
		},
		"a bit flipped": func() { // in the entry that names the first members
			flipped := 0
			tables, _ := filepath.Glob(filepath.Join(at, "log", "*.sst"))
			for _, path := range tables {
				b, err := os.ReadFile(path)
				if err != nil {
					t.Fatal(err)
				}
				if i := bytes.Index(b, []byte(idOf(keys[1]).String())); i >= 0 {
					b[i] ^= 1
					flipped++
				}
				if err := os.WriteFile(path, b, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if flipped != 1 {
				t.Fatalf("flipped %d", flipped)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := recovery.Refetch(dir, []byte(testPassphrase), false); !errors.Is(err, recovery.ErrLogWhole) {
				t.Errorf("refetch of a whole log: %v", err)
			}
			spoil()
			err := open()
			if err == nil || strings.Contains(err.Error(), "\n") || !strings.Contains(err.Error(), "coffer node refetch --dir "+dir) {
				t.Fatalf("started: %v", err)
			}
			t.Log(err)
			if _, err := recovery.Refetch(dir, []byte("wrong"), false); err == nil {
				t.Error("with another passphrase")
			}
			aside, err := recovery.Refetch(dir, []byte(testPassphrase), false)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := os.Stat(aside); aside != "" && err != nil {
				t.Errorf("put aside: %v", err)
			}
			if err := open(); err != nil {
				t.Errorf("after the refetch: %v", err)
			}
		})
	}
}
