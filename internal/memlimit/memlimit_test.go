package memlimit

import (
	"crypto/rand"
	"errors"
	"io"
	"math"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/coffer-network/coffer/internal/alloctest"
)

func TestOnlyRetainedMemoryEndsAStream(t *testing.T) {
	alloctest.Leave(t, 8<<20)
	if _, err := io.CopyN(io.Discard, NewReader(rand.Reader), 32<<20); err != nil {
		t.Error(err)
	}
	if _, err := io.ReadAll(NewReader(io.LimitReader(rand.Reader, 32<<20))); !errors.Is(err, ErrExceeded) {
		t.Errorf("got %v, want %v", err, ErrExceeded)
	}
}

func TestReadersShareTheLimitUntilTheirNextRead(t *testing.T) {
	alloctest.Leave(t, 96<<20)
	a, b := NewReader(rand.Reader), NewReader(rand.Reader)
	defer b.Release()
	if first, second := a.Reserve(64<<20), b.Reserve(64<<20); first != nil || !errors.Is(second, ErrExceeded) {
		t.Errorf("got %v and %v, want only the second to fail", first, second)
	}
	_, _ = a.Read(nil)
	if err := b.Reserve(64 << 20); err != nil {
		t.Error(err)
	}
}

func TestARefusedReservationIsNeverShared(t *testing.T) {
	alloctest.Leave(t, 64<<20)
	var refusals atomic.Int32
	go func() {
		for range 10 {
			_ = NewReader(nil).Reserve(1 << 30)
			refusals.Add(1)
		}
	}()
	var most uint64
	for ; refusals.Load() < 10; runtime.Gosched() {
		most = max(most, reserved.Load())
	}
	if most >= 1<<30 {
		t.Errorf("other readers saw a reservation of %d bytes", most)
	}
}

func TestGroupLimit(t *testing.T) {
	files := fstest.MapFS{
		"proc/self/cgroup":             {Data: []byte("0::/a/b\n")},
		"sys/fs/cgroup/a/b/memory.max": {Data: []byte("max\n")},
		"sys/fs/cgroup/a/memory.max":   {Data: []byte("1000\n")},
		"sys/fs/cgroup/memory.max":     {Data: []byte("2000\n")},
	}
	if got, none := groupLimit(files), groupLimit(fstest.MapFS{}); got != 1000 || none != math.MaxUint64 {
		t.Errorf("got %d, and %d without control groups", got, none)
	}
}
