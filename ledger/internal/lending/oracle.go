package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Prices (spec: lending §12).

const (
	suspectMinMillis = 60_000
	suspectMaxMillis = 600_000
	suspectCalmBps   = 100
)

// Suspect applies the deviation rule to a new price n. A jump of more than DeviationBps between two rounds
// makes a price suspect. That ends when a round at least a minute after the newest jump is within 1% of it,
// and at the latest ten minutes after the first jump, since a crash must not block liquidations for long.
//
// From protocol version 4 on, that round also ends it if it lies beyond the jump, or beyond the
// price before the first one. Only a price between those two stays in doubt.
//
// The comparison is with the jump and not with the previous round, because a price that is
// manipulated further in steps below 1% would otherwise clear itself.
func (s *State) Suspect(old, n core.Price) core.Price {
	bps := s.Params.DeviationBps
	jumped := deviates(old.Low, n.Low, bps) || deviates(old.High, n.High, bps)
	switch {
	case old.Suspect == 0 && !jumped:
		return n
	case old.Suspect == 0:
		n.Suspect, n.SusLow, n.SusHigh = s.Millis, old.Low, old.High
	case s.Millis-old.Suspect >= suspectMaxMillis:
		return n
	default:
		n.Suspect, n.SusLow, n.SusHigh = old.Suspect, old.SusLow, old.SusHigh
	}
	if jumped {
		n.JumpMillis, n.JumpLow, n.JumpHigh = s.Millis, n.Low, n.High
		return n
	}
	calm := !deviates(old.JumpLow, n.Low, suspectCalmBps) && !deviates(old.JumpHigh, n.High, suspectCalmBps)
	if (calm || s.Has(core.TimelyLiquidations) && !between(n.Low, old.SusLow, old.JumpLow)) && s.Millis-old.JumpMillis >= suspectMinMillis {
		return core.Price{Low: n.Low, High: n.High, Millis: n.Millis, Round: n.Round}
	}
	n.JumpMillis, n.JumpLow, n.JumpHigh = old.JumpMillis, old.JumpLow, old.JumpHigh
	return n
}

func between(v, a, b fixed.Int) bool { return a.Min(b).Less(v) && v.Less(a.Max(b)) }

// Suspected reports whether p is suspect now. The ten-minute limit applies even if no round has closed since.
func (s *State) Suspected(p core.Price) bool {
	return p.Suspect != 0 && s.Millis-p.Suspect < suspectMaxMillis
}

// deviates reports |b − a|·10⁴ > bps·a. Overflow counts as a deviation.
func deviates(a, b fixed.Int, bps uint64) bool {
	far, near := a, b
	if far.Less(near) {
		far, near = near, far
	}
	var c fixed.Calc
	d := c.Mul(c.Sub(far, near), fixed.New(10_000))
	l := c.Mul(a, fixed.New(bps))
	return c.Err() != nil || l.Less(d)
}
