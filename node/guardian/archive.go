package guardian

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
)

// The ledger archives a record a day after it has finished, by a clock that the members control. A guardian
// therefore stores the segments that its replay yields, and puts their records back before it compares two
// states. Totals in the state could not replace the records, because the guardian's own chain nodes must
// decide the outcome of each payout. Segments below the guardian's snapshot are deleted.

// The files in archiveDir are named by a log height and one of these suffixes.
const (
	archiveDir    = "archive"
	segmentSuffix = ".segment" // a ledger.Segment
	gapSuffix     = ".gap"     // an archiveGap that ends at the height
)

// archiveGap describes a gap in the log during which the ledger archived records.
type archiveGap struct {
	After   uint64             `cbor:"1,keyasint"` // the last log height that the guardian had
	From    ledger.ArchiveHead `cbor:"2,keyasint"`
	To      ledger.ArchiveHead `cbor:"3,keyasint"`
	Crossed int64              `cbor:"4,keyasint"` // by the guardian's clock, in Unix seconds
	// Known has the finished records that the guardian had before the gap. Its height is the gap's end.
	Known ledger.Segment `cbor:"5,keyasint"`
}

// fullState is a state with the records that were archived since an earlier one. It is only for reading.
type fullState struct {
	*ledger.State
	// gaps are those whose segments the guardian lacks, oldest first. It is empty unless a batch is
	// missing that the earlier state had not finished.
	gaps []archiveGap
}

// lacksBatchesAbove reports whether batches that were planned after a log height may be missing.
func (s fullState) lacksBatchesAbove(height uint64) bool {
	return slices.ContainsFunc(s.gaps, func(gap archiveGap) bool { return gap.Known.Height > height })
}

// checkDeductible fails while payouts may be missing, because their accounts would be paid twice. The wait
// counts from the first gap and ends like that for an undecided payout, because thieves can cause gaps.
func (s fullState) checkDeductible(now time.Time) error {
	if len(s.gaps) == 0 {
		return nil
	}
	first := s.gaps[0]
	if end := time.Unix(first.Crossed, 0).Add(withholdFor); now.Before(end) {
		return fmt.Errorf("this guardian lacks payouts that were archived between log heights %d and %d, so it cannot deduct them: "+
			"copy the missing %s files from the %s directory of a guardian who has replayed that log, or wait until %s",
			first.After+1, first.Known.Height, segmentSuffix, archiveDir, end.UTC().Format(timeLayout))
	}
	return nil
}

func (g *Guardian) archiveFile(height uint64, suffix string) string {
	return filepath.Join(g.at(archiveDir), fmt.Sprintf("%020d%s", height, suffix))
}

// archivedHeights lists the heights of the files with a suffix that lie above after and up to last, in ascending order.
func (g *Guardian) archivedHeights(suffix string, after, last uint64) ([]uint64, error) {
	files, err := os.ReadDir(g.at(archiveDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var heights []uint64
	for _, f := range files {
		number, ok := strings.CutSuffix(f.Name(), suffix)
		if height, err := strconv.ParseUint(number, 10, 64); ok && err == nil && after < height && height <= last {
			heights = append(heights, height)
		}
	}
	return heights, nil
}

func (g *Guardian) writeArchived(height uint64, suffix string, v any) error {
	if err := os.MkdirAll(g.at(archiveDir), 0o700); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(g.dir); err != nil {
		return err
	}
	return atomicfile.Write(g.archiveFile(height, suffix), ledger.Marshal(v))
}

func (g *Guardian) readArchived(height uint64, suffix string, v any) error {
	file := g.archiveFile(height, suffix)
	b, err := userfile.Read(file, userfile.MaxData)
	if err != nil {
		return err
	}
	if err := ledger.Unmarshal(b, v); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return nil
}

// storeSegments must be called before their log entries are stored, because a restart does not write them.
func (g *Guardian) storeSegments(segments []*ledger.Segment) error {
	for _, s := range segments {
		if err := g.writeArchived(s.Height, segmentSuffix, s); err != nil {
			return err
		}
	}
	return nil
}

// storeGap records that the replay continues at after without the log that leads there from before.
func (g *Guardian) storeGap(before, after *ledger.State) error {
	if before.Archive == after.Archive {
		return nil
	}
	known := ledger.Segment{Height: after.Height}
	for id, in := range before.Inflows.All() {
		if _, kept := after.Inflows.Get(id); !kept && !in.Incoming() {
			known.Inflows = append(known.Inflows, in)
		}
	}
	for id, o := range before.Outflows.All() {
		if _, kept := after.Outflows.Get(id); !kept && (o.State == ledger.Paid || o.State == ledger.Refunded) {
			known.Outflows = append(known.Outflows, o)
		}
	}
	for id, b := range before.Batches.All() {
		_, held := before.OnHold.Get(id)
		if _, kept := after.Batches.Get(id); !kept && b.Done && !held {
			known.Batches = append(known.Batches, b)
		}
	}
	return g.writeArchived(after.Height, gapSuffix, archiveGap{before.Height, before.Archive, after.Archive, g.now().Unix(), known})
}

// withArchived returns the later of two states of the guardian's history, with the records that were
// archived between them.
func (g *Guardian) withArchived(earlier, later *ledger.State) (fullState, error) {
	ends, err := g.archivedHeights(gapSuffix, earlier.Height, later.Height)
	if err != nil {
		return fullState{}, err
	}
	heights, err := g.archivedHeights(segmentSuffix, earlier.Height, later.Height)
	if err != nil {
		return fullState{}, err
	}
	full := fullState{State: later}
	var segments []*ledger.Segment
	replayed := slices.Clone(heights)
	for _, end := range ends {
		var gap archiveGap
		if err := g.readArchived(end, gapSuffix, &gap); err != nil {
			return fullState{}, err
		}
		first, _ := slices.BinarySearch(heights, gap.After+1)
		beyond, _ := slices.BinarySearch(heights, end+1)
		copied, complete := g.copiedSegments(gap, heights[first:beyond])
		if !complete {
			copied, full.gaps = []*ledger.Segment{&gap.Known}, append(full.gaps, gap)
		}
		segments = append(segments, copied...)
		replayed = slices.DeleteFunc(replayed, func(height uint64) bool { return gap.After < height && height <= end })
	}
	for _, height := range replayed {
		s := &ledger.Segment{}
		if err := g.readArchived(height, segmentSuffix, s); err != nil {
			return fullState{}, err
		}
		segments = append(segments, s)
	}
	if len(segments) > 0 {
		full.State = later.WithArchived(segments)
	}
	if len(full.gaps) > 0 && hasBatchesSince(earlier, full.State) {
		full.gaps = nil
	}
	return full, nil
}

// copiedSegments reads the segments within a gap. They come from somebody else, so they count only if
// all of them together lead to the archive's head after the gap.
func (g *Guardian) copiedSegments(gap archiveGap, heights []uint64) (segments []*ledger.Segment, complete bool) {
	head := gap.From
	for _, height := range heights {
		s := &ledger.Segment{}
		if g.readArchived(height, segmentSuffix, s) != nil {
			return nil, false
		}
		segments, head = append(segments, s), head.Next(s.Digest())
	}
	return segments, head == gap.To
}

// hasBatchesSince reports whether the later state has every batch that the earlier one had not finished.
func hasBatchesSince(earlier, later *ledger.State) bool {
	for id, b := range earlier.Batches.All() {
		_, held := earlier.OnHold.Get(id)
		if _, kept := later.Batches.Get(id); !kept && (!b.Done || held) {
			return false
		}
	}
	next := earlier.NextBatch
	for range later.Batches.From(next) {
		next++
	}
	return next >= later.NextBatch
}

// pruneArchive deletes the files below the oldest state that an order or Accept can still name.
func (g *Guardian) pruneArchive() error {
	for _, suffix := range []string{segmentSuffix, gapSuffix} {
		heights, err := g.archivedHeights(suffix, 0, min(g.audit.BaseHeights[0], g.cert.Approval.RootHeight))
		if err != nil {
			return err
		}
		for _, height := range heights {
			if err := os.Remove(g.archiveFile(height, suffix)); err != nil {
				return err
			}
		}
	}
	return nil
}
