package logarchive

import (
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// FlushEvery is the time between two writes of a node's archive. It spreads a certificate of about
// 600 bytes over about 50 entries. Guardians derive from it how long they wait for an archive.
const FlushEvery = 2 * time.Second

// A Recorder holds at most MaxLinks entries and this many bytes of commands. A node that applies
// more without seeing a certificate drops the oldest, and its archive has a gap.
const maxPendingBytes = 64 << 20

// Recorder holds a node's applied entries in memory until a certificate covers them. Uncertified
// entries never reach the disk, so a rewind has nothing to undo. A restart loses them, and the
// node applies them again from its Raft log. The zero value is ready for use.
type Recorder struct {
	mu      sync.Mutex
	pending []pendingEntry // consecutive
	bytes   int
}

type pendingEntry struct {
	Entry
	head  ledger.Hash
	epoch uint64 // in force before the entry
}

// Applied records an entry and the epoch that was in force before it. It does no I/O.
func (r *Recorder) Applied(e Entry, epoch uint64) {
	head := e.Header.Head()
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.pending); n > 0 && r.pending[n-1].head != e.Header.Prev { // The node installed a snapshot.
		r.pending, r.bytes = nil, 0
	}
	r.pending, r.bytes = append(r.pending, pendingEntry{e, head, epoch}), r.bytes+e.size()
	for len(r.pending) > MaxLinks || r.bytes > maxPendingBytes {
		r.dropOldest()
	}
}

func (r *Recorder) dropOldest() {
	r.bytes -= r.pending[0].size()
	r.pending[0] = pendingEntry{}
	r.pending = r.pending[1:]
}

// Flush appends the entries that c covers to the store. The state must be at c's height or later.
// After an error, the remaining entries wait for the next call.
func (r *Recorder) Flush(store *Store, c ledger.Certificate, s *ledger.State) error {
	for _, p := range r.Pages(0, c, s) {
		if err := store.Append(p); err != nil {
			return err
		}
		r.Forget(p.Last())
	}
	return nil
}

// Pages returns the recorded entries above a height that c covers. The state must be at c's height or later.
func (r *Recorder) Pages(after uint64, c ledger.Certificate, s *ledger.State) (pages []Page) {
	covered := r.covered(after, c.Approval)
	entries, headers := make([]Entry, len(covered)), make([]ledger.Header, len(covered))
	for i, e := range covered {
		entries[i], headers[i] = e.Entry, e.Header
	}
	activations := make([]Activation, len(s.Flips))
	for i, flip := range s.Flips {
		activations[i] = Activation{Epoch: s.Epochs[i+1], Certificate: flip}
	}
	for start := 0; start < len(entries); {
		// An entry that fits into no page is offered alone, so that Append reports it.
		end := start + max(1, fitting(entries[start:]))
		pages = append(pages, Page{
			Entries: entries[start:end], Links: headers[end:], Certificate: c,
			Activations: activationsBetween(activations, covered[start].epoch, c.Approval.Epoch),
		})
		start = end
	}
	return pages
}

// covered returns a copy of the pending entries above after and up to the approved head, if that is among them.
func (r *Recorder) covered(after uint64, a ledger.Approval) []pendingEntry {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.pending) == 0 || a.Height <= after || a.Height < r.pending[0].Header.Height {
		return nil
	}
	i := a.Height - r.pending[0].Header.Height
	if i >= uint64(len(r.pending)) || r.pending[i].head != a.Head {
		return nil
	}
	return slices.Clone(r.pending[i+1-min(i+1, a.Height-after) : i+1])
}

// Forget drops the entries up to a height.
func (r *Recorder) Forget(height uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.pending) > 0 && r.pending[0].Header.Height <= height {
		r.dropOldest()
	}
}
