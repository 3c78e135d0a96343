// Package bench holds the benchmarks of coffer bench: [SignBench] measures threshold signatures, [RequestBench] compares
// the throughput of requests with etcd and rqlite, and [LimitBench] measures how the API's limits protect one client
// from another. The last two need a network, which package testnet provides as a [Testnet].
package bench

import (
	"context"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/internal/host"
)

// Testnet starts and reaches local networks, which are identified by their directories.
type Testnet interface {
	// Start starts a new network of n nodes with the threshold m that tolerates f Byzantine members. Its chains are
	// Bitcoin and Ethereum.
	Start(ctx context.Context, dir string, n, m, f int) (*Network, error)
	// APIs returns the base URLs of the nodes.
	APIs(dir string) ([]string, error)
	// Faucet sends an amount of whole coins to an address.
	Faucet(ctx context.Context, dir, asset, address, amount string) error
}

// Network is a running network.
type Network struct {
	Genesis ledger.Genesis
	Nodes   []*host.NodeProc
	Procs   []*host.Proc // the Coffer nodes and the chain nodes
	Stop    func()
}
