package archive

import (
	"bytes"
	"context"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/ledger"
)

// A store takes only the links that its head commits to.
func FuzzLinks(f *testing.F) {
	h, empty := newHistory(3, 1), f.TempDir()
	valid := h.stored(f).linksFrom(3)
	fuzztest.Add(f, 300, valid, valid[:linkBytes])
	f.Fuzz(func(t *testing.T, b []byte) {
		s := open(empty)
		s.Adopt(h.head())
		took, err := s.fetchLinks(t.Context(), func(context.Context, []byte) ([]byte, error) { return b, nil })
		fuzztest.Accepted(t, err)
		if want := len(b) > 0 && len(b)%linkBytes == 0 && bytes.HasPrefix(valid, b); took != want || !took && len(s.links) > 0 {
			t.Errorf("took=%t, with %d links stored (%v)", took, len(s.links), err)
		}
	})
}

// A response is a part of the links or of a segment, and never any other part of a file.
func FuzzRequest(f *testing.F) {
	h := newHistory(2, 1)
	s := h.stored(f)
	public := [][]byte{s.linksFrom(2), ledger.Marshal(h.segments[0]), ledger.Marshal(h.segments[1])}
	request := func(subject byte, number uint64, offset uint32) []byte {
		return be.AppendUint32(be.AppendUint64([]byte{subject}, number), offset)
	}
	fuzztest.Add(f, 300, request(askLinks, 2, 0), request(askBody, 1, 0), request(askBody, 2, 20))
	f.Fuzz(func(t *testing.T, b []byte) {
		response, err := s.answer(b)
		if fuzztest.Accepted(t, err) && !slices.ContainsFunc(public, func(p []byte) bool { return bytes.HasSuffix(p, response) }) {
			t.Errorf("the response is %x", response)
		}
	})
}
