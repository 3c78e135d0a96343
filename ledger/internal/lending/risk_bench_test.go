package lending

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// The benchmarks of the risk index:
//
//	go test ./ledger/internal/lending -run '^$' -bench Scale

func scaleSizes(b *testing.B) []int {
	if testing.Short() {
		return []int{1_000, 100_000}
	}
	return []int{1_000, 100_000, 1_000_000}
}

// atScale runs f on a filled state of each size.
func atScale(b *testing.B, f func(b *testing.B, s *fixture, ids []core.AccountID)) {
	for _, n := range scaleSizes(b) {
		s, ids := scaleOf(b, n)
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			f(b, s.clone(), ids)
		})
	}
}

var filled = map[int]*fixture{}

// scaleOf is scaleState, filled once for all benchmarks.
func scaleOf(tb testing.TB, count int) (*fixture, []core.AccountID) {
	if filled[count] == nil {
		filled[count], _ = scaleState(tb, count)
	}
	ids := make([]core.AccountID, count)
	for i := range ids {
		ids[i] = scaleID(i)
	}
	return filled[count], ids
}

// cpu returns the processor time that this process has used, in ns. Wall-clock time is meaningless on a
// shared machine.
func cpu() int64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return u.Utime.Nano() + u.Stime.Nano()
}

// measured reports the processor time of each of b.N, collector included.
func measured(b *testing.B, f func(i int)) {
	b.ReportAllocs()
	b.ResetTimer()
	before := cpu()
	for i := range b.N {
		f(i)
	}
	b.StopTimer()
	b.ReportMetric(float64(cpu()-before)/float64(b.N), "cpu-ns/op")
}

// A price round and who fell below HF 1 in it: one account in a hundred, with
// positions in every pool.
func BenchmarkScaleRound(b *testing.B) {
	atScale(b, func(b *testing.B, s *fixture, ids []core.AccountID) {
		s.state().MarkAll()
		found := 0
		var v *fixture
		measured(b, func(int) {
			v = s.clone()
			v.Try(func() core.Code {
				for _, p := range scalePools {
					at := v.Prices.At(p.id)
					if !p.stable {
						at.Low = must(fixed.MulDivFloor(at.Low, fixed.New(9_330), fixed.Bps))
						at.High = at.Low
					}
					v.Prices.Put(p.id, at)
				}
				v.state().Sync()
				v.state().RefreshRates()
				found = len(v.state().Unhealthy())
				return core.OK
			})
		})
		looked := len(newFinder(v.clone().state()).candidates())
		b.ReportMetric(float64(found)/float64(len(ids))*100, "%-found")
		b.ReportMetric(float64(looked)/float64(len(ids))*100, "%-weighed-next")
	})
}

// Setting all marks, as after a restore.
func BenchmarkScaleMarks(b *testing.B) {
	atScale(b, func(b *testing.B, s *fixture, _ []core.AccountID) {
		measured(b, func(int) {
			s.Accounts.Unmark()
			s.state().MarkAll()
		})
	})
}
