package journal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"path/filepath"
	"slices"
	"sync"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/coffer-network/coffer/node/internal/objectstore"
	"github.com/coffer-network/coffer/tss/keystore"
)

const (
	// prefetchPages reads an hour of pages in six seconds from a bucket that answers in 50 ms.
	prefetchPages = 16
	// readAttempts bounds how often a reader starts again because a running node changed the journal.
	readAttempts = 3
)

// Source says where a member's journal is.
type Source struct {
	Location, Credentials string
	Genesis               ledger.Genesis
	Member                ledger.MemberID
	// Keys may be nil. Otherwise, only the journal that the keystore names can be a witness.
	Keys *keystore.Keystore
}

func (src Source) open() (destination, error) {
	store, err := objectstore.Open(src.Location, src.Credentials)
	return newDestination(store, src.Genesis.Hash(), src.Member), err
}

// Summary describes a journal as far as it is intact.
type Summary struct {
	State *ledger.State // at the journal's end
	// Term is the Raft term when the snapshot was written. Index is the Raft index at that time,
	// plus the number of heights since the snapshot.
	Term, Index uint64
	// NoWitness says why the journal is closed or damaged. It is empty if the journal can witness.
	NoWitness string
	// MissingRecords says why some archived records could not be read. The ledger does not need them.
	MissingRecords string
}

// Export verifies the journal by replay, as far as it is intact, and writes a deterministic bundle
// for ReadExport: the state at the last certified root, and the pages after it. If dataDir is not
// empty, it also restores the archived records and the log archive there, which is idempotent.
// It never writes to the journal.
func Export(ctx context.Context, src Source, w io.Writer, dataDir string) (_ Summary, err error) {
	r := reader{genesis: src.Genesis, withRecords: dataDir != ""}
	if r.destination, err = src.open(); err != nil {
		return Summary{}, err
	}
	if src.Keys != nil {
		named, err := datadir.ReadJournal(src.Keys)
		if err != nil {
			return Summary{}, err
		}
		r.id = &named.ID
	}
	if dataDir != "" {
		r.records = archive.OpenForReplay(filepath.Join(dataDir, "archive"))
		if r.log, err = logarchive.Open(filepath.Join(dataDir, "log-archive")); err != nil {
			return Summary{}, err
		}
	}
	h, sum, err := r.run(ctx)
	if err != nil {
		return Summary{}, err
	}
	return sum, writeBundle(w, h.base, h.pages)
}

// Verify checks the journal with the given ID and its archived records, and writes nothing. It is
// safe beside a running node.
func Verify(ctx context.Context, src Source, id string) (Summary, error) {
	d, err := src.open()
	if err != nil {
		return Summary{}, err
	}
	_, sum, err := reader{destination: d, genesis: src.Genesis, id: &id, withRecords: true}.run(ctx)
	return sum, err
}

// reader replays a journal.
type reader struct {
	destination
	genesis     ledger.Genesis
	id          *string // that must be open; nil accepts any
	withRecords bool

	// These are nil unless a data directory is being restored.
	records *archive.Store
	log     *logarchive.Store
}

// run reads the journal again if it seems damaged and has changed in the meantime.
func (r reader) run(ctx context.Context) (h *history, sum Summary, err error) {
	var previous listing
	for range readAttempts {
		l, listErr := r.list(ctx)
		if listErr != nil {
			return nil, sum, listErr
		}
		if l.end() == (object{}) {
			return nil, sum, errors.New("the location holds no journal: check that it is correct and mounted")
		}
		if l.equal(previous) {
			break
		}
		previous = l
		if h, sum, err = r.readListed(ctx, l); !errors.Is(err, errDamaged) {
			break
		}
	}
	if h != nil && errors.Is(err, errDamaged) {
		sum.NoWitness, err = err.Error(), nil
	}
	return h, sum, err
}

// readListed replays from the newest intact snapshot. With errDamaged, it returns the intact part, if any.
func (r reader) readListed(ctx context.Context, l listing) (*history, Summary, error) {
	damage := fmt.Errorf("%w: it has no snapshot", errDamaged)
	end := l.end()
	others := slices.DeleteFunc(slices.Clone(l.snapshots), func(o object) bool { return o.series == end.series })
	for _, o := range slices.Backward(append(others, inSeries(end.series, l.snapshots)...)) {
		base, at, err := r.getSnapshot(ctx, o, r.genesis, maxSnapshotBytes)
		if errors.Is(err, errDamaged) {
			damage = err
			continue
		} else if err != nil {
			return nil, Summary{}, err
		}
		h, sum := newHistory(base), Summary{Term: at.Term, NoWitness: r.whyClosed(l)}
		if r.withRecords {
			if err := r.getRecords(ctx, base.state.Archive, r.restoreRecords); errors.Is(err, errDamaged) {
				sum.MissingRecords = err.Error()
			} else if err != nil {
				return nil, sum, err
			}
		}
		err = r.replayAll(ctx, h, r.pagesFrom(ctx, l, o))
		if err == nil && h.state.Head != end.head {
			err = fmt.Errorf("%w: it cannot be replayed beyond height %d, but it once reached height %d", errDamaged, h.state.Height, end.last)
		}
		sum.State, sum.Index = h.state, at.Index+h.state.Height-o.last
		return h, sum, err
	}
	return nil, Summary{}, damage
}

func (r reader) whyClosed(l listing) string {
	switch open := l.openIDs(); {
	case len(open) == 0:
		return "the journal is closed, so the node may have signed without it"
	case r.id != nil && !slices.Contains(open, *r.id):
		return "the keystore or backup does not name this journal: the node has closed it, or the backup is older than the journal"
	case !l.has(ownerName):
		return damaged(ownerName, errors.New("the object is missing")).Error()
	}
	return ""
}

func (r reader) replayAll(ctx context.Context, h *history, batches iter.Seq2[[]object, error]) error {
	for pages, err := range batches {
		if err == nil {
			err = r.replay(ctx, h, pages)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replay extends h by pages of its series. Pages overlap if a write was repeated.
func (r reader) replay(ctx context.Context, h *history, pages []object) error {
	start := h.state.Height
	if r.log == nil {
		pages = slices.DeleteFunc(pages, func(o object) bool { return o.last <= start })
	}
	for o, fetched := range r.prefetch(ctx, pages) {
		p, err := fetched()
		if o.last <= start && errors.Is(err, errDamaged) {
			continue // Only guardians need the pages before the snapshot, and they verify them.
		} else if err != nil {
			return err
		}
		if o.last > h.state.Height {
			rest := after(p, h.state.Height)
			archived, err := h.apply(&rest)
			if err != nil {
				return damaged(o.name(), err)
			}
			h.keep(rest)
			if err := r.restoreRecords(archived...); err != nil {
				return err
			}
		}
		if r.log != nil {
			if err := r.log.Append(p); err != nil {
				return err
			}
		}
	}
	return nil
}

// prefetch yields each page's object with a function that waits for its download.
func (r reader) prefetch(ctx context.Context, pages []object) iter.Seq2[object, func() (logarchive.Page, error)] {
	return func(yield func(object, func() (logarchive.Page, error)) bool) {
		var downloads sync.WaitGroup
		defer downloads.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var queue []func() (logarchive.Page, error)
		for i, o := range pages {
			for _, next := range pages[i+len(queue) : min(i+prefetchPages, len(pages))] {
				get := sync.OnceValues(func() (logarchive.Page, error) { return r.getPage(ctx, next) })
				downloads.Go(func() { _, _ = get() })
				queue = append(queue, get)
			}
			if !yield(o, queue[0]) {
				return
			}
			queue = slices.Delete(queue, 0, 1)
		}
	}
}

func (d destination) getPage(ctx context.Context, o object) (p logarchive.Page, err error) {
	err = d.read(ctx, o.name(), logarchive.MaxPageBytes, func(b []byte) (err error) {
		if p, err = logarchive.Decode(b); err == nil && pageObject(p, o.series, o.millis) != o {
			return fmt.Errorf("it holds another page, from height %d", p.First())
		}
		return err
	})
	return p, err
}

func (r reader) restoreRecords(segments ...segment) error {
	if r.records == nil {
		return nil
	}
	for _, s := range segments {
		r.records.Add(s.before, s.records, s.millis)
	}
	return r.records.Flush()
}
