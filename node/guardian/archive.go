package guardian

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// The ledger archives a record a day after it has finished, by a clock that the members control. A guardian
// therefore stores the segments, and puts their records back before it compares two states. Totals in the
// state could not replace the records, because the guardian's own chain nodes must decide the outcome of
// each payout.
//
// The records between two states are complete if and only if the segments at hand lead from the archive's
// head in one state to that in the other. The record of a gap only limits the wait for its segments.

// archiveGap describes a gap in the log during which the ledger archived records.
type archiveGap struct {
	After   uint64             `cbor:"1,keyasint"` // the last log height that the guardian had
	From    ledger.ArchiveHead `cbor:"2,keyasint"`
	To      ledger.ArchiveHead `cbor:"3,keyasint"`
	Crossed int64              `cbor:"4,keyasint"` // by the guardian's clock, in Unix seconds
	// Known has the records whose outcome the guardian knew before the gap. Its height is the gap's end.
	Known ledger.Segment `cbor:"5,keyasint"`
}

// fullState is a state with the records that were archived since an earlier one. It is only for reading.
type fullState struct {
	*ledger.State
	// missingUpTo is the highest log height at which a missing segment can lie, or 0 if none is missing.
	missingUpTo uint64
	// lost means that a segment is missing outside the gaps in the log, so the guardian once had it.
	lost bool
	// crossed is when the guardian crossed the first gap whose segments it lacks.
	crossed time.Time
}

func (s fullState) complete() bool { return s.missingUpTo == 0 }

// lacksBatchesAbove reports whether batches that were planned after a log height may be missing.
func (s fullState) lacksBatchesAbove(height uint64) bool { return s.missingUpTo > height }

// checkDeductible fails while records are missing, because an account could be paid twice or too little.
// Thieves can cause a gap and withhold its segments, so that wait ends like the one for an undecided payout.
// They cannot make a guardian lose a file, so the wait for a lost segment does not end.
func (s fullState) checkDeductible(now time.Time) error {
	end := s.crossed.Add(withholdFor)
	if s.complete() || !s.lost && !now.Before(end) {
		return nil
	}
	advice := "this guardian lacks payouts and deposits that the ledger has archived, so it cannot compute the deductions: " +
		"add a node or a guardian that has them to its nodes, and run coffer guardian watch --once"
	if s.lost {
		return errors.New(advice)
	}
	return fmt.Errorf("%s, or wait until %s", advice, end.UTC().Format(timeLayout))
}

// storeGap records that the replay continues at after without the log that leads there from before.
//
// It leaves out an open batch unless the guardian has seen it paid. That batch may have got another
// transaction in the gap, which would look like a theft beside the old ones.
func (g *Guardian) storeGap(before, after *ledger.State) error {
	if before.Archive == after.Archive {
		return nil
	}
	seen, err := g.knownPayouts()
	if err != nil {
		return err
	}
	known, decided := ledger.Segment{Height: after.Height}, map[uint64]bool{}
	for id, b := range before.Batches.All() {
		_, held := before.OnHold.Get(id)
		if _, kept := after.Batches.Get(id); !kept && (b.Done && !held || seen.Paid[batchKey(b)]) {
			known.Batches = append(known.Batches, b)
			for _, payout := range b.Outflows {
				decided[payout] = true
			}
		}
	}
	for id, o := range before.Outflows.All() {
		if _, kept := after.Outflows.Get(id); !kept && (decided[id] || o.State == ledger.Paid || o.State == ledger.Refunded) {
			known.Outflows = append(known.Outflows, o)
		}
	}
	for id, in := range before.Inflows.All() {
		if _, kept := after.Inflows.Get(id); !kept && !in.Incoming() {
			known.Inflows = append(known.Inflows, in)
		}
	}
	gap := archiveGap{before.Height, before.Archive, after.Archive, g.now().Unix(), known}
	return g.writeArchived(gapName(after.Height), ledger.Marshal(gap))
}

// withArchived returns the later of two states of the guardian's history, with the records that were
// archived between them. It needs no network.
func (g *Guardian) withArchived(earlier, later *ledger.State) (fullState, error) {
	full, segments, err := g.segmentsBetween(earlier, later, g.storedLink)
	if len(segments) > 0 {
		full.State = later.WithArchived(segments)
	}
	return full, err
}

// linkSource returns the verified link that leads to a head, or nil if it has none.
type linkSource func(ledger.ArchiveHead) *link

// between follows the chain back from one head to an earlier one. It returns the segments that it has
// found, newest first, and whether they connect the heads.
func (source linkSource) between(earlier, head ledger.ArchiveHead) (segments []*ledger.Segment, connected bool) {
	for head.Segments > earlier.Segments {
		l := source(head)
		if l == nil {
			break
		}
		segments, head = append(segments, l.segment), l.previous
	}
	return segments, head == earlier
}

// segmentsBetween returns the segments between two states, oldest first, and what is missing. If the chain
// is broken, it continues at the heads that the guardian had at the ends of each gap.
func (g *Guardian) segmentsBetween(earlier, later *ledger.State, source linkSource) (fullState, []*ledger.Segment, error) {
	full := fullState{State: later}
	segments, connected := source.between(earlier.Archive, later.Archive)
	if connected {
		slices.Reverse(segments)
		return full, segments, nil
	}
	gaps, err := g.gaps()
	if err != nil {
		return fullState{}, nil, err
	}
	segments = nil
	head, height := later.Archive, later.Height
	backTo := func(olderHead ledger.ArchiveHead, olderHeight uint64) bool {
		found, connected := source.between(olderHead, head)
		if !connected {
			full.missingUpTo = max(full.missingUpTo, height)
		}
		segments, head, height = append(segments, found...), olderHead, olderHeight
		return connected
	}
	for _, gap := range slices.Backward(gaps) {
		if gap.Known.Height > height || gap.After < earlier.Height {
			continue
		}
		if !backTo(gap.To, gap.Known.Height) {
			full.lost = true
		}
		if !backTo(gap.From, gap.After) {
			segments, full.crossed = append(segments, &gap.Known), time.Unix(gap.Crossed, 0)
		}
	}
	if !backTo(earlier.Archive, earlier.Height) {
		full.lost = true
	}
	slices.Reverse(segments)
	return full, segments, nil
}
