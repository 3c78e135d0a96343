package tss

import (
	"bytes"
	"crypto/ed25519"
	"testing"

	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/internal/fuzztest"
)

func FuzzFrame(f *testing.F) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	e := envelope{From: PartyID(key[ed25519.SeedSize:]), To: make([]byte, len(PartyID{})), Round: 1, Payload: []byte{1}}
	fuzztest.Add(f, 500, sealFrame(key, [32]byte{}, rulesByCode[firstCode], e))
	f.Fuzz(func(t *testing.T, raw []byte) {
		alloctest.Within(t, 16*len(raw), func() { _, _ = openFrame([32]byte{}, nil, raw) })
		opened, err := openFrame([32]byte{}, nil, raw)
		if fuzztest.Accepted(t, err) && opened.env.From == e.From && !bytes.Equal(sealFrame(key, [32]byte{}, opened.rule, opened.env), raw) {
			t.Errorf("the sender did not sign this frame: %+v", opened.env)
		}
	})
}
