// Package bench holds the benchmarks of coffer bench. [SignBench] measures threshold signatures, [RequestBench] compares
// the throughput of requests with etcd and rqlite, [LimitBench] measures how the API's limits protect one client from
// another, [IdleBench] measures a node at rest, and [ScaleBench] measures how the cost of a cluster grows.
package bench

import (
	"context"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet"
)

// twoChains are the chains that every testnet has.
var twoChains = []string{ledger.Bitcoin, ledger.Ethereum}

// faucet sends an amount of whole coins from the faucet of the testnet that runs in dir.
func faucet(ctx context.Context, dir, asset, address, amount string) error {
	control, err := testnet.DialControl(dir)
	if err != nil {
		return err
	}
	_, err = control.Faucet(ctx, testnet.FaucetRequest{Asset: asset, Address: address, Amount: amount})
	return err
}
