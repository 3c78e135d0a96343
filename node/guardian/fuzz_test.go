package guardian

import (
	"bytes"
	"crypto/sha256"
	"testing"

	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/ledger"
)

// The head is computed from the input, so that the hash does not keep it from the decoder. A link has one encoding.
func FuzzArchiveLink(f *testing.F) {
	segment := &ledger.Segment{Number: 1, Inflows: []ledger.Inflow{{ID: "a:0"}}, Outflows: []ledger.Outflow{{ID: 1}}, Batches: []ledger.Batch{{ID: 1}}}
	fuzztest.Add(f, 500, link{segment: segment}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		var previous ledger.ArchiveHead
		head := previous.Next(sha256.Sum256(nil))
		if len(b) >= hashBytes {
			previous.Hash = ledger.Hash(b)
			head = previous.Next(sha256.Sum256(b[hashBytes:]))
			fuzztest.Accepted(t, ledger.Unmarshal(b[hashBytes:], new(ledger.Segment))) // decodeLink returns no error.
		}
		if l := decodeLink(b, head); l != nil && (l.head() != head || !bytes.Equal(l.encode(), b)) {
			t.Errorf("%+v has another encoding", l.segment)
		}
		if head.Hash[0]++; decodeLink(b, head) != nil {
			t.Error("the link is accepted for another head")
		}
	})
}
