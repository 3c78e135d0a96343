package archive

import (
	"bytes"
	"hash/crc32"
	"os"
	"testing"
)

// The runbook has operators copy a file from another member's backup, and says that the node verifies it before use.
func TestACopiedFileIsVerifiedAgainstTheHead(t *testing.T) {
	h := newHistory(1, 1)
	s := h.stored(t)
	image, err := os.ReadFile(pathOf(s.dir, 1))
	must(t, err)
	head, _, err := readRows(bytes.NewReader(image))
	must(t, err)

	// The batch is the last record. Its anchor changes, and its checksum is computed again.
	want := h.segments[0].Batches[0]
	entry := image[headerBytes+head.body+(head.records-1)*entryBytes:]
	record := image[headerBytes+be.Uint32(entry):][:be.Uint32(entry[4:])]
	record[bytes.Index(record, []byte("\x61"+want.Anchor))+1] = 'z'
	be.PutUint32(entry[8:], crc32.Update(be.Uint32(head.digest[:]), castagnoli, record))
	must(t, os.WriteFile(pathOf(s.dir, 1), image, 0o600))

	if got, ok, _ := restarted(s, h.head()).At(h.head()).Batch(want.ID); ok && got.Anchor != want.Anchor {
		t.Errorf("a forged record is served: its anchor is %q, but the head commits to %q", got.Anchor, want.Anchor)
	}
}
