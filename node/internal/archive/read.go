package archive

import (
	"errors"
	"io"
	"iter"
	"math"
	"sort"
	"strings"

	"github.com/coffer-network/coffer/ledger"
)

// ErrGap means that the answer may be in a segment that this node lacks.
var ErrGap = errors.New("the archive is incomplete")

// Gap is an ErrGap that tells how old the missing records are.
type Gap struct {
	// Before is a time in milliseconds that all missing records precede. It is math.MaxUint64 if none is known.
	Before uint64
}

func (Gap) Error() string { return ErrGap.Error() }
func (Gap) Unwrap() error { return ErrGap }

// Reader finds the records that had been archived at one head, which are exactly those that the
// ledger's state with that head no longer has.
//
// A lookup by ID succeeds if the record is found, whatever else is missing. A list ends with a Gap
// at the first place where a missing record may belong.
type Reader struct {
	store *Store
	head  ledger.ArchiveHead
}

// At returns the reader for a state's head.
func (s *Store) At(head ledger.ArchiveHead) Reader { return Reader{s, head} }

// location is a position in the table of a file.
type location struct {
	file     *file
	position uint32
}

// locate returns the records of the first order that a group has on the way from one order to another,
// that order, and Gap.Before, which is 0 if the archive is complete. If there is no such order, it returns to.
func (r Reader) locate(group key, from, to uint64) (found []location, order, gapBefore uint64) {
	s := r.store
	if r.head.Segments == 0 {
		return nil, to, 0
	}
	if s == nil {
		return nil, to, math.MaxUint64
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.contains(r.head) {
		return nil, to, math.MaxUint64
	}
	order = to
	for _, x := range s.index.nearest(group, from, to) {
		f := s.byPlace[sort.Search(len(s.byPlace), func(i int) bool { return s.byPlace[i].first > x.place })-1]
		if order = x.value() & maxOrder; f.number <= r.head.Segments && s.holds(f.number) {
			found = append(found, location{f, x.place - f.first})
		}
	}
	return found, order, s.gapBefore
}

// decode reads a record. It returns false for a record of another type, which a colliding key leads to.
func decode[T any](s *Store, at location) (record T, ok bool, err error) {
	b, err := s.read(at.file, func(r io.ReaderAt) ([]byte, error) { return at.file.readRecord(r, at.position) })
	ok = err == nil && ledger.Unmarshal(b, &record) == nil
	return record, ok, err
}

func lookUp[T any](r Reader, k key, matches func(*T) bool) (none T, ok bool, err error) {
	found, _, gapBefore := r.locate(k, k.value&maxOrder, k.value&maxOrder)
	for _, at := range found {
		record, ok, err := decode[T](r.store, at)
		if err != nil {
			return none, false, err
		}
		if ok && matches(&record) {
			return record, true, nil
		}
	}
	if gapBefore > 0 {
		err = Gap{gapBefore}
	}
	return none, false, err
}

// walk yields the records of a group from one order to another, upwards or downwards. It ends at a gap
// if missing reports that a missing record may precede the next order.
func walk[T any](r Reader, group key, from, to uint64, missing func(order, gapBefore uint64) bool, matches func(*T) bool) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		from, to := min(from, maxOrder), min(to, maxOrder)
		for {
			found, order, gapBefore := r.locate(group, from, to)
			if gapBefore > 0 && missing(order, gapBefore) {
				yield(*new(T), Gap{gapBefore})
				return
			}
			for _, at := range found {
				record, ok, err := decode[T](r.store, at)
				if (err != nil || ok && matches(&record)) && !yield(record, err) || err != nil {
					return
				}
			}
			switch {
			case order == to:
				return
			case order > to:
				from = order - 1
			default:
				from = order + 1
			}
		}
	}
}

// A missing record can be anywhere in a list, unless the list is ordered by time.
func anywhere(_, _ uint64) bool           { return true }
func byTime(order, gapBefore uint64) bool { return order < gapBefore }

// Deposit finds a deposit by its ID.
func (r Reader) Deposit(id string) (ledger.Inflow, bool, error) {
	return lookUp(r, depositKey(id), func(in *ledger.Inflow) bool { return in.ID == id })
}

// Payout finds a payout by its ID.
func (r Reader) Payout(id uint64) (ledger.Outflow, bool, error) {
	return lookUp(r, numberKey(payoutsByID, id), func(o *ledger.Outflow) bool { return o.ID == id })
}

// Batch finds a batch by its ID.
func (r Reader) Batch(id uint64) (ledger.Batch, bool, error) {
	return lookUp(r, numberKey(batchesByID, id), func(b *ledger.Batch) bool { return b.ID == id })
}

// Deposits yields an account's deposits that were counted from the time newest back to the time oldest,
// which must not be later. Times are in milliseconds, and deposits of the same time are in no particular order.
func (r Reader) Deposits(account ledger.AccountID, newest, oldest uint64) iter.Seq2[ledger.Inflow, error] {
	return walk(r, groupOf(depositsByAccount, account), newest, oldest, byTime, func(in *ledger.Inflow) bool { return in.Account == account })
}

// Payouts is like Deposits, for an account's payouts by the time of their creation.
func (r Reader) Payouts(account ledger.AccountID, newest, oldest uint64) iter.Seq2[ledger.Outflow, error] {
	return walk(r, groupOf(payoutsByAccount, account), newest, oldest, byTime, func(o *ledger.Outflow) bool { return o.Account == account })
}

// Returns is like Payouts, for an account's returns of unlisted tokens.
func (r Reader) Returns(account ledger.AccountID, newest, oldest uint64) iter.Seq2[ledger.Outflow, error] {
	return walk(r, groupOf(returnsByAccount, account), newest, oldest, byTime, func(o *ledger.Outflow) bool { return o.Return != nil && o.Return.Account == account })
}

// DepositsIn yields the deposits of a transaction, in no particular order.
func (r Reader) DepositsIn(txid string) iter.Seq2[ledger.Inflow, error] {
	return walk(r, groupOf(depositsByName, txid), 0, maxOrder, anywhere, func(in *ledger.Inflow) bool { return ledger.DepositTransaction(in.ID) == txid })
}

// DepositsAt yields the deposits that were counted by the balance of an address, from a height upwards. The
// address must be in the form of address.OnNetwork, which selects the network.
func (r Reader) DepositsAt(address string, height uint64) iter.Seq2[ledger.Inflow, error] {
	return walk(r, groupOf(depositsByName, address), height, maxOrder, anywhere, func(in *ledger.Inflow) bool { return strings.HasPrefix(in.ID, address+"@") })
}

// PayoutsIn yields the payouts that a transaction has paid, as far as their segments are here.
func (r Reader) PayoutsIn(txid string) iter.Seq2[ledger.Outflow, error] {
	return func(yield func(ledger.Outflow, error) bool) {
		found, _, gapBefore := r.locate(groupOf(batchesByTransaction, txid), 0, 0)
		for _, at := range found {
			b, _, err := decode[ledger.Batch](r.store, at)
			if err != nil {
				yield(ledger.Outflow{}, err)
				return
			}
			for _, id := range b.Outflows {
				o, ok, err := r.Payout(id)
				if (err != nil || ok && o.Batch == b.ID && o.TxID == txid) && !yield(o, err) {
					return
				}
			}
		}
		if gapBefore > 0 {
			yield(ledger.Outflow{}, Gap{gapBefore})
		}
	}
}
