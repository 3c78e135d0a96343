package apitest

import (
	"crypto/ed25519"
	"crypto/sha256"
	"time"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/ledger"
)

// secrets returns the private keys of a key's generation.
func (c *Cluster) secrets(key string) (*secp256k1.PrivateKey, ed25519.PrivateKey) {
	if ledger.KeyGenerationOf(key) <= 1 {
		return c.ecdsa, c.ed25519
	}
	return secp256k1.PrivKeyFromBytes(seed(key, 0)), ed25519.NewKeyFromSeed(seed(key, 0))
}

// activateNext generates and tests the keys of the epoch that is being prepared, and activates it.
func (c *Cluster) activateNext() {
	c.t.Helper()
	next := c.View().Next
	for _, k := range next.Keys {
		secp, edwards := c.secrets(k.Key)
		r := ledger.ShareReady{Key: k.Key, Epoch: next.Epoch.Number, Try: k.Try, Transcript: sha256.Sum256([]byte(k.Key))}
		if r.Pub = secp.PubKey().SerializeCompressed(); ledger.CurveOf(k.Key) == ledger.CurveEd25519 {
			r.Pub = edwards[ed25519.SeedSize:]
		}
		c.Say(ledger.KindShareReady, r)
	}
	for _, k := range c.View().Next.Keys {
		for _, batch := range k.Tests {
			c.Say(ledger.KindTestSig, c.testSignature(batch))
		}
	}
	c.flip()
}

func (c *Cluster) testSignature(batch uint64) ledger.TestSig {
	b, _ := c.View().Batches.Get(batch)
	return ledger.TestSig{Batch: batch, Signature: c.sign(b.Key, b.Digest)}
}

// Rekey rotates the keys, and every member signs their notice. The next ticks plan the moves and
// register the accounts' addresses.
func (c *Cluster) Rekey() {
	c.t.Helper()
	c.RekeyUnannounced()
	for i := range c.members {
		c.SignKeyNotice(i)
	}
}

// RekeyUnannounced is Rekey without the signatures of the key notice.
func (c *Cluster) RekeyUnannounced() {
	c.t.Helper()
	e := c.View().Epoch()
	p := ledger.Proposal{Kind: ledger.ProposeRekey, Text: "a backup has leaked", Seats: &ledger.Seats{Row: e.Row()}}
	for _, k := range c.members[:e.Q()] {
		c.mustSay(k, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Proposal: &p, Yes: true})
	}
	c.Tick(time.Second)
	c.activateNext()
	info, _ := c.View().Infos.Get(c.View().Epoch().Number)
	for _, batch := range info.Tests {
		c.mustSay(c.members[0], ledger.KindTestSig, c.testSignature(batch))
	}
}

// SignKeyNotice has the i-th member sign the notice of the newest keys.
func (c *Cluster) SignKeyNotice(i int) {
	c.t.Helper()
	v := c.View()
	n, _ := v.KeyNotice(v.KeyGeneration())
	c.mustSay(c.members[i], ledger.KindKeyNotice, ledger.SignKeyNotice(n, c.members[i]))
}

// IdentityKey returns the private identity key of the i-th member.
func (c *Cluster) IdentityKey(i int) ed25519.PrivateKey { return c.members[i] }

func (c *Cluster) mustSay(k ed25519.PrivateKey, kind ledger.Kind, body any) {
	c.t.Helper()
	if code := c.say(k, kind, body); code != ledger.OK {
		c.t.Fatalf("attest %v %+v: %s", kind, body, code)
	}
}
