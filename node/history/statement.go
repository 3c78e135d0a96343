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

const (
	eventSocialised = "socialised"
	// maxLosses bounds the socialised losses that a statement shows one by one. Older ones count as interest.
	maxLosses = 1024
)

// lowersIndex reports whether an event is a loss that all lenders of a pool bear.
func lowersIndex(event string) bool {
	return event == eventSocialised || event == ledger.EventBadDebtShared
}

// Step is a record with the movements that it made in one account, oldest first.
type Step struct {
	Record
	Movements []Movement
	Current   bool // not a record, but the changes since the account's last movements

	// Boundary marks the start or the end of a Period, which is no record either. Its interest is
	// interpolated, and IndexDistance is the time to the nearest recorded index. If that is 0, it is exact.
	Boundary      bool
	IndexDistance time.Duration
}

// Statement calls yield with the steps of an account, newest first, until it returns false. The
// movements of all steps add up to the account's balances in v: the first step has the accrued
// interest and the pending payouts, and the last one the opening balance, which is whatever the
// records do not explain. If below is not 0, it begins with the records below that LogIndex.
//
// It takes constant memory, and time in proportion to the number of records.
func (s *Store) Statement(ctx context.Context, v *ledger.State, account ledger.AccountID, below uint64, yield func(Step) bool) error {
	_, err := s.statement(ctx, v, account, below, yield)
	return err
}

// statement also returns the opening balance, if it came that far.
func (s *Store) statement(ctx context.Context, v *ledger.State, account ledger.AccountID, below uint64, yield func(Step) bool) ([]Movement, error) {
	w, err := s.newWalk(account)
	if err != nil {
		return nil, err
	}
	var step Step
	found := true
	if below == 0 {
		step, err = w.current(v)
	} else {
		step, found, err = w.step(below)
	}
	if err != nil || !found {
		return nil, err
	}
	for {
		w.explain(step)
		limit := step.Height
		if step.Current {
			limit++
		}
		older, more, err := w.step(limit)
		if err == nil {
			err = admission.Yield(ctx)
		}
		switch {
		case err != nil:
			return nil, err
		case more && !yield(step):
			return nil, nil
		case more:
			step = older
			continue
		}
		opening := w.opening()
		if below != 0 { // The opening balance depends on the newer steps too.
			if opening, err = s.statement(ctx, v, account, 0, func(Step) bool { return true }); err != nil {
				return nil, err
			}
		}
		step.Movements = slices.Concat(opening, step.Movements)
		yield(step)
		return opening, nil
	}
}

// walk is one reading of an account's records, from the newest to the oldest.
type walk struct {
	store       *Store
	account     ledger.AccountID
	losses      []Record // that socialised a loss, newest first
	readers     map[Key]*reader
	unexplained tally       // the current balances, less the movements so far
	boundaries  []*boundary // of a period, that the walk has not passed yet, newest first
	deletions   uint64      // of the store when the walk began
}

func (s *Store) newWalk(account ledger.AccountID) (*walk, error) {
	losses, err := s.Find(ByName(eventSocialised), 0, maxLosses)
	if err != nil {
		return nil, err
	}
	return &walk{store: s, account: account, losses: losses, readers: map[Key]*reader{}, unexplained: tally{}, deletions: s.deletions.Load()}, nil
}

func (w *walk) explain(step Step) {
	for _, m := range step.Movements {
		w.unexplained.of(m.Asset).sub(m.Balance, m.Amount)
	}
}

func (w *walk) newest(k Key, below uint64) (Record, bool, error) {
	if w.readers[k] == nil {
		w.readers[k] = &reader{store: w.store, key: k}
	}
	r, found, err := w.readers[k].newest(below)
	if !found && w.store.deletions.Load() != w.deletions {
		return r, false, fmt.Errorf("%w: old records were deleted during the reading", ErrUnavailable)
	}
	return r, found, err
}

// current is the step from the account's last movements to the state v.
func (w *walk) current(v *ledger.State) (Step, error) {
	step := Step{Record: Record{Height: v.Height, Millis: v.Millis}, Current: true}
	holdings := holdingsOf(v, w.account)
	for _, asset := range slices.Sorted(maps.Keys(holdings)) {
		now := currentValue(v, asset, holdings[asset])
		w.unexplained[asset] = now.value(now.Before)
		interest, err := w.interest(KindAccruedInterest, now, v.Height, v.Height+1)
		if err != nil {
			return Step{}, err
		}
		step.Movements = append(step.Movements, interest...)
	}
	if a, _ := v.Accounts.Get(w.account); a.Outflows > 0 {
		for _, o := range v.Outflows.All() {
			if o.Account == w.account && o.State != ledger.Paid && o.State != ledger.Refunded {
				step.Movements = append(step.Movements, Movement{
					Kind: KindPendingPayout, Asset: o.Asset, Balance: payoutBalance[o.Kind.String()],
					Amount: negated(number(o.Gross.String())), Price: priceOf(v, o.Asset), Outflow: o.ID,
				})
			}
		}
	}
	return step, nil
}

// currentValue returns a holding with the indexes and the price of the state v.
func currentValue(v *ledger.State, asset string, h Holding) HoldingChange {
	p, _ := v.Pools.Get(asset)
	if m, code := v.Market(asset); code == ledger.OK {
		p = m.Pool // accrued until now
	}
	return HoldingChange{
		Asset: asset, Before: h, Price: priceOf(v, asset),
		SupplyIndex: p.SupplyIndex.String(), BorrowIndex: p.BorrowIndex.String(), FixedHeight: p.Fixed.Height,
	}
}

// step is the newest one below a LogIndex.
func (w *walk) step(below uint64) (Step, bool, error) {
	r, found, err := w.next(below)
	if err != nil || !found {
		return Step{}, false, err
	}
	step, err := w.stepOf(r)
	return step, err == nil, err
}

// next is the record of the newest step below a LogIndex: one of the account, or one that socialised a loss.
func (w *walk) next(below uint64) (Record, bool, error) {
	r, found, err := w.newest(ByAccount(w.account), below)
	if err != nil || !found && len(w.boundaries) == 0 { // Without an earlier holding, its share of a loss is unknown too.
		return Record{}, false, err
	}
	if i := slices.IndexFunc(w.losses, func(l Record) bool { return l.Height < below }); i >= 0 && w.losses[i].Height > r.Height {
		return w.losses[i], true, nil
	}
	return r, found, nil
}

func (w *walk) stepOf(r Record) (Step, error) {
	step := Step{Record: r}
	for _, h := range r.Holdings {
		if h.Account != w.account {
			continue
		}
		interest, err := w.interest(KindInterest, h, r.Height, r.Height)
		if err != nil {
			return Step{}, err
		}
		step.Movements = append(step.Movements, interest...)
	}
	for _, e := range r.Entries {
		if !lowersIndex(e.Event.Name) {
			continue
		}
		last, _, err := w.lastChange(e.Event.Asset, r.Height)
		if err != nil {
			return Step{}, err
		}
		if loss := e.lossOf(last.After); loss.Sign() != 0 {
			step.add(Movement{Kind: KindSocialisedLoss, Asset: e.Event.Asset, Amount: loss, Price: e.Low})
		}
	}
	for _, m := range r.movements(w.account) {
		step.add(m)
	}
	return step, nil
}

// add appends a movement. Rounding becomes part of the interest on the same balance, if there is any,
// and the parts of a pool's loss become one movement.
func (s *Step) add(m Movement) {
	i := slices.IndexFunc(s.Movements, func(x Movement) bool {
		if m.Kind == KindSocialisedLoss {
			return x.Kind == m.Kind && x.Asset == m.Asset
		}
		return m.Kind == KindRounding && x.Kind == KindInterest && x.Asset == m.Asset && x.Balance == m.Balance && x.Amount.CmpAbs(m.Amount) > 0
	})
	if i < 0 {
		s.Movements = append(s.Movements, m)
		return
	}
	if s.Movements[i].Amount = new(big.Int).Add(s.Movements[i].Amount, m.Amount); s.Movements[i].Amount.Sign() == 0 {
		s.Movements = slices.Delete(s.Movements, i, i+1)
	}
}

// lastChange is the account's newest change in an asset below a LogIndex, with its own LogIndex.
// A boundary counts as a change. If there is none, the change is zero.
func (w *walk) lastChange(asset string, below uint64) (HoldingChange, uint64, error) {
	r, _, err := w.newest(byHolding(w.account, asset), below)
	for _, b := range w.boundaries {
		if h, held := b.holdings[asset]; held && r.Height <= b.height && b.height < below {
			return h, b.height, err
		}
	}
	h, _ := r.holding(w.account, asset)
	return h, r.Height, err
}

// interest returns the interest that the holding before a change has accrued since its last change below a
// LogIndex. The indexes of now include the losses through the LogIndex at. The interest is unknown if
// records are missing in between.
func (w *walk) interest(kind string, now HoldingChange, at, below uint64) ([]Movement, error) {
	last, since, err := w.lastChange(now.Asset, below)
	if err != nil || last.Asset == "" || last.After != now.Before {
		return nil, err
	}
	grown := now.value(now.Before).minus(last.value(last.After))
	for _, l := range w.losses {
		for _, e := range l.Entries {
			if since < l.Height && l.Height <= at && lowersIndex(e.Event.Name) && e.Event.Asset == now.Asset {
				grown.sub(Supplied, e.lossOf(last.After))
			}
		}
	}
	var out []Movement
	for b := range balanceCount {
		if grown[b].Sign() != 0 {
			out = append(out, Movement{Kind: kind, Asset: now.Asset, Balance: b, Amount: &grown[b], Price: now.Price})
		}
	}
	return out, nil
}

// lossOf is a holding's part of the loss that an entry socialised, as a negative amount.
func (e Entry) lossOf(h Holding) *big.Int {
	all := number(e.PoolShares)
	if all.Sign() == 0 {
		return all
	}
	loss := new(big.Int).Mul(negated(number(e.Event.Amount)), number(h.SupplyShares))
	return loss.Div(loss, all)
}

func (w *walk) opening() (out []Movement) {
	for _, asset := range slices.Sorted(maps.Keys(w.unexplained)) {
		for b := range balanceCount {
			if amount := &w.unexplained[asset][b]; amount.Sign() != 0 {
				out = append(out, Movement{Kind: KindOpeningBalance, Asset: asset, Balance: b, Amount: amount})
			}
		}
	}
	return out
}

// readBatch is how many records a reader fetches while it holds the lock on the files.
const readBatch = 32

// reader goes through the records of a key, newest first. It reads each record and each
// segment's index once, and holds no lock between calls.
type reader struct {
	store   *Store
	key     Key
	fetched []Record
	index   indexCache
	done    bool
}

// indexCache holds the offsets of a key in one segment that have not been read yet.
type indexCache struct {
	segment *segment
	offsets []uint32
}

// newest is the newest record below a LogIndex, which must not be 0 or rise between calls.
func (r *reader) newest(below uint64) (rec Record, found bool, err error) {
	for len(r.fetched) > 0 && r.fetched[0].Height >= below {
		r.fetched = r.fetched[1:]
	}
	if len(r.fetched) == 0 && !r.done {
		if r.fetched, err = r.store.find(r.key, below, readBatch, &r.index); err != nil {
			return Record{}, false, err
		}
		r.done = len(r.fetched) < readBatch
	}
	if len(r.fetched) == 0 {
		return Record{}, false, nil
	}
	return r.fetched[0], true, nil
}
