package journal

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/objectstore"
)

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

func TestBrokenDownloadIsRepeated(t *testing.T) {
	m := running(t)
	m.advance(1000)
	for _, end := range []error{io.ErrUnexpectedEOF, io.EOF} {
		var broken sync.Map
		m.onDownload = func(_ context.Context, name string, content []byte) io.Reader {
			if _, again := broken.LoadOrStore(name, true); again {
				return nil
			}
			return io.MultiReader(bytes.NewReader(content[:len(content)/2]), iotest.ErrReader(end))
		}
		m.wantWitnessAt(m.dest)
	}
}

// slowStore delivers a piece of each object, or a name, after each interval. After the last piece, it hangs.
type slowStore struct {
	objectstore.Store
	interval           time.Duration
	pieces, pieceBytes int
}

func (s slowStore) next(ctx context.Context, piece int) error {
	if piece >= s.pieces {
		<-ctx.Done()
	}
	select {
	case <-time.After(s.interval):
	case <-ctx.Done():
	}
	return ctx.Err()
}

func (s slowStore) Get(ctx context.Context, _ string) (io.ReadCloser, error) {
	sent := 0
	return io.NopCloser(readerFunc(func(b []byte) (int, error) {
		if sent%s.pieceBytes == 0 {
			if err := s.next(ctx, sent/s.pieceBytes); err != nil {
				return 0, err
			}
		}
		n := min(len(b), s.pieceBytes-sent%s.pieceBytes)
		sent += n
		return n, nil
	})), nil
}

func (s slowStore) List(ctx context.Context, visit func(string) error) error {
	for piece := 0; ; piece++ {
		if err := s.next(ctx, piece); err != nil {
			return err
		}
		if err := visit("name"); err != nil {
			return err
		}
	}
}

// These tests run on a simulated clock.
func TestDownloadEndsOnlyWhenItStalls(t *testing.T) {
	for name, c := range map[string]struct {
		store slowStore
		want  time.Duration
	}{
		"silent":            {slowStore{pieceBytes: 1}, requestTimeout},
		"trickling":         {slowStore{interval: time.Second, pieces: 1000, pieceBytes: 1}, requestTimeout},
		"slow, then silent": {slowStore{interval: 9 * time.Second, pieces: 10, pieceBytes: progressBytes}, 90*time.Second + requestTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, start := newDestination(c.store, ledger.Hash{}, ledger.MemberID{}), time.Now()
			want := c.want
			for _, pause := range readPauses {
				want += pause + c.want
			}
			err := d.read(t.Context(), "snapshot", maxSnapshotBytes, nil)
			if !errors.Is(err, errStalled) || errors.Is(err, errDamaged) || time.Since(start) != want {
				t.Errorf("%s: got %v after %s, want a stall after %s", name, err, time.Since(start), want)
			}
		})
	}
}

func TestListingEndsOnlyWhenItStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, start := newDestination(slowStore{interval: time.Minute, pieces: 60}, ledger.Hash{}, ledger.MemberID{}), time.Now()
		if err := d.walk(t.Context(), func(string) error { return nil }); !errors.Is(err, errStalled) || time.Since(start) != time.Hour+listTimeout {
			t.Errorf("got %v after %s", err, time.Since(start))
		}
	})
}
