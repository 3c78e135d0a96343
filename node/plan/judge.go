package plan

import (
	"fmt"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// Verdict says whether a plan was timely for this member.
type Verdict struct {
	Batch   uint64 `cbor:"1,keyasint"`
	Attempt uint64 `cbor:"2,keyasint"`
	Timely  bool   `cbor:"3,keyasint"`
}

const (
	// planTolerance bounds how far from its own clock a plan may be to be signed
	// by this member (spec: consensus R5a).
	planTolerance = 60 * time.Second
	// maxVerdicts bounds what is saved with each promise.
	maxVerdicts = 1024

	// A member whose clock differs from ledger time by more than clockTolerance withholds its
	// approval (spec: consensus §7). It includes the rest between the clocks of an idle cluster.
	clockTolerance = 2*time.Second + ClockIdleMillis*time.Millisecond
	// clockCatchUp takes its place while ledger time catches up.
	clockCatchUp = 10 * time.Second
)

// CheckClock returns an error if a member's clock is too far from ledger time for an approval.
// Before the cluster has keys, nothing can be paid and ledger time may be old, so any clock passes.
func CheckClock(v *ledger.State, now time.Time) error {
	d := now.Sub(time.UnixMilli(int64(v.Millis)))
	if v.Epoch().Number == 0 || d.Abs() <= clockTolerance || v.Catching && d >= -clockCatchUp {
		return nil
	}
	return fmt.Errorf("this node's clock differs from ledger time by %s", d.Round(time.Millisecond))
}

// Judge decides, for every open attempt that a head at height covers and
// no earlier approval did, whether it was planned at about the time it got
// here. A leader that orders nothing for a while and then replays honest
// attestations with a borrow inserted at an old price is caught by this alone.
func Judge(v *ledger.State, height uint64, now time.Time, known map[AttemptKey]bool) []Verdict {
	var vs []Verdict
	for id := range v.Live.All() {
		b, ok := v.Batches.Get(id)
		if !ok || b.Kind != ledger.BatchPay {
			continue
		}
		a := b.Newest()
		k := AttemptKey{b.ID, a.K}
		timely, judged := known[k]
		if !judged {
			if a.Height > height {
				continue
			}
			timely = now.Sub(time.UnixMilli(int64(a.Millis))).Abs() <= planTolerance
		}
		vs = append(vs, Verdict{b.ID, a.K, timely})
	}
	return vs[max(0, len(vs)-maxVerdicts):]
}
