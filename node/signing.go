package node

import (
	"time"

	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/internal/failedsets"
	"github.com/coffer-network/coffer/node/internal/signing"
)

// Fence compares a chain with the ledger before a payout is signed. It is exported for the simulator, so that the rest
// of the code that releases money can stay internal.
type Fence = signing.Fence

// ErrFence means that the chain has spent a coin or nonce that the ledger considers unspent.
var ErrFence = signing.ErrFence

// SigningFailures lists the failed sets of the node in dir, which may be running. With reset, it also resets their
// counts and returns where the old record was moved.
func SigningFailures(dir string, reset bool) (sets []failedsets.Set, aside string, err error) {
	if _, err := datadir.ReadIdentity(dir); err != nil {
		return nil, "", err
	}
	record, err := failedsets.Open(dir)
	if err != nil {
		return nil, "", err
	}
	sets = record.Sets()
	if reset {
		aside, err = record.Clear(time.Now())
	}
	return sets, aside, err
}
