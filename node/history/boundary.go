package history

import (
	"context"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/admission"
)

// IncompleteError means that the records do not determine an account's balances at a boundary of a period.
type IncompleteError struct {
	// From is the first full hour from which they do.
	From time.Time
}

func (e *IncompleteError) Error() string {
	return fmt.Sprintf("this node's history of the account is complete only from %s", e.From.Format(time.RFC3339))
}

// boundary is the start or the end of a period. It acts like a record that left every holding
// unchanged, and so divides the interest. It does not depend on the period's other boundary, which
// is why consecutive periods add up.
type boundary struct {
	millis   uint64 // Records from this time on are after the boundary.
	height   uint64 // of the newest step before it; 0 if there is none
	holdings map[string]HoldingChange
	distance uint64 // ms to the nearest recorded index, for the asset in which that is farthest
}

// indexPoint is a recorded value of a pool's indexes.
type indexPoint struct {
	height, millis uint64
	HoldingChange
}

// boundaryAt finds an account's holdings at a time that is not after v's.
func (w *walk) boundaryAt(ctx context.Context, v *ledger.State, millis uint64) (*boundary, error) {
	b := &boundary{millis: millis, holdings: map[string]HoldingChange{}}
	next := map[string]indexPoint{} // each asset's first change after the boundary
	for asset, h := range holdingsOf(v, w.account) {
		next[asset] = indexPoint{v.Height, v.Millis, currentValue(v, asset, h)}
	}
	var opened, untracked uint64 // the LogIndex of the account's opening, and the time of its newest untracked change
	for below := v.Height + 1; ; {
		r, found, err := w.newest(ByAccount(w.account), below)
		if err == nil {
			err = admission.Yield(ctx)
		}
		if err != nil {
			return nil, err
		}
		if !found || r.Millis < millis {
			b.height = r.Height
			break
		}
		for _, h := range r.Holdings {
			if h.Account == w.account {
				next[h.Asset] = indexPoint{r.Height, r.Millis, h}
			}
		}
		for _, e := range r.Entries {
			if !r.Tracked && e.Event.Account != "" && e.Event.Name != ledger.EventRefused {
				untracked = max(untracked, r.Millis)
			}
			if e.Event.Account == w.account && (e.Event.Name == "account" || e.Event.Name == "loan-opened" || e.Event.Name == ledger.EventEscrowOpened) {
				opened = r.Height
			}
		}
		below = r.Height
	}
	if i := slices.IndexFunc(w.losses, func(l Record) bool { return l.Millis < millis }); i >= 0 {
		b.height = max(b.height, w.losses[i].Height)
	}
	before, after, err := w.store.samplesAround(ctx, v, millis)
	if err != nil {
		return nil, err
	}
	incomplete := &IncompleteError{time.UnixMilli(int64(max(untracked, after.Millis))).UTC().Truncate(time.Hour).Add(time.Hour)}
	since := w.store.Since()
	if untracked != 0 || since > 1 && before.Height < since && opened < since {
		return nil, incomplete
	}
	for _, asset := range slices.Sorted(maps.Keys(next)) {
		held := next[asset].Before
		if held.SupplyShares == "" && held.DebtShares == "" {
			continue
		}
		r, _, err := w.newest(byHolding(w.account, asset), b.height+1)
		if err != nil {
			return nil, err
		}
		h, _ := r.holding(w.account, asset)
		left, right := indexPoint{r.Height, r.Millis, h}, next[asset]
		if p, ok := before.indexPoint(asset); ok && p.height > left.height {
			left = p
		}
		if p, ok := after.indexPoint(asset); ok && p.height < right.height {
			right = p
		}
		if left.height == 0 {
			return nil, incomplete
		}
		h = w.interpolate(asset, left, right, millis)
		h.Before, h.After = held, held
		b.holdings[asset], b.distance = h, max(b.distance, min(millis-left.millis, right.millis-millis))
	}
	return b, nil
}

// samplesAround returns the hourly samples on both sides of a time, leaving out those before a gap.
// Without an earlier one, before is zero. Without a later one, after has only the time of v. The
// samples in memory are not used, because a result that depended on them would change within a day.
func (s *Store) samplesAround(ctx context.Context, v *ledger.State, millis uint64) (before, after Record, err error) {
	after = Record{Height: v.Height + 1, Millis: v.Millis}
	samples, since := &reader{store: s, key: marketsKey}, s.Since()
	for {
		r, found, err := samples.newest(after.Height)
		if err == nil {
			err = admission.Yield(ctx)
		}
		switch {
		case err != nil || !found || r.Height < since:
			return Record{}, after, err
		case r.Millis < millis:
			return r, after, nil
		}
		after = r
	}
}

func (r Record) indexPoint(asset string) (indexPoint, bool) {
	for _, m := range r.Markets {
		if m.Pool == asset {
			return indexPoint{r.Height, r.Millis, HoldingChange{SupplyIndex: m.SupplyIndex, BorrowIndex: m.BorrowIndex, FixedHeight: m.FixedHeight, Price: m.Low}}, true
		}
	}
	return indexPoint{}, false
}

// interpolate returns the indexes at a time after left and not after right, with the price of the
// nearer point. Interest is spread evenly, but a socialised loss stays at the time of its record.
func (w *walk) interpolate(asset string, left, right indexPoint, millis uint64) HoldingChange {
	between := func(a, b *big.Int) *big.Int {
		growth := b.Sub(b, a)
		growth.Mul(growth, new(big.Int).SetUint64(millis-left.millis))
		return a.Add(a, growth.Div(growth, new(big.Int).SetUint64(right.millis-left.millis)))
	}
	lost, lostBefore := new(big.Int), new(big.Int) // negative changes of the supply index
	for _, l := range w.losses {
		for _, e := range l.Entries {
			if left.height < l.Height && l.Height <= right.height && lowersIndex(e.Event.Name) && e.Event.Asset == asset {
				change := e.lossOf(Holding{SupplyShares: ray.String()})
				if lost.Add(lost, change); l.Millis < millis {
					lostBefore.Add(lostBefore, change)
				}
			}
		}
	}
	supply := between(number(left.SupplyIndex), new(big.Int).Sub(number(right.SupplyIndex), lost))
	h := HoldingChange{
		Account: w.account, Asset: asset, Price: right.Price,
		SupplyIndex: supply.Add(supply, lostBefore).String(), BorrowIndex: between(number(left.BorrowIndex), number(right.BorrowIndex)).String(),
		FixedHeight: between(new(big.Int).SetUint64(left.FixedHeight), new(big.Int).SetUint64(right.FixedHeight)).Uint64(),
	}
	if millis-left.millis < right.millis-millis {
		h.Price = left.Price
	}
	return h
}
