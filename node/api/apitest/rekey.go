package apitest

import (
	"crypto/ed25519"
	"time"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
)

// activateNext generates and tests the keys of the epoch that is being prepared, and activates it.
func (c *Cluster) activateNext() {
	c.t.Helper()
	c.master.OpenEpoch(c.View, c.Say)
	c.flip()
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
	c.vote(c.View().Epoch().Q(), ledgerdriver.RekeyProposal(c.View()))
	c.Tick(time.Second)
	c.activateNext()
	c.master.ProveEpoch(c.View(), func(kind ledger.Kind, body any) { c.mustSay(c.members[0], kind, body) })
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
