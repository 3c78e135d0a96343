package signing

import "github.com/coffer-network/coffer/ledger"

// lane identifies the batches that may wait for each other's requests to a chain node. A chain has one lane, and the
// Internet Computer has a further one for each asset, because one ledger canister can hang while the others work.
type lane struct {
	chain    string
	sequence uint64
}

func laneOf(b ledger.Batch) lane { return lane{b.Chain, ledger.AnchorSequence(b.Anchor)} }
