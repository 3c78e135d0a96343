package journal

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
)

const (
	// listTimeout is the longest wait for the next name. It allows three attempts of a minute for a
	// page. The whole listing has no deadline, because an unpruned journal can have any size.
	listTimeout = 4 * time.Minute
	// windowObjects is the number of objects of each kind that a listing keeps. It is three days of
	// pages and takes 15 MB, whereas a pruned journal has about one day of them.
	windowObjects = 1 << 17
	// maxOtherNames limits the markers, archived records and unrelated files, which are all kept.
	maxOtherNames = 1 << 20
)

// listing describes a journal of any size in bounded memory.
type listing struct {
	names                   []string // sorted, without snapshots, pages and marks
	snapshots, pages, marks []object // the newest of each kind, oldest first
	pagesOmitted            bool
}

// window collects the first objects in an order, and holds at most twice as many meanwhile.
type window struct {
	size     int
	order    func(a, b object) int
	objects  []object
	overflow bool
}

func (w *window) add(o object) {
	if w.objects = append(w.objects, o); len(w.objects) >= 2*w.size {
		w.sorted()
	}
}

func (w *window) sorted() []object {
	slices.SortFunc(w.objects, w.order)
	if w.objects = slices.Compact(w.objects); len(w.objects) > w.size {
		w.objects, w.overflow = w.objects[:w.size], true
	}
	return w.objects
}

// newestFirst puts a snapshot before a page of the same age, which may end the previous series.
func newestFirst(a, b object) int {
	if order := b.compare(a); order != 0 {
		return order
	}
	return cmp.Or(cmp.Compare(b.kind, a.kind), cmp.Compare(b.series, a.series), byHeight(b, a))
}

// walk passes each name in the store to visit.
func (d destination) walk(ctx context.Context, visit func(name string) error) error {
	ctx, stalled, cancel := withStallTimer(ctx, listTimeout)
	defer cancel()
	d.count(0)
	return explainStall(ctx, d.store.List(ctx, func(name string) error {
		defer stalled.Reset(listTimeout)
		return visit(name)
	}))
}

// list returns the journal's objects. It returns errForeign or errUnlisted if the location is unfit.
func (d destination) list(ctx context.Context) (l listing, err error) {
	owned, err := d.checkOwner(ctx)
	if err != nil {
		return l, err
	}
	windows := map[string]*window{}
	for _, kind := range []string{kindSnapshot, kindPage, kindMark} {
		windows[kind] = &window{size: d.window, order: newestFirst}
	}
	err = d.walk(ctx, func(name string) error {
		if o, ok := parseObject(name); ok {
			windows[o.kind].add(o)
		} else if l.names = append(l.names, name); len(l.names) > maxOtherNames {
			return fmt.Errorf("the location holds more than %d objects that are not part of the journal's log", maxOtherNames)
		}
		return nil
	})
	if err != nil {
		return listing{}, err
	}
	if slices.Sort(l.names); owned && !l.has(ownerName) {
		return listing{}, errUnlisted
	}
	for _, w := range windows {
		slices.Reverse(w.sorted())
	}
	l.snapshots, l.pages, l.marks = windows[kindSnapshot].objects, windows[kindPage].objects, windows[kindMark].objects
	l.pagesOmitted = windows[kindPage].overflow
	return l, nil
}

func (l listing) equal(other listing) bool {
	return slices.Equal(l.names, other.names) && slices.Equal(l.snapshots, other.snapshots) &&
		slices.Equal(l.pages, other.pages) && slices.Equal(l.marks, other.marks)
}

// has looks for an object other than a snapshot, a page or a mark.
func (l listing) has(name string) bool {
	_, found := slices.BinarySearch(l.names, name)
	return found
}

// openIDs returns the IDs that were opened and not closed.
func (l listing) openIDs() (ids []string) {
	for _, name := range l.names {
		if id, ok := strings.CutPrefix(name, openPrefix); ok && !l.has(closedPrefix+id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// end returns the highest object of the newest series, or the zero value if there is none.
func (l listing) end() object {
	all := slices.Concat(l.marks, l.pages, l.snapshots)
	if len(all) == 0 {
		return object{}
	}
	series := inSeries(slices.MinFunc(all, newestFirst).series, all)
	return slices.MaxFunc(series, func(a, b object) int { return cmp.Compare(a.last, b.last) })
}

// pagesFrom yields, in batches and by height, the pages of a snapshot's series that it does not
// replace. If l omits some of them, each batch takes another listing.
func (d destination) pagesFrom(ctx context.Context, l listing, base object) iter.Seq2[[]object, error] {
	return func(yield func([]object, error) bool) {
		if !l.pagesOmitted || l.pages[0].replacedBy(base) {
			yield(slices.DeleteFunc(inSeries(base.series, l.pages), func(o object) bool { return o.replacedBy(base) }), nil)
			return
		}
		end := l.end()
		for previous := (object{}); ; {
			w := window{size: d.window, order: byHeight}
			err := d.walk(ctx, func(name string) error {
				o, ok := parseObject(name)
				addedSince := o.series == end.series && o.last > end.last
				if ok && o.kind == kindPage && o.series == base.series && !o.replacedBy(base) && !addedSince && byHeight(o, previous) > 0 {
					w.add(o)
				}
				return nil
			})
			batch := w.sorted()
			if !yield(batch, err) || err != nil || !w.overflow {
				return
			}
			previous = batch[len(batch)-1]
		}
	}
}

// reaches reports whether the names lead from the newest snapshot of a series to an object in it.
func (d destination) reaches(ctx context.Context, l listing, end object) (bool, error) {
	snapshots := inSeries(end.series, l.snapshots)
	if len(snapshots) == 0 {
		return false, nil
	}
	base := snapshots[len(snapshots)-1]
	height := base.last
	for pages, err := range d.pagesFrom(ctx, l, base) {
		if err != nil {
			return false, err
		}
		for _, page := range pages {
			if page.first <= height+1 {
				height = max(height, page.last)
			}
		}
	}
	return height >= end.last, nil
}
