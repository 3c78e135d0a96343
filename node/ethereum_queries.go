package node

import (
	"cmp"
	"context"
	"errors"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/adapters"
)

// What the API asks of this node's own Ethereum endpoint.

// PaidTo is whom a transaction of ether paid, and in which block.
func (n *backend) PaidTo(ctx context.Context, txid string) (to string, height uint64, err error) {
	own, _ := n.chain(ledger.Ethereum)
	c, ok := own.(adapters.PayeeReader)
	if !ok {
		return "", 0, nil
	}
	return c.PaidTo(ctx, txid)
}

// EstimateGas is what gas a payment needs now; 0: it would fail.
func (n *backend) EstimateGas(ctx context.Context, ask ledger.GasAsk) (uint64, error) {
	own, _ := n.chain(cmp.Or(ask.Chain, ledger.Ethereum))
	c, ok := own.(adapters.Estimator)
	if !ok {
		return 0, errors.New("no endpoint of the chain can estimate fees")
	}
	return c.Estimate(ctx, ask)
}
