package icpnode

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/fxamacker/cbor/v2"
)

// DFINITY's Rust client searches only the last list whose label is not above the canister.
func TestListsOfCanisterRangesDoNotOverlap(t *testing.T) {
	var ranges, listed [][2][]byte
	for _, b := range []book{{id: canister(Token)}, {id: canister(USDC)}} {
		ranges = append(ranges, [2][]byte{b.id, b.id}, [2][]byte{b.archive(), b.archive()})
	}
	lists := parts(ranges)
	for _, label := range slices.Sorted(maps.Keys(lists)) {
		var list [][2][]byte
		if err := cbor.Unmarshal(lists[label].([]byte), &list); err != nil || string(list[0][0]) != label {
			t.Fatalf("the list %x is %x: %v", label, list, err)
		}
		listed = append(listed, list...)
	}
	if len(lists) < 2 || !slices.EqualFunc(listed, ranges, func(a, b [2][]byte) bool { return bytes.Equal(a[0], b[0]) }) {
		t.Errorf("%d lists have the ranges %x, want several with %x", len(lists), listed, ranges)
	}
}
