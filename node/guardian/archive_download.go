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
	servers := g.Nodes
	_, _, err = g.segmentsBetween(earlier.Archive, g.latest().Archive, func(head ledger.ArchiveHead) (l *link) {
		if l = g.storedLink(head); l != nil || diskErr != nil {
			return l
		}
		var encoded []byte
		if encoded, l, servers = g.downloadLink(ctx, servers, head); l == nil {
			return nil
		}
		diskErr = g.writeArchived(segmentName(head), encoded)
		return l
	})
	return errors.Join(err, diskErr)
}

// downloadLink asks all servers at once, so that a slow one delays nothing. It returns the first link that
// leads to the head with its encoding, or nil if no server has sent one, and the servers that did not time out.
func (g *Guardian) downloadLink(ctx context.Context, servers []string, head ledger.ArchiveHead) (encoded []byte, found *link, responsive []string) {
	ctx, cancel := context.WithTimeout(ctx, g.segmentWait)
	defer cancel()
	path := segmentPath + strconv.FormatUint(head.Segments, 10) + "?head=" + head.Hash.String()
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, server := range servers {
		all.Go(func() {
			var b []byte
			// A server that fails is like one that lacks the segment.
			_ = g.get(ctx, server, path, maxLinkBytes, func(r io.Reader) (err error) {
				b, err = io.ReadAll(r)
				return err
			})
			timedOut := errors.Is(ctx.Err(), context.DeadlineExceeded)
			l := decodeLink(b, head)
			mu.Lock()
			defer mu.Unlock()
			if !timedOut {
				responsive = append(responsive, server)
			}
			if l != nil {
				encoded, found = b, l
				cancel()
			}
		})
	}
	all.Wait()
	return encoded, found, responsive
}

// serveSegment passes a stored link on to another guardian, who verifies it. The optional parameter head
// tells it from the segment of an abandoned history that has the same number.
func (g *Guardian) serveSegment(w http.ResponseWriter, r *http.Request) {
	number, err := strconv.ParseUint(r.PathValue("number"), 10, 64)
	var names []string
	if err == nil {
		names, err = g.segmentNames(segmentPrefix(number) + r.URL.Query().Get("head"))
	}
	if err != nil || len(names) == 0 {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeFile(w, r, g.archiveFile(names[0]))
}
