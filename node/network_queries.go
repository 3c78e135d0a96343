package node

import (
	"context"
	"fmt"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/internal/adapters"
)

var _ api.EVMReader = (*backend)(nil)

// tokenReader is an adapter that can ask the contract of an unlisted token for a balance.
type tokenReader interface {
	UnlistedBalance(ctx context.Context, token, holder string) (chains.TokenBalance, error)
}

// PaidToOn implements api.EVMReader.
func (n *backend) PaidToOn(ctx context.Context, chain, txid string) (to string, height uint64, err error) {
	own, _ := n.chain(chain)
	c, ok := own.(adapters.PayeeReader)
	if !ok {
		return "", 0, nil
	}
	return c.PaidTo(ctx, txid)
}

// UnlistedBalance implements api.EVMReader. It asks the network's endpoints in turn until one answers.
func (n *backend) UnlistedBalance(ctx context.Context, chain, token, holder string) (api.ReportedBalance, error) {
	own, _ := n.chain(chain)
	err := fmt.Errorf("the node has no endpoint for %s", chain)
	for _, a := range adapters.Each(own) {
		if r, ok := a.(tokenReader); ok {
			var b chains.TokenBalance
			if b, err = r.UnlistedBalance(ctx, token, holder); err == nil {
				return api.ReportedBalance(b), nil
			}
		}
	}
	return api.ReportedBalance{}, err
}
