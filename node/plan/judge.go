package plan

import (
	"fmt"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// Verdict records whether an attempt was planned close enough to this member's clock.
type Verdict struct {
	Batch   uint64 `cbor:"1,keyasint"`
	Attempt uint64 `cbor:"2,keyasint"`
	Timely  bool   `cbor:"3,keyasint"`
}

const (
	// planTolerance is the largest difference between an attempt's planning time and a member's clock at
	// which the member signs it (spec: consensus R5a).
	planTolerance = 60 * time.Second
	// maxVerdicts limits the verdicts stored with each persisted approval.
	maxVerdicts = 8192

	// A member whose clock differs from ledger time by more than clockTolerance withholds its approval
	// (spec: consensus §7). It includes the interval between the clock attestations of an idle cluster.
	clockTolerance = 2*time.Second + ClockIdleMillis*time.Millisecond
	// clockCatchUp takes its place while ledger time catches up.
	clockCatchUp = 10 * time.Second
)

// CheckClock returns an error if a member's clock is too far from ledger time for an approval.
// Before the cluster has keys, nothing can be paid and ledger time may be old, so any clock passes.
func CheckClock(v *ledger.State, now time.Time) error {
	d := now.Sub(time.UnixMilli(int64(v.Millis)))
	const ahead = clockTolerance + (idleLagMillis-clockLagMillis)*time.Millisecond // Ledger time lags that much more at rest.
	if v.Epoch().Number == 0 || d >= -clockTolerance && d <= ahead || v.Catching && d >= -clockCatchUp {
		return nil
	}
	return fmt.Errorf("this node's clock differs from ledger time by %s", d.Round(time.Millisecond))
}

// Judge returns a verdict for each open attempt that is in known or covered by the head at height. An attempt without
// an earlier verdict is timely if it was planned within planTolerance of now. This is the only check that catches a
// leader that stalls the log and then replays honest attestations, with a borrow inserted at an old price.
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
