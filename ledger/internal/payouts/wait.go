package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// PlanWait is the reason why a queued payout cannot be planned, apart from outflow caps and the
// outflow that it follows.
type PlanWait struct {
	Code core.Code // OK if nothing prevents the next tick from planning it

	// For NO_LIQUIDITY: the asset that is short, the available and required amounts, and the amount
	// that is credited but has not reached the hot vault.
	Asset      string
	Have, Need fixed.Int
	Unswept    fixed.Int
}

// WaitsForPlan returns why a queued payout cannot be planned, by trying its plan on a copy of the state.
func (s *State) WaitsForPlan(o core.Outflow) (w PlanWait) {
	if w.Code = s.PlanGates(o); w.Code == core.OK {
		w.Code = s.Host.DryRun().plan(o)
	}
	if w.Code != core.NoLiquidity {
		return w
	}
	a, _ := s.Asset(o.Asset)
	if s.awaitsMove(o, a) {
		free, _ := s.movedFunds(a)
		return PlanWait{Code: core.NoLiquidity, Asset: a.ID, Have: free, Need: o.Gross, Unswept: s.atRetiredVaults(a)}
	}
	return plannerOf(a.Chain).shortage(s, o, a)
}

// CapWait explains why a queued payout waits for a bucket.
type CapWait struct {
	Window   string    // "hour" or "day"
	Capacity fixed.Int // base units
	Drawn    fixed.Int // base units
	Until    uint64    // ledger time, ms, when enough has refilled at the present capacity
	Share    bool      // the account has used its share, so other accounts go first
}

// WaitsForCap returns the bucket that delays a queued payout longest, or false if the caps do not delay it.
func (s *State) WaitsForCap(o core.Outflow) (w CapWait, waits bool) {
	if o.Account == "" || o.State != core.Queued {
		return w, false
	}
	hour, day := s.Caps(o.Asset)
	b := s.buckets(o.Asset)
	for _, x := range []struct {
		name string
		c    Cap
		rest uint64
		span uint64
	}{{"hour", hour, b.Hour.Rest, core.HourMillis}, {"day", day, b.Day.Rest, core.DayMillis}} {
		if x.c.lets(o.Gross) {
			continue
		}
		room := storage.Must(fixed.Sub(x.c.Capacity, x.c.needs(o.Gross)))
		need := fixed.Product(storage.Must(fixed.Sub(x.c.Drawn, room)), fixed.New(x.span))
		need = storage.Must(need.Sub(fixed.New(x.rest).Wide()))
		ms := storage.Must(fixed.WideCeil(need, fixed.New(1).Wide(), x.c.Capacity.Wide()))
		until := s.Millis + core.MaxClockMillis
		if n, err := ms.Int(); err == nil {
			if v, ok := n.Uint64(); ok && v < core.MaxClockMillis {
				until = s.Millis + v
			}
		}
		if !waits || until > w.Until {
			w, waits = CapWait{Window: x.name, Capacity: x.c.Capacity, Drawn: x.c.Drawn, Until: until}, true
		}
	}
	if t := (capTurn{}); !waits && !t.share(s, o) {
		return CapWait{Window: "hour", Capacity: hour.Capacity, Drawn: t.had[o.Asset+"/"+o.Account].hour, Share: true}, true
	}
	return w, waits
}
