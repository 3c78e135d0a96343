package archive

import (
	"errors"
	"io"
	"iter"
	"sort"

	"github.com/coffer-network/coffer/ledger"
)

// ErrGap means that the answer may be in a segment that this node lacks.
var ErrGap = errors.New("the archive is incomplete")

// Reader finds the records that had been archived at one head, which are exactly those that the
// ledger's state with that head no longer has.
//
// A lookup by ID succeeds if the record is found, whatever else is missing. A list yields ErrGap
// unless the archive is complete.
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
// that order, and whether the archive is complete. If there is no such order, it returns to.
func (r Reader) locate(group key, from, to uint64) (found []location, order uint64, complete bool) {
	s := r.store
	if r.head.Segments == 0 || s == nil {
		return nil, to, r.head.Segments == 0
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.contains(r.head) {
		return nil, to, false
	}
	order = to
	for _, x := range s.index.nearest(group, from, to) {
		f := s.byPlace[sort.Search(len(s.byPlace), func(i int) bool { return s.byPlace[i].first > x.place })-1]
		if order = x.value() & maxOrder; f.number <= r.head.Segments && s.holds(f.number) {
			found = append(found, location{f, x.place - f.first})
		}
	}
	return found, order, s.held == s.head.Segments
}

// decode reads a record. It returns false for a record of another type, which a colliding key leads to.
func decode[T any](s *Store, at location) (record T, ok bool, err error) {
	b, err := s.read(at.file, func(r io.ReaderAt) ([]byte, error) { return at.file.readRecord(r, at.position) })
	ok = err == nil && ledger.Unmarshal(b, &record) == nil
	return record, ok, err
}

func lookUp[T any](r Reader, k key, matches func(*T) bool) (none T, ok bool, err error) {
	found, _, complete := r.locate(k, k.value&maxOrder, k.value&maxOrder)
	for _, at := range found {
		record, ok, err := decode[T](r.store, at)
		if err != nil {
			return none, false, err
		}
		if ok && matches(&record) {
			return record, true, nil
		}
	}
	if !complete {
		err = ErrGap
	}
	return none, false, err
}

// walk yields the records of a group from one order to another, upwards or downwards.
func walk[T any](r Reader, group key, from, to uint64, matches func(*T) bool) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		from, to := min(from, maxOrder), min(to, maxOrder)
		for {
			found, order, complete := r.locate(group, from, to)
			if !complete {
				yield(*new(T), ErrGap)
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
	return walk(r, groupOf(depositsByAccount, account), newest, oldest, func(in *ledger.Inflow) bool { return in.Account == account })
}

// Payouts is like Deposits, for an account's payouts by the time of their creation.
func (r Reader) Payouts(account ledger.AccountID, newest, oldest uint64) iter.Seq2[ledger.Outflow, error] {
	return walk(r, groupOf(payoutsByAccount, account), newest, oldest, func(o *ledger.Outflow) bool { return o.Account == account })
}

// DepositsIn yields the deposits of a transaction, in no particular order.
func (r Reader) DepositsIn(txid string) iter.Seq2[ledger.Inflow, error] {
	return walk(r, groupOf(depositsByName, txid), 0, maxOrder, func(in *ledger.Inflow) bool { return ledger.DepositTransaction(in.ID) == txid })
}

// DepositsAt yields the deposits that were counted by the balance of an address, from a height upwards.
func (r Reader) DepositsAt(address string, height uint64) iter.Seq2[ledger.Inflow, error] {
	return walk(r, groupOf(depositsByName, address), height, maxOrder, func(in *ledger.Inflow) bool { return in.Address == address })
}
