package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/testnet/traitor"
)

// These are the kinds of faults, as the report names them.
const (
	faultKill      = "kill"      // SIGKILL and a restart
	faultStop      = "stop"      // SIGSTOP, then SIGCONT
	faultRestart   = "restart"   // SIGTERM and a restart
	faultHandover  = "handover"  // SIGTERM of the leader, which hands over, and a restart
	faultPartition = "partition" // cut off from its peers, not from clients and chains
	faultDiskFull  = "disk-full" // its file system is full
	faultTraitor   = "traitor"   // restarted as a Byzantine member that lies, and then killed

	faultClockStep = "clock-step" // its clock is wrong, and then right again
	faultSlowDisk  = "slow-disk"  // the leader's log syncs slowly
	faultBadLink   = "bad-link"   // its link to its peers is slow and loses frames
	faultReshare   = "reshare"    // the members vote for new key shares, which they make during the next faults
)

// accidentKinds take several seconds each, and a resharing takes minutes. By default, only runs that last at least
// accidentsFrom include them.
var accidentKinds = []string{faultClockStep, faultSlowDisk, faultBadLink, faultReshare}

const accidentsFrom = 10 * time.Minute

// basicKinds fit into the shortest run. Each of traitor.Misbehaviours is a further kind, in which the node is restarted
// with that misbehaviour and then killed.
var basicKinds = []string{faultKill, faultStop, faultRestart, faultHandover, faultPartition, faultDiskFull, faultTraitor}

// Kinds lists every kind of fault.
func Kinds() []string { return slices.Concat(basicKinds, traitor.Misbehaviours(), accidentKinds) }

// defaultKinds leaves out the accidents, and the one kind after which heads differ for a while.
func defaultKinds() []string {
	return slices.DeleteFunc(Kinds(), func(k string) bool { return k == traitor.FalseCommit || slices.Contains(accidentKinds, k) })
}

func hostile(kind string) bool { return slices.Contains(traitor.Misbehaviours(), kind) }

// chooseKinds returns the kinds that a run of duration d tries: the selected ones, or else all
// for which it has time. Those that do not fit are added to skipped.
func chooseKinds(selected []string, d time.Duration, skipped map[string]string) ([]string, error) {
	kinds := slices.Compact(slices.Sorted(slices.Values(selected)))
	for _, k := range kinds {
		if !slices.Contains(Kinds(), k) {
			return nil, fmt.Errorf("there is no fault %q: choose from %s", k, strings.Join(Kinds(), ", "))
		}
	}
	switch {
	case len(kinds) > 0:
	case d >= accidentsFrom:
		kinds = slices.Concat(defaultKinds(), accidentKinds)
	case d >= shortest(defaultKinds()):
		kinds = defaultKinds()
	default:
		kinds = basicKinds
		for _, k := range defaultKinds()[len(basicKinds):] {
			skipped[k] = fmt.Sprintf("it needs --fault, or a --duration of at least %s", shortest(defaultKinds()))
		}
	}
	if d < shortest(kinds) {
		return nil, fmt.Errorf("%s is too short for every kind of fault: give --duration at least %s", d, shortest(kinds))
	}
	return kinds, nil
}

// faultEvery is the time between the starts of two faults. It is below the promised five seconds, because a fault may
// have to wait until the previous fault's node is back.
const faultEvery = 4 * time.Second

// fault is a planned fault.
type fault struct {
	At     time.Duration // since the start of the load
	Kind   string
	Leader bool // affects the node that leads at that time
	Target int  // otherwise, selects one of the other nodes
	For    time.Duration
}

// planFaults returns a run's faults, which depend only on its arguments. Every kind occurs once before any is repeated,
// and the leader is killed as often as a follower.
func planFaults(seed uint64, d time.Duration, kinds []string, nodes int) []fault {
	r := rand.New(rand.NewPCG(seed, 0x636f66666572))
	deck := func() []fault {
		fs := []fault{{Kind: faultKill, Leader: true}}
		for _, k := range kinds {
			fs = append(fs, fault{Kind: k, Leader: k == faultHandover || k == faultSlowDisk || k == faultReshare || (k == faultStop || k == faultBadLink) && r.IntN(2) == 0})
		}
		r.Shuffle(len(fs), func(i, j int) { fs[i], fs[j] = fs[j], fs[i] })
		return fs
	}
	var plan, left []fault
	for at := faultEvery / 2; at+faultEvery <= d; at += faultEvery {
		if len(left) == 0 {
			left = deck()
		}
		f := left[0]
		left = left[1:]
		f.At, f.Target = at, r.IntN(nodes)
		f.For = time.Second + time.Duration(r.Int64N(int64(time.Second)))
		if f.Kind == faultTraitor || hostile(f.Kind) {
			f.For = 2 * time.Second // Both chains produce blocks to lie about in this time.
		}
		if f.Kind == faultSlowDisk || f.Kind == faultBadLink {
			f.For += 2 * faultEvery // long enough for a leader to hand over
			at += 2 * faultEvery
		}
		plan = append(plan, f)
	}
	return plan
}

// needsOwnTarget reports whether the fault is meant for the leader, the Byzantine member or the node with its own disk.
func (f fault) needsOwnTarget() bool { return f.Leader || f.Kind == faultDiskFull || hostile(f.Kind) }

// shortest returns how long a run must last for every kind to occur once.
func shortest(kinds []string) time.Duration {
	turns := len(kinds) + 2
	for _, k := range kinds {
		if k == faultSlowDisk || k == faultBadLink {
			turns += 2
		}
	}
	return time.Duration(turns) * faultEvery
}

// permitted returns those of the kinds that are not missing on this machine.
func permitted(kinds []string, missing map[string]string) []string {
	return slices.DeleteFunc(slices.Clone(kinds), func(k string) bool { return missing[k] != "" })
}

// longestQuiet returns the longest time between the starts of two consecutive faults.
func longestQuiet(fs []FaultDone) (most float64) {
	for i := 1; i < len(fs); i++ {
		most = max(most, fs[i].Start-fs[i-1].Start)
	}
	return most
}

// percentile returns the nearest-rank percentile of unsorted values, or 0 if there are none.
func percentile(vs []float64, p float64) float64 {
	if len(vs) == 0 {
		return 0
	}
	vs = slices.Sorted(slices.Values(vs))
	i := int(p*float64(len(vs))+0.999999) - 1
	return vs[min(max(i, 0), len(vs)-1)]
}
