package signing

import (
	"bytes"
	"fmt"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss/keystore"
)

// shareReader is the part of a keystore that checkDestination needs.
type shareReader interface {
	KeyShare(keystore.ShareID) (keystore.KeyShare, keystore.ShareState, error)
}

// checkDestination fails unless this node's own keystore has a share of the key to which a batch
// moves funds. VerifySpend has shown that the batch pays only vaults that derive from the ledger's
// newest key, so m members never move the pools to a key that they cannot sign with.
func checkDestination(keys shareReader, v *ledger.State, b ledger.Batch) error {
	k, _ := v.Keys.Get(ledger.KeyID(ledger.CurveOf(b.Key), v.KeyGeneration()))
	share, _, err := keys.KeyShare(keystore.ShareID{Key: k.ID, Epoch: k.Epoch, Try: k.Try})
	if err != nil {
		return fmt.Errorf("read this node's share of the new key %s: %w", k.ID, err)
	}
	defer share.Wipe()
	if !bytes.Equal(share.Pub, k.Pub) {
		return fmt.Errorf("this node's share of %s does not belong to the ledger's public key", k.ID)
	}
	return nil
}
