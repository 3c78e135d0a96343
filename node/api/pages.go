package api

import (
	"context"
	"errors"
	"iter"
	"math"
	"regexp"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/admission"
	"github.com/coffer-network/coffer/node/internal/archive"
)

// cursorNewest continues a list from its beginning. It follows a first page that had nothing newer than a gap.
const cursorNewest = "newest"

// source yields the items of a list from the time newest back to the time oldest, in milliseconds.
type source[T any] func(newest, oldest uint64) iter.Seq2[T, error]

// listing is one of an account's lists, newest first. A cursor is the ID of the last item shown.
type listing[T any] struct {
	kept    []T         // the items in the ledger's state, in any order
	sources []source[T] // the other items, which are read only as far as a page needs them
	find    func(id string) (T, bool, error)

	form    *regexp.Regexp // of an ID
	id      func(T) string
	millis  func(T) uint64
	compare func(a, b T) int // the order of the list, which refines that of millis
}

// page returns the items after the cursor. An ID that has been pruned ends the list.
//
// If the archive has a gap that is newer than the account, the list is complete only back to that gap, and
// a page beyond it fails. The first page never fails, and also shows the older items in the state, which are
// the open ones. Its cursor leads to the end of the complete part, so that no item is skipped once the gap is filled.
func (l listing[T]) page(ctx context.Context, s *server, v view, in *pageInput) (page []T, next string, err error) {
	follows, newest := func(T) bool { return true }, uint64(math.MaxUint64)
	if in.Cursor != "" && in.Cursor != cursorNewest {
		last, found, err := l.item(in.Cursor)
		if err == nil && !found && !l.form.MatchString(in.Cursor) {
			err = s.badCursor()
		}
		if err != nil || !found {
			return nil, "", err
		}
		follows, newest = func(x T) bool { return l.compare(last, x) < 0 }, l.millis(last)
	}
	limit := min(max(in.Limit, 1), maxPage)
	items, gapBefore, err := l.first(ctx, limit+1, newest, follows)
	if err != nil {
		return nil, "", err
	}
	if page = items[:min(limit, len(items))]; len(items) > limit {
		next = l.id(page[limit-1])
	}
	gapBefore = min(gapBefore, v.Millis-min(v.Millis, ledger.ArchiveAfterMillis)) // The state has all newer records.
	if a, _ := v.account(in.ID); gapBefore <= a.Opened || len(items) > limit && gapBefore <= l.millis(page[limit-1]) {
		return page, next, nil
	}
	complete := slices.DeleteFunc(slices.Clone(page), func(x T) bool { return l.millis(x) < gapBefore })
	if next = cursorNewest; len(complete) > 0 {
		next = l.id(complete[len(complete)-1])
	}
	if in.Cursor == "" {
		return page, next, nil
	}
	if len(complete) == 0 {
		return nil, "", archive.ErrGap
	}
	return complete, next, nil
}

func (l listing[T]) item(id string) (T, bool, error) {
	if i := slices.IndexFunc(l.kept, func(x T) bool { return l.id(x) == id }); i >= 0 {
		return l.kept[i], true, nil
	}
	return l.find(id)
}

// first returns the first n items that follow the cursor, and a time that all missing items precede, or 0.
func (l listing[T]) first(ctx context.Context, n int, newest uint64, follows func(T) bool) (items []T, gapBefore uint64, err error) {
	oldest := uint64(0) // An older item cannot be among the first n.
	add := func(x T) {
		if !follows(x) {
			return
		}
		i, _ := slices.BinarySearchFunc(items, x, l.compare)
		if items = slices.Insert(items, i, x); len(items) >= n {
			items, oldest = items[:n], l.millis(items[n-1])
		}
	}
	for _, x := range l.kept {
		add(x)
	}
	for _, more := range l.sources {
		for x, err := range more(newest, oldest) {
			if errors.Is(err, archive.ErrGap) {
				gap := archive.Gap{Before: math.MaxUint64} // A file that cannot be read may hold anything.
				errors.As(err, &gap)
				gapBefore = max(gapBefore, gap.Before)
				break
			}
			if err == nil {
				err = admission.Yield(ctx)
			}
			if err != nil {
				return nil, 0, err
			}
			if l.millis(x) < oldest {
				break
			}
			add(x)
		}
	}
	return items, gapBefore, nil
}

// converted returns a source whose items are made from those of another.
func converted[A, B any](from source[A], convert func(A) (B, error)) source[B] {
	return func(newest, oldest uint64) iter.Seq2[B, error] {
		return func(yield func(B, error) bool) {
			for a, err := range from(newest, oldest) {
				var b B
				if err == nil {
					b, err = convert(a)
				}
				if !yield(b, err) {
					return
				}
			}
		}
	}
}
