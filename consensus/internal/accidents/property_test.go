package accidents

import (
	"flag"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
)

var (
	runs      = flag.Uint64("accidents.runs", series.Of[uint64](1, 12), "runs of TestHonestClusterRecovers")
	firstSeed = flag.Uint64("accidents.seed", 1, "seed of its first run")
)

// accident is a fault of a node. begin returns a function that ends it, or nil if none is needed.
type accident struct {
	name  string
	begin func(w *world, n *node) (end func())
}

func toggles(trouble func(*node) *atomic.Bool) func(*world, *node) func() {
	return func(_ *world, n *node) func() {
		trouble(n).Store(true)
		return func() { trouble(n).Store(false) }
	}
}

var accidents = []accident{
	{"a clock step", func(w *world, n *node) func() {
		if slices.ContainsFunc(w.nodes, func(other *node) bool { return other.skew.Load() != 0 }) {
			return nil // The guarantee excludes more than f wrong clocks.
		}
		step := pick(w, 15*time.Second, 8*time.Hour, 8*time.Hour, -15*time.Second, -8*time.Hour)
		w.logf("its clock is off by %s", step)
		n.skew.Store(int64(step))
		return func() { n.skew.Store(0) }
	}},
	{"a pause", toggles(func(n *node) *atomic.Bool { return &n.paused })},
	{"a slow disk", toggles(func(n *node) *atomic.Bool { return &n.slowDisk })},
	{"a hanging disk", toggles(func(n *node) *atomic.Bool { return &n.hangingDisk })},
	{"a full disk", toggles(func(n *node) *atomic.Bool { return &n.fullDisk })},
	{"a bad link", toggles(func(n *node) *atomic.Bool { return &n.badLink })},
	{"a power loss", func(_ *world, n *node) func() {
		if n.running.Load() == nil {
			return nil
		}
		n.cutPower()
		return n.start
	}},
	{"a long absence", func(w *world, n *node) func() {
		if len(w.healthy()) < len(w.members()) || n.running.Load() == nil {
			return nil // The others could not move on.
		}
		n.cutPower()
		w.outgrow()
		n.start()
		return nil
	}},
	{"a committee change", func(w *world, n *node) func() {
		if w.proposals == 0 && w.rng.IntN(3) > 0 {
			w.propose(ledger.ProposeReplace, ledger.Seats{In: w.candidate(), Out: n.id, Urgent: true})
		} else {
			w.propose(ledger.ProposeRefresh, ledger.Seats{})
		}
		return nil
	}},
}

func pick[T any](w *world, from ...T) T { return from[w.rng.IntN(len(from))] }

// While a quorum is healthy, requests are accepted and payouts are certified within two minutes of
// any accident, plus the time for a snapshot. Each run draws from three kinds of accident only, so
// that they repeat and overlap. A seed fixes the draws; Raft's timeouts remain random.
func TestHonestClusterRecovers(t *testing.T) {
	count := *runs
	if testing.Short() {
		count = min(count, 2)
	}
	for seed := *firstSeed; seed < *firstSeed+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, seed, func(w *world) {
				w.suffer(accidents[seed%uint64(len(accidents))], pick(w, accidents...), pick(w, accidents...))
			})
		})
	}
}

func (w *world) suffer(kinds ...accident) {
	type trouble struct {
		name string
		end  func()
	}
	var troubles []trouble
	end := func(i int) {
		w.logf("end of %s", troubles[i].name)
		troubles[i].end()
		troubles = slices.Delete(troubles, i, i+1)
	}
	for range 12 {
		if w.rng.IntN(3) < len(troubles) || len(troubles) == 1 && w.rng.IntN(2) == 0 {
			end(w.rng.IntN(len(troubles)))
		} else {
			a, n := pick(w, kinds...), pick(w, w.leader(), pick(w, w.members()...))
			name := fmt.Sprintf("%s of node %d", a.name, n.number)
			if slices.ContainsFunc(troubles, func(t trouble) bool { return t.name == name }) {
				continue
			}
			w.logf("%s, while node %d leads", name, w.leader().number)
			if end := a.begin(w, n); end != nil {
				troubles = append(troubles, trouble{name, end})
			}
		}
		w.sleep(pick(w, 0, time.Second, time.Second, 5*time.Second, 15*time.Second))
		if len(w.healthy()) >= w.newest().Epoch().Q() && w.rng.IntN(5) > 0 {
			w.mustServe()
		}
	}
	for len(troubles) > 0 {
		end(0)
	}
	w.mustServe()
}
