package journal

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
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

// parseObject accepts only a name that the object has itself, so it need not check each field.
func parseObject(name string) (o object, ok bool) {
	f := strings.Split(name, "-")
	if len(f) != 6 || f[0] != kindSnapshot && f[0] != kindPage && f[0] != kindMark || f[1] == "" {
		return o, false
	}
	o.kind, o.series = strings.Clone(f[0]), strings.Clone(f[1]) // A substring would retain the name.
	o.first, _ = strconv.ParseUint(f[2], 10, 64)
	o.last, _ = strconv.ParseUint(f[3], 10, 64)
	o.millis, _ = strconv.ParseUint(f[4], 10, 64)
	head, _ := hex.DecodeString(f[5])
	copy(o.head[:], head)
	return o, o.name() == name
}

// compare orders objects by age, even if they belong to different histories.
func (o object) compare(other object) int {
	return cmp.Or(cmp.Compare(o.millis, other.millis), cmp.Compare(o.last, other.last))
}

// byHeight orders the objects of a series. Only equal objects of one kind compare as equal.
func byHeight(a, b object) int {
	return cmp.Or(cmp.Compare(a.last, b.last), cmp.Compare(a.millis, b.millis), cmp.Compare(a.first, b.first), bytes.Compare(a.head[:], b.head[:]))
}

// replacedBy reports whether a journal that has the snapshot base no longer needs o.
func (o object) replacedBy(base object) bool {
	return o.compare(base) < 0 && (o.kind == kindSnapshot || o.millis+keptLogMillis < base.millis)
}

// inSeries returns the objects that belong to a series, sorted by height.
func inSeries(series string, objects []object) []object {
	objects = slices.DeleteFunc(slices.Clone(objects), func(o object) bool { return o.series != series })
	slices.SortFunc(objects, byHeight)
	return objects
}
