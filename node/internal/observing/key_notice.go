package observing

import (
	"crypto/ed25519"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
)

// planKeyNotice returns this member's signature of the newest keys, if the ledger lacks it. The ledger has keys
// only once a certificate has activated their epoch. A node waits until its ledger is verified, because clients
// send their coins to addresses that this signature authenticates.
func planKeyNotice(v *ledger.State, w plan.World, identity ed25519.PrivateKey) []plan.Statement {
	n, awaited := v.AwaitsKeyNotice(w.Self)
	if !awaited || !w.Vouched {
		return nil
	}
	return []plan.Statement{{Kind: ledger.KindKeyNotice, Body: ledger.SignKeyNotice(n, identity)}}
}
