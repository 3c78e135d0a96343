package journal

import (
	"cmp"
	"context"
	"errors"
)

const (
	// After maxRefusals failed deletions among the objects of one kind and series, the others are left
	// for the next round. A bucket lists them oldest first, so a retention period covers them too.
	maxRefusals = 3
	// maxRefusedGroups ends a round in which that has happened to a year of daily series.
	maxRefusedGroups = 3 * 365
)

var errEnoughPruned = errors.New("the round has deleted its share of objects")

// prune deletes the objects that a verified snapshot replaces, as the listing arrives. It returns
// the first failure, but continues past it. It leaves more than a window of objects to later rounds,
// so that a long backlog does not delay the next snapshot.
func (d destination) prune(ctx context.Context, base object) (more bool, failure error) {
	refusals, deleted := map[string]int{}, 0
	err := d.walk(ctx, func(name string) error {
		o, ok := parseObject(name)
		group := o.kind + o.series
		switch {
		case !ok || !o.replacedBy(base) || refusals[group] >= maxRefusals:
			return nil
		case deleted >= d.window || len(refusals) > maxRefusedGroups:
			return errEnoughPruned
		}
		if err := d.delete(ctx, name); err != nil {
			failure = cmp.Or(failure, err)
			refusals[group]++
		} else {
			deleted++
		}
		return nil
	})
	if errors.Is(err, errEnoughPruned) {
		return true, failure
	}
	return false, cmp.Or(failure, err)
}
