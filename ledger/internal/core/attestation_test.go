package core

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

// Two checks share a key only if they are the same check: a byte that moves from
// one part to the next makes another.
func TestSignatureCheckKey(t *testing.T) {
	zero, one := uint8(0), uint8(1)
	base := SignatureCheck{
		Scheme: "ab", Network: "cd", Address: "ef", Message: []byte("gh"), Signature: "ij",
		Extras: address.Extras{ApplicationDomain: "kl", PublicKeyDER: []byte("mn")},
	}
	seen := map[Hash]string{base.Key(): "base"}
	for name, change := range map[string]func(*SignatureCheck){
		"scheme, network":    func(c *SignatureCheck) { c.Scheme, c.Network = "abc", "d" },
		"network, address":   func(c *SignatureCheck) { c.Network, c.Address = "cde", "f" },
		"address, message":   func(c *SignatureCheck) { c.Address, c.Message = "efg", []byte("h") },
		"message, signature": func(c *SignatureCheck) { c.Message, c.Signature = []byte("ghi"), "j" },
		"signature, domain":  func(c *SignatureCheck) { c.Signature, c.Extras.ApplicationDomain = "ijk", "l" },
		"domain, key":        func(c *SignatureCheck) { c.Extras.ApplicationDomain, c.Extras.PublicKeyDER = "klm", []byte("n") },
		"scheme":             func(c *SignatureCheck) { c.Scheme = "ax" },
		"network":            func(c *SignatureCheck) { c.Network = "cx" },
		"address":            func(c *SignatureCheck) { c.Address = "ex" },
		"message":            func(c *SignatureCheck) { c.Message = []byte("gx") },
		"signature":          func(c *SignatureCheck) { c.Signature = "ix" },
		"domain":             func(c *SignatureCheck) { c.Extras.ApplicationDomain = "kx" },
		"key":                func(c *SignatureCheck) { c.Extras.PublicKeyDER = []byte("mx") },
		"root key":           func(c *SignatureCheck) { c.RootKey = "ab" },
		"expiry":             func(c *SignatureCheck) { c.Expires = 1 },
		"format 0":           func(c *SignatureCheck) { c.Extras.Format = &zero },
		"format 1":           func(c *SignatureCheck) { c.Extras.Format = &one },
	} {
		c := base
		change(&c)
		if other, ok := seen[c.Key()]; ok {
			t.Errorf("%s has the key of %s", name, other)
		}
		seen[c.Key()] = name
	}
}
