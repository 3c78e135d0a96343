package journal

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/archive"
)

// segment holds the arguments of archive.Store.Add.
type segment struct {
	before  ledger.ArchiveHead
	records *ledger.Segment
	millis  uint64 // 0 if unknown
}

// recordsName names the segment that leads to a head. Its content is that of archive.Store.Linked.
func recordsName(head ledger.ArchiveHead) string {
	return fmt.Sprintf("records-%07d-%s", head.Segments, head.Hash)
}

// unlink splits the object that leads to a head, and reports whether it matches that head.
func unlink(linked []byte, head ledger.ArchiveHead) (before ledger.ArchiveHead, body []byte, ok bool) {
	before.Segments = head.Segments - 1
	body = linked[copy(before.Hash[:], linked):]
	return before, body, before.Next(sha256.Sum256(body)) == head
}

// putRecords copies the segments that the node has and the journal lacks.
func (d destination) putRecords(ctx context.Context, l listing, records *archive.Store) error {
	for _, head := range records.Heads() {
		if l.has(recordsName(head)) {
			continue
		}
		linked := records.Linked(head.Segments)
		if _, _, ok := unlink(linked, head); !ok {
			continue // The node is still fetching it from the other members.
		}
		if err := d.put(ctx, recordsName(head), linked); err != nil {
			return err
		}
	}
	return nil
}

// getRecords passes the verified segments under a head to use, newest first. It ends at a missing
// or damaged one, without which the older ones cannot be verified.
func (d destination) getRecords(ctx context.Context, head ledger.ArchiveHead, use func(...segment) error) error {
	for head.Segments > 0 {
		var s segment
		err := d.read(ctx, recordsName(head), sha256.Size+ledger.MaxSegmentBytes, func(linked []byte) error {
			before, body, ok := unlink(linked, head)
			if !ok {
				return errors.New("the content does not match its hash")
			}
			s.before = before
			return ledger.Unmarshal(body, &s.records)
		})
		if err != nil {
			return err
		}
		if err := use(s); err != nil {
			return err
		}
		head = s.before
	}
	return nil
}
