package guardian

import (
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// The ledger archives a record a day after it has finished, by a clock that the members control. A guardian
// therefore stores the segments, and puts their records back before it compares two states. Totals in the
// state could not replace the records, because the guardian's own chain nodes must confirm the outcome of
// each payout.
//
// The records between two states are complete if and only if the segments at hand lead from the archive's
// head in one state to that in the other. Why a segment is missing makes no difference.

// fullState is a state with the records that were archived since an earlier one. It is only for reading.
type fullState struct {
	*ledger.State
	complete bool
}

// withArchived returns the later of two states of the guardian's history, with the records that were
// archived between them. It needs no network.
func (g *Guardian) withArchived(earlier, later *ledger.State) (fullState, error) {
	segments, complete, err := g.segmentsBetween(earlier.Archive, later.Archive, g.storedLink)
	if len(segments) > 0 {
		later = later.WithArchived(segments)
	}
	return fullState{later, complete}, err
}

// segmentsBetween follows the chain back from a head to an earlier one. It returns the segments that it has
// found, oldest first, and whether they connect the heads. source returns the verified link that leads to a
// head, or nil. Below a missing link, the walk continues at the next stored one, which was verified on arrival.
func (g *Guardian) segmentsBetween(earlier, head ledger.ArchiveHead, source func(ledger.ArchiveHead) *link) (segments []*ledger.Segment, connected bool, err error) {
	connected = true
	for head.Segments > earlier.Segments && err == nil {
		if l := source(head); l != nil {
			segments, head = append(segments, l.segment), l.previous
			continue
		}
		connected = false
		head, err = g.storedHeadBelow(head.Segments)
	}
	slices.Reverse(segments)
	return segments, connected && head == earlier, err
}
