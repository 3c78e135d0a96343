package guardian

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

const (
	// segmentPath is followed by a segment's number. Nodes and guardians answer with its link.
	segmentPath = "/v1/archive/"
	// segmentWithin is as long as for a page of the log, which has the size of a full segment.
	segmentWithin = 2 * time.Minute
)

// restoreArchive downloads the missing segments above the guardian's snapshot. What it does not get is left
// for the next look. Its errors are failures of the disk.
func (g *Guardian) restoreArchive(ctx context.Context) error {
	earlier, err := g.checked(g.latest())
	if err != nil {
		return err
	}
	ctx, stop := context.WithTimeout(ctx, booksWithin)
	defer stop()
	var diskErr error
	asked := map[ledger.ArchiveHead]bool{}
	full, _, err := g.segmentsBetween(earlier, g.latest(), func(head ledger.ArchiveHead) *link {
		if l := g.storedLink(head); l != nil || asked[head] || ctx.Err() != nil {
			return l
		}
		asked[head] = true
		defer time.AfterFunc(segmentWithin, stop).Stop() // Silent servers delay a look only once.
		b, l := g.downloadLink(ctx, head)
		if l == nil {
			return nil
		}
		if diskErr = g.writeArchived(segmentName(head), b); diskErr != nil {
			stop()
		}
		return l
	})
	if err := errors.Join(err, diskErr); err != nil || !full.complete() {
		return err
	}
	// A gap that has been filled must not excuse a later loss of its segments.
	return g.deleteGaps(func(gap archiveGap) bool { return gap.After >= earlier.Height })
}

// downloadLink asks all servers at once, so that a slow one delays nothing. It returns the first link
// that leads to the head, with its encoding, or nil if no server has sent one.
func (g *Guardian) downloadLink(ctx context.Context, head ledger.ArchiveHead) (encoded []byte, found *link) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first sync.Once
	var all sync.WaitGroup
	for _, server := range g.Nodes {
		all.Go(func() {
			// A server that fails is like one that lacks the segment.
			_ = g.get(ctx, server, segmentPath+strconv.FormatUint(head.Segments, 10), maxLinkBytes, func(r io.Reader) error {
				b, err := io.ReadAll(r)
				if l := decodeLink(b, head); l != nil {
					first.Do(func() { encoded, found = b, l })
					cancel()
				}
				return err
			})
		})
	}
	all.Wait()
	return encoded, found
}

// serveSegment passes a stored link on to another guardian, who verifies it.
func (g *Guardian) serveSegment(w http.ResponseWriter, r *http.Request) {
	number, err := strconv.ParseUint(r.PathValue("number"), 10, 64)
	var names []string
	if err == nil {
		names, err = g.archivedNames(segmentPrefix(number), segmentSuffix)
	}
	if err != nil || len(names) == 0 {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeFile(w, r, g.archiveFile(names[0]))
}
