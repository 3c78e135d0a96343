package node

import (
	"errors"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// A request for the certificate above LogIndex 1 of an old cluster returns it with as many headers as fit.
func TestHeadersToACertificate(t *testing.T) {
	kept := func(from uint64) func(uint64) (ledger.Header, error) {
		return func(h uint64) (ledger.Header, error) {
			if h < from {
				return ledger.Header{}, errors.New("not kept")
			}
			return ledger.Header{Height: h}, nil
		}
	}
	for name, tc := range map[string]struct{ last, from, kept, first, n uint64 }{
		"all":          {last: 9, from: 5, kept: 1, first: 5, n: 5},
		"from genesis": {last: 9, from: 0, kept: 1, first: 1, n: 9},
		"too many":     {last: 10_000, from: 1, kept: 1, first: 10_000 - maxHeaders + 1, n: maxHeaders},
		"some gone":    {last: 9, from: 1, kept: 7, first: 7, n: 3},
	} {
		hs := headersTo(tc.last, tc.from, kept(tc.kept))
		if uint64(len(hs)) != tc.n || hs[0].Height != tc.first || hs[len(hs)-1].Height != tc.last {
			t.Errorf("%s: %d headers", name, len(hs))
		}
	}
}
