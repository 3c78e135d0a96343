package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/internal/adapters"
)

// walletReader is an adapter that reads what a user's wallet needs in order to send.
type walletReader interface {
	Blockhash(ctx context.Context) (string, error)
	Balances(ctx context.Context, address string) (map[string]uint64, error)
}

// SolanaBlockhash implements api.Backend.
func (n *backend) SolanaBlockhash(ctx context.Context) (string, error) {
	return askSolana(n, func(r walletReader) (string, error) { return r.Blockhash(ctx) })
}

// SolanaBalances implements api.Backend.
func (n *backend) SolanaBalances(ctx context.Context, address string) (map[string]uint64, error) {
	return askSolana(n, func(r walletReader) (map[string]uint64, error) { return r.Balances(ctx, address) })
}

// askSolana asks the endpoints whose adapter is a walletReader in turn until one answers.
func askSolana[T any](n *backend, ask func(walletReader) (T, error)) (answer T, err error) {
	var all []chains.Chain
	for _, own := range n.settings.Chains() {
		all = append(all, adapters.Each(own)...)
	}
	err = errors.New("the node has no Solana endpoint")
	for _, a := range all {
		if r, ok := a.(walletReader); ok {
			if answer, err = ask(r); err == nil {
				break
			}
		}
	}
	return answer, err
}

// EstimateGas returns the gas that a payment needs now, or 0 if it would fail.
func (n *backend) EstimateGas(ctx context.Context, ask ledger.GasAsk) (uint64, error) {
	own, _ := n.chain(cmp.Or(ask.Chain, ledger.Ethereum))
	c, ok := own.(adapters.Estimator)
	if !ok {
		return 0, errors.New("no endpoint of the chain can estimate fees")
	}
	return c.Estimate(ctx, ask)
}

// tokenReader is an adapter that can ask the contract of an unlisted token for a balance.
type tokenReader interface {
	UnlistedBalance(ctx context.Context, token, holder string) (chains.TokenBalance, error)
}

// PaidToOn implements api.Backend.
func (n *backend) PaidToOn(ctx context.Context, chain, txid string) (to string, height uint64, err error) {
	own, _ := n.chain(chain)
	c, ok := own.(adapters.PayeeReader)
	if !ok {
		return "", 0, nil
	}
	return c.PaidTo(ctx, txid)
}

// UnlistedBalance implements api.Backend. It asks the network's endpoints in turn until one answers.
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
