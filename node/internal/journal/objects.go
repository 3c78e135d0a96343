package journal

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
)

const (
	ownerName    = "owner"
	openPrefix   = "open-"
	closedPrefix = "closed-"

	kindSnapshot = "snapshot"
	kindPage     = "page"
	kindMark     = "mark"
)

// object is the parsed name of a snapshot, a page or a mark.
type object struct {
	kind        string
	series      string      // the beginning of the head of the series' first snapshot
	first, last uint64      // heights; first matters only for pages
	millis      uint64      // at least the ledger time at last
	head        ledger.Hash // at last
}

func (o object) name() string {
	return fmt.Sprintf("%s-%s-%012d-%012d-%d-%s", o.kind, o.series, o.first, o.last, o.millis, o.head)
}

func parseObject(name string) (o object, ok bool) {
	var head []byte
	_, err := fmt.Sscanf(strings.ReplaceAll(name, "-", " "), "%s %s %d %d %d %x", &o.kind, &o.series, &o.first, &o.last, &o.millis, &head)
	copy(o.head[:], head)
	return o, err == nil && o.name() == name
}

// compare orders objects by age, even if they belong to different histories.
func (o object) compare(other object) int {
	return cmp.Or(cmp.Compare(o.millis, other.millis), cmp.Compare(o.last, other.last))
}

func byHeight(a, b object) int { return cmp.Compare(a.last, b.last) }

// listing is the sorted names of a journal's objects.
type listing []string

func (l listing) has(name string) bool {
	_, found := slices.BinarySearch(l, name)
	return found
}

// openIDs returns the IDs that were opened and not closed.
func (l listing) openIDs() (ids []string) {
	for _, name := range l {
		if id, ok := strings.CutPrefix(name, openPrefix); ok && !l.has(closedPrefix+id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// objects returns the objects of the given kinds, oldest first.
func (l listing) objects(kinds ...string) (found []object) {
	for _, name := range l {
		if o, ok := parseObject(name); ok && slices.Contains(kinds, o.kind) {
			found = append(found, o)
		}
	}
	slices.SortStableFunc(found, object.compare)
	return found
}

// inSeries filters objects in place, and sorts them by height.
func inSeries(series string, objects []object) []object {
	objects = slices.DeleteFunc(objects, func(o object) bool { return o.series != series })
	slices.SortStableFunc(objects, byHeight)
	return objects
}

// reaches reports whether the names lead from the newest snapshot of a series to its end.
func (l listing) reaches(end object) bool {
	snapshots := inSeries(end.series, l.objects(kindSnapshot))
	if len(snapshots) == 0 {
		return false
	}
	height := snapshots[len(snapshots)-1].last
	for _, page := range inSeries(end.series, l.objects(kindPage)) {
		if page.first <= height+1 {
			height = max(height, page.last)
		}
	}
	return height == end.last
}

// end returns the highest object of the newest series, or the zero value if there is none.
func (l listing) end() object {
	all := l.objects(kindSnapshot, kindPage, kindMark)
	if len(all) == 0 {
		return object{}
	}
	return slices.MaxFunc(inSeries(all[len(all)-1].series, all), byHeight)
}
