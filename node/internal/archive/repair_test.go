package archive

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/node/internal/worker"
)

// The headers of intact segments hold all digests, so the chain follows from them.
func TestIntactSegmentsSurviveTheLossOfTheLinks(t *testing.T) {
	h := newHistory(3, 2)
	s := h.stored(t)
	must(t, os.Remove(filepath.Join(s.dir, linksFile)))
	s = restarted(s, h.head())
	s.Fetch(t.Context(), nil)
	h.expect(t, s)
}

// A body that rots after it was first served must not cut a peer off from all older segments.
func TestDamageAfterTheFirstServing(t *testing.T) {
	h := newHistory(3, 2)
	s := h.stored(t)
	restarted(open(t.TempDir()), h.head()).Fetch(t.Context(), []Peer{peerOf(s)})
	b, err := os.ReadFile(pathOf(s.dir, 3))
	must(t, err)
	b[headerBytes] ^= 1
	must(t, os.WriteFile(pathOf(s.dir, 3), b, 0o600))
	joined := restarted(open(t.TempDir()), h.head())
	for range 3 {
		joined.Fetch(t.Context(), []Peer{peerOf(s)})
	}
	if s.Missing() != 1 || joined.Missing() != 1 {
		t.Errorf("one file is damaged: its holder reports %d gaps, and the new member lacks %d segments", s.Missing(), joined.Missing())
	}
}

// A peer that answers "I lack it" just in time is never dropped.
func TestOneSlowPeerDoesNotProlongAGap(t *testing.T) {
	const segments = 100
	h := newHistory(segments, 1)
	source := peerOf(h.replay(open(t.TempDir()), 0))
	took := func(peers ...Peer) (d time.Duration) {
		dir := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			s, begin := restarted(open(dir), h.head()), time.Now()
			s.writeFile = func(path string, data []byte) error { return os.WriteFile(path, data, 0o600) }
			if s.Fetch(t.Context(), peers); s.Missing() > 0 {
				t.Fatal("a gap remains")
			}
			d = time.Since(begin)
		})
		return d
	}
	honest := func(ctx context.Context, request []byte) ([]byte, error) {
		time.Sleep(servePause)
		return source(ctx, request)
	}
	slow := func(ctx context.Context, _ []byte) ([]byte, error) {
		worker.Sleep(ctx, responseTimeout-100*time.Millisecond)
		return nil, nil
	}
	if alone, with := took(honest, honest), took(slow, honest, honest); with > alone+30*time.Second {
		t.Errorf("%d segments take %v from two honest peers, and %v with a slow third one", segments, alone, with)
	}
}

// Segments are restored newest first, so each row of an account moves all its newer rows. That happens under the
// lock that Add takes while a log entry is applied.
func TestRestoringASegmentDoesNotDependOnAnAccountsSize(t *testing.T) {
	h := newHistory(1, 4096)
	header, _, rows := encode(h.segments[0])
	took := func(group key) time.Duration {
		s := open(t.TempDir())
		for i := range uint64(500_000) {
			s.index.add(group.at(1_000_000+i), 0, false)
		}
		begin := time.Now()
		s.install(&file{header: header}, rows, true)
		return time.Since(begin)
	}
	other, own := took(groupOf(depositsByAccount, "b")), took(groupOf(depositsByAccount, "a"))
	if own > other+200*time.Millisecond && own > 3*other {
		t.Errorf("the store is locked for %v if the account has 500,000 newer deposits, and for %v if another one has them", own, other)
	}
}
