// Package alloctest checks how much memory a decoder allocates. It measures the whole process, so the
// tests that use it must not be parallel.
package alloctest

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

// slack covers fixed costs, and the small allocations that the runtime reports late.
const slack = 1 << 20

// Within fails the test if decode allocates more than limit bytes plus 1 MiB, garbage included.
// It may call decode again, because a first call can fill caches and other goroutines also allocate.
func Within(t testing.TB, limit int, decode func()) {
	t.Helper()
	var used int64
	for range 5 {
		before := metric("/gc/heap/allocs:bytes")
		decode()
		if used = metric("/gc/heap/allocs:bytes") - before; used <= int64(limit)+slack {
			return
		}
	}
	t.Errorf("decoding allocated %d bytes, but the limit is %d", used, limit+slack)
}

// Leave lowers the process's memory limit until the test ends, so that only the given number of bytes is free.
func Leave(t testing.TB, bytes int64) {
	runtime.GC()
	runtime.GC() // The second collection empties the pools.
	previous := debug.SetMemoryLimit(metric("/memory/classes/heap/objects:bytes") + bytes)
	t.Cleanup(func() { debug.SetMemoryLimit(previous) })
}

func metric(name string) int64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
