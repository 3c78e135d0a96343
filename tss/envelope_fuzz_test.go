package tss

import (
	"crypto/ed25519"
	"testing"

	"github.com/coffer-network/coffer/internal/alloctest"
)

func FuzzFrame(f *testing.F) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	f.Add(sealFrame(key, [32]byte{}, rulesByCode[firstCode], envelope{From: PartyID(key[ed25519.SeedSize:]), Round: 1, Payload: []byte{1}}))
	f.Fuzz(func(t *testing.T, raw []byte) {
		alloctest.Within(t, 16*len(raw), func() { _, _ = openFrame([32]byte{}, nil, raw) })
	})
}
