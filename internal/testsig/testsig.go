// Package testsig lets test fixtures skip the verification of attestations that they have signed
// themselves, which would take about half of the time that they spend in the ledger.
package testsig

import (
	"crypto/ed25519"
	"sync"

	"github.com/coffer-network/coffer/ledger"
)

var (
	mu     sync.Mutex
	signed = map[ledger.Hash]bool{} // by the hash of the signer, the message and the signature
)

// Attest signs an attestation, and remembers that its signature is valid.
func Attest(key ed25519.PrivateKey, cluster ledger.Hash, seq uint64, kind ledger.Kind, body any) *ledger.Attestation {
	a := ledger.NewAttestation(key, cluster, seq, kind, body)
	mu.Lock()
	defer mu.Unlock()
	signed[a.SignatureCheck().Key()] = true
	return a
}

// Verdicts accepts the signatures that Attest has made, and verifies all others.
type Verdicts struct{}

// Verdict reports whether a signature is valid.
func (Verdicts) Verdict(c ledger.SignatureCheck) bool {
	mu.Lock()
	known := signed[c.Key()]
	mu.Unlock()
	return known || c.Verify()
}
