package signing

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

// Who spoils sessions is counted, proven apart from suspected, and shown to
// operators; the envelopes that show it are kept once, with a limit. Seen failing
// with "301 files, want 256" without the limit.
func TestBlameIsCountedAndEvidenceKept(t *testing.T) {
	n := NewAccuser(workertest.New(plantest.Running(t), 0), t.TempDir(), nil, nil)
	liar, slow := tss.PartyID{1}, tss.PartyID{2}
	n.NoteBlame(errors.New("no blame"), tss.Request{})
	for range 3 {
		n.NoteBlame(fmt.Errorf("turn: %w", &tss.Blame{Culprits: []tss.PartyID{slow}, Reason: tss.Silent}), tss.Request{})
	}
	for range 2 { // the same envelope twice
		n.NoteBlame(&tss.Blame{Culprits: []tss.PartyID{liar}, Proven: true, Reason: tss.Malformed, Check: "S1", Evidence: [][]byte{[]byte("e")}}, tss.Request{})
	}
	got := n.Culprits()
	if len(got) != 2 || got[0]["proven"] != uint64(2) || got[0]["suspected"] != uint64(0) || got[0]["last"] != "malformed S1" ||
		got[1]["proven"] != uint64(0) || got[1]["suspected"] != uint64(3) {
		t.Errorf("%v", got)
	}
	files := func() int {
		fs, err := os.ReadDir(filepath.Join(n.dir, "evidence"))
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range fs {
			if i, err := f.Info(); err != nil || i.Mode().Perm() != 0o600 {
				t.Errorf("%s: %v, %v", f.Name(), i.Mode(), err)
			}
		}
		return len(fs)
	}
	if files() != 1 {
		t.Errorf("%d files, want one", files())
	}
	for i := range 300 {
		n.NoteBlame(&tss.Blame{Culprits: []tss.PartyID{liar}, Proven: true, Reason: tss.Malformed, Evidence: [][]byte{{byte(i), byte(i >> 8)}}}, tss.Request{})
	}
	if files() != maxEvidence {
		t.Errorf("%d files, want %d", files(), maxEvidence)
	}
}
