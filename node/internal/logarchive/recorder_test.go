package logarchive

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func applyAll(r *Recorder, entries []Entry) {
	for _, e := range entries {
		r.Applied(e, 0)
	}
}

func flush(r *Recorder, s *Store, certified []Entry) error {
	return r.Flush(s, unsigned(certified).Certificate, &ledger.State{})
}

func TestRecorderStoresOnlyCertifiedEntries(t *testing.T) {
	r, s, log := &Recorder{}, emptyStore(t), chain(1, 30, 20)
	applyAll(r, log[:10])
	noError(t, flush(r, s, chain(2, 5, 20)))
	if _, err := s.Read(1); !errors.Is(err, ErrNothingNew) {
		t.Fatalf("after the certificate of another history: %v", err)
	}
	noError(t, flush(r, s, log[:5]))
	wantPage(t, s, log[:5])

	// The node restarts, and replays from a snapshot at height 2.
	r, s = &Recorder{}, must(Open(s.dir))
	applyAll(r, log[2:15])
	noError(t, flush(r, s, log[:12]))
	wantPage(t, s, log[:12])

	// It installs a snapshot at height 20.
	applyAll(r, log[20:])
	noError(t, flush(r, s, log))
	wantGap(t, s, 13, 21)
	wantPage(t, s, log[20:])
}

func TestRecorderRetriesAfterAFailedWrite(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "archive")
	r, s, log := &Recorder{}, must(Open(dir)), chain(1, 10, 20)
	noError(t, os.WriteFile(dir, nil, 0o600))
	applyAll(r, log)
	if flush(r, s, log[:5]) == nil {
		t.Fatal("the write did not fail")
	}
	noError(t, os.Remove(dir))
	noError(t, flush(r, s, log))
	wantPage(t, s, log)
}

func TestRecorderBoundsItsMemory(t *testing.T) {
	for _, size := range []int{0, 1 << 20} {
		r, e := &Recorder{}, Entry{Command: make([]byte, size)}
		for range MaxLinks + 10 {
			e.Header = ledger.Header{Height: e.Header.Height + 1, Prev: e.Header.Head()}
			r.Applied(e, 0)
		}
		if n := len(r.pending); n == 0 || n > MaxLinks || n*size > maxPendingBytes {
			t.Errorf("%d entries of %d bytes are pending", n, size)
		}
	}
}

func TestLongUncertifiedRunIsServedInVerifiablePages(t *testing.T) {
	c := plantest.Running(t)
	m := newMember(t, c)
	m.apply(c.Log...)
	for range 5 {
		m.apply(make([]byte, 1<<20))
	}
	m.flush(t)
	reader, pages := must(ledger.NewState(c.State.Genesis)), 0
	for ; reader.Head != m.state.Head; pages++ {
		p := must(Decode(must(m.store.ReadEncoded(reader.Height + 1))))
		noError(t, replay(reader, &p))
	}
	if pages != 2 {
		t.Fatalf("%d pages, want 2", pages)
	}
}

// The manual's estimate of disk use rests on this size.
func TestSizeOfAnIdleClustersEntries(t *testing.T) {
	c := plantest.Running(t)
	m := newMember(t, c)
	m.apply(c.Log...)
	m.flush(t)
	before, start, raw := m.store.Status().Bytes, len(c.Log), 0
	for i := range uint64(10) { // Each round is one page of 48 entries.
		for range 11 {
			c.Tick(250)
		}
		c.All(ledger.KindPrice, []ledger.PriceReport{{Asset: "btc", Round: c.State.Time() / 15, Price: fixed.New(5e12 + i), Observed: c.State.Millis}})
		m.apply(c.Log[m.state.Height:]...)
		m.flush(t)
	}
	for _, command := range c.Log[start:] {
		raw += len(command)
	}
	n := len(c.Log) - start
	stored, served := int(m.store.Status().Bytes-before)/n, len(must(m.store.ReadEncoded(uint64(start+1))))/n
	t.Logf("bytes per entry: command %d, stored %d, served %d", raw/n, stored, served)
	if stored > 130 {
		t.Errorf("an entry takes %d bytes", stored)
	}
}
