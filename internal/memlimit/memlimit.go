// Package memlimit ends the decoding of an untrusted stream before it exhausts the machine's memory. It is
// meant for snapshots, whose valid sizes range too widely for a fixed limit to protect a small machine.
package memlimit

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/pbnjay/memory"
)

// ErrExceeded means that the process has too little memory left for the stream.
var ErrExceeded = errors.New("not enough memory")

// checkEvery is the number of bytes that may be read between two looks at the heap.
const checkEvery = 1 << 20

// reserved is the sum of the reservations of all readers, in bytes.
var reserved atomic.Uint64

// reserving makes checking and adding a reservation one step, so that one which is refused never affects other readers.
var reserving sync.Mutex

// Reader fails with ErrExceeded when the heap and all reservations together exceed the limit.
type Reader struct {
	r         io.Reader
	unchecked int
	held      uint64
}

// NewReader limits the decoding of r. The caller must call Release afterwards.
func NewReader(r io.Reader) *Reader { return &Reader{r: r} }

// Read ends the last reservation first, so that a sender cannot prolong it by stalling.
func (r *Reader) Read(b []byte) (int, error) {
	r.Release()
	if r.unchecked >= checkEvery {
		if err := r.Reserve(0); err != nil {
			return 0, err
		}
	}
	n, err := r.r.Read(b)
	r.unchecked += n
	return n, err
}

// Reserve sets aside the memory that the caller may allocate before its next Read.
func (r *Reader) Reserve(bytes uint64) error {
	reserving.Lock()
	defer reserving.Unlock()
	most := limit()
	if reserved.Load()+bytes+heap() > most {
		runtime.GC() // Garbage does not count.
		if needed := reserved.Load() + bytes + heap(); needed > most {
			r.Release()
			return fmt.Errorf("%w: decoding needs %d MiB or more, but the limit is %d MiB: if you trust the sender, add memory or set a higher GOMEMLIMIT",
				ErrExceeded, needed>>20, most>>20)
		}
	}
	reserved.Add(bytes)
	r.held, r.unchecked = r.held+bytes, 0
	return nil
}

// Release ends the reader's reservation.
func (r *Reader) Release() {
	reserved.Add(-r.held)
	r.held = 0
}

func heap() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// limit is GOMEMLIMIT, or else half of the memory, because the garbage collector lets the heap double.
func limit() uint64 {
	if set := debug.SetMemoryLimit(-1); set < math.MaxInt64 {
		return uint64(set)
	}
	return machine() / 2
}

var machine = sync.OnceValue(func() uint64 {
	return min(cmp.Or(memory.TotalMemory(), math.MaxUint64), groupLimit(os.DirFS("/")))
})

// groupLimit returns the lowest memory limit of the process's control group (version 2) and its ancestors.
func groupLimit(root fs.FS) uint64 {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // Without these files, there is no limit.
	_, group, _ := strings.Cut(string(groups), "0::")
	least := uint64(math.MaxUint64)
	for dir := path.Join("sys/fs/cgroup", strings.TrimSpace(group)); strings.HasPrefix(dir, "sys/fs/cgroup"); dir = path.Dir(dir) {
		text, _ := fs.ReadFile(root, dir+"/memory.max")
		if n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil {
			least = min(least, n)
		}
	}
	return least
}
