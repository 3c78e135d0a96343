package operation

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/keybackup"
)

// A passphrase file with a byte-order mark cannot create a keystore, because nobody could type that
// passphrase. It still opens an existing one.
func TestPassphraseFileWithAMark(t *testing.T) {
	for text, want := range map[string]string{
		"correct horse battery\r\n": "correct horse battery", "correct horse battery": "correct horse battery", "\ufeffcorrect horse battery\n": "",
	} {
		file := filepath.Join(t.TempDir(), "pass")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := readPassphraseFile(file, true)
		if want == "" && (err == nil || !strings.Contains(err.Error(), "byte-order mark")) || want != "" && (err != nil || string(got) != want) {
			t.Errorf("%q makes %q, %v", text, got, err)
		}
		if old, err := readPassphraseFile(file, false); err != nil || string(old) != strings.TrimRight(text, "\r\n") {
			t.Errorf("%q opens with %q, %v", text, old, err)
		}
	}
}

// SIGHUP is delivered on the channel. If it were not caught, it would end the test's process.
func TestHangupIsCaught(t *testing.T) {
	c, forget := catchHangups()
	defer forget()
	if err := syscall.Kill(syscall.Getpid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	select {
	case <-c:
	case <-time.After(time.Minute):
		t.Error("not handed over")
	}
}

// A member is restored only if its previous node is known to have stopped. That is not known if the
// ledger's time stopped while the node was still running.
func TestWitnessDoubtsWhileTimeStandsStill(t *testing.T) {
	id := ledger.MemberID{7}
	now := time.Now().UTC().Truncate(time.Second)
	at := func(d time.Duration) *time.Time { x := now.Add(-d); return &x }
	for name, x := range map[string]struct {
		ledgerTime, heard *time.Time
		present, live     bool
	}{
		"runs":          {at(0), at(time.Second), true, true},
		"long gone":     {at(0), at(time.Minute), false, false},
		"never heard":   {at(0), nil, false, false},
		"stands still":  {at(time.Hour), at(time.Hour), false, true},
		"gone before":   {at(time.Hour), at(2 * time.Hour), false, false},
		"on a line yet": {at(0), at(0), false, true},
	} {
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(client.Status{
				LedgerTime: *x.ledgerTime, Now: now, Members: []client.Member{{ID: id.String(), Present: x.present, LastHeard: x.heard}},
			})
		}))
		w, err := askWitness(t.Context(), srv.URL, keybackup.BackupHeader{Node: id})
		srv.Close()
		if err != nil || w.Live != x.live {
			t.Errorf("%s: live %v, want %v (%v)", name, w.Live, x.live, err)
		}
	}
}
