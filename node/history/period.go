package history

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/admission"
)

// Period is the part of an account's statement between two times.
type Period struct {
	store      *Store
	state      *ledger.State
	account    ledger.AccountID
	start, end *boundary // nil if the period is open on that side
}

// Period prepares the statement of an account from a time up to, but not including, another. A
// zero time leaves that side open, and so does an end after the time of v. The start must be before
// the end, and not after the time of v.
//
// It returns an *IncompleteError if records are missing after one of the times, or if they come from
// a release that did not record holdings.
func (s *Store) Period(ctx context.Context, v *ledger.State, account ledger.AccountID, from, to time.Time) (*Period, error) {
	at := func(t time.Time) (*boundary, error) {
		millis := uint64(max(t.UnixMilli(), 1))
		if t.IsZero() || millis > v.Millis {
			return nil, nil
		}
		w, err := s.newWalk(account)
		if err != nil {
			return nil, err
		}
		return w.boundaryAt(ctx, v, millis)
	}
	start, err := at(from)
	if err != nil {
		return nil, err
	}
	end, err := at(to)
	if err != nil {
		return nil, err
	}
	return &Period{s, v, account, start, end}, nil
}

// Steps calls yield with the steps of the period, newest first, until it returns false. The first
// step has the interest up to the end, and the last one the opening balances. All movements add up
// to the balances at the end, which are the opening balances of the next period.
//
// It reads all records since the start, because it works backwards from the current balances.
func (p *Period) Steps(ctx context.Context, yield func(Step) bool) error {
	w, err := p.store.newWalk(p.account)
	if err != nil {
		return err
	}
	w.boundaries = slices.DeleteFunc([]*boundary{p.end, p.start}, func(b *boundary) bool { return b == nil })
	step, err := w.current(p.state)
	if err != nil {
		return err
	}
	for below, inside := p.state.Height+1, p.end == nil; ; {
		w.explain(step)
		if inside && !yield(step) {
			return nil
		}
		r, found, err := w.next(below)
		switch {
		case err != nil:
		case !inside && r.Height <= p.end.height:
			inside, below, w.boundaries = true, p.end.height+1, w.boundaries[1:]
			step, err = w.closing(p.end)
		case !found || p.start != nil && r.Height <= p.start.height:
			yield(p.opening(step, w.opening()))
			return nil
		default:
			below = r.Height
			step, err = w.stepOf(r)
		}
		if err == nil {
			err = admission.Yield(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// closing is the step with the interest from each holding's last change up to the end of a period.
// It has the period's last millisecond as its time.
func (w *walk) closing(end *boundary) (Step, error) {
	step := end.step(end.millis - 1)
	for _, asset := range slices.Sorted(maps.Keys(end.holdings)) {
		interest, err := w.interest(KindInterest, end.holdings[asset], end.height, end.height+1)
		if err != nil {
			return Step{}, err
		}
		step.Movements = append(step.Movements, interest...)
	}
	return step, nil
}

// opening is the step with the opening balances. Without a start, it has the time of the oldest step.
func (p *Period) opening(oldest Step, balances []Movement) Step {
	if p.start == nil {
		return Step{Record: Record{Height: oldest.Height, Millis: oldest.Millis}, Movements: balances}
	}
	step := p.start.step(p.start.millis)
	for _, m := range balances {
		m.Price = p.start.holdings[m.Asset].Price
		step.Movements = append(step.Movements, m)
	}
	return step
}

func (b *boundary) step(millis uint64) Step {
	return Step{Record: Record{Height: b.height, Millis: millis}, Boundary: true, IndexDistance: time.Duration(b.distance) * time.Millisecond}
}
