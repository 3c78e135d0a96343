package ledger

import (
	"crypto/ed25519"
	"crypto/sha256"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

// secrets returns the private keys of a key's generation.
func (c *cluster) secrets(key string) (*secp256k1.PrivateKey, ed25519.PrivateKey) {
	if KeyGenerationOf(key) <= 1 {
		return c.ecdsa, c.ed25519
	}
	seed := sha256.Sum256([]byte(key))
	return secp256k1.PrivKeyFromBytes(seed[:]), ed25519.NewKeyFromSeed(seed[:])
}

// voteRekey has a quorum decide a key rotation.
func (c *cluster) voteRekey() {
	c.t.Helper()
	p := Proposal{Kind: ProposeRekey, Text: "a backup has leaked", Seats: &Seats{Row: c.s.Epoch().Row()}}
	c.some(c.s.Epoch().Q(), KindVote, Vote{Hash: p.Hash(), Proposal: &p, Yes: true})
}

// activateNext makes the key shares of the epoch that is being prepared, and activates it.
func (c *cluster) activateNext() {
	c.t.Helper()
	c.keygen()
	if code := c.say(0, KindFlip, c.flipCertificate(c.keys[:c.s.Epoch().Q()]...)); code != OK {
		c.t.Fatalf("activation: %s", code)
	}
}

// proveKeys makes the test signatures of the active epoch.
func (c *cluster) proveKeys() {
	c.t.Helper()
	for _, id := range c.s.Infos.at(c.s.Epoch().Number).Tests {
		b := c.s.Batches.at(id)
		c.some(1, KindTestSig, TestSig{Batch: id, Signature: c.sign(b.Key, b.Digest)})
	}
}

// rekey rotates the keys. The next ticks plan the moves and register the accounts' addresses.
func (c *cluster) rekey() {
	c.t.Helper()
	c.voteRekey()
	c.tick(1000)
	c.activateNext()
	c.proveKeys()
}
