package config

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/node/secret"
)

// heightsWithin allows for a few calls to each of several remote endpoints.
const heightsWithin = 30 * time.Second

// Heights returns the current heights of the UTXO chains and EVM networks in l, by name. Every endpoint must
// be in sync and on the right network. The lowest answer counts, because nodes never read the blocks before the
// start height in a genesis.
func (c Config) Heights(ctx context.Context, l ledger.Listing) (map[string]uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, heightsWithin)
	defer cancel()
	heights := map[string]uint64{}
	for _, p := range l.Chains {
		endpoints := c.endpointsOf(p.Name)
		if len(endpoints) == 0 {
			return nil, errNoEndpoint(p.Name)
		}
		for _, x := range endpoints {
			chain, err := newChain(x, p, l.Assets)
			if err != nil {
				return nil, c.redact(err)
			}
			source, ok := chain.(interface {
				Best(context.Context) (uint64, error)
				CheckSynced(context.Context) error
			})
			if !ok {
				continue
			}
			var height uint64
			if err = chain.Reach(ctx); err == nil {
				err = source.CheckSynced(ctx)
			}
			if err == nil {
				height, err = source.Best(ctx)
			}
			switch {
			case errors.Is(err, chains.ErrBehind):
				return nil, fmt.Errorf("endpoint %s of chain %s is still syncing: wait until it is in sync, because the start height in a genesis is permanent", secret.Host(x.URL), p.Name)
			case err != nil:
				return nil, fmt.Errorf("cannot read the height of chain %s from the endpoint %s in node.toml: %s", p.Name, secret.Host(x.URL), adapters.Describe(err))
			case height == 0:
				return nil, fmt.Errorf("endpoint %s of chain %s has no blocks yet: wait until it is in sync", secret.Host(x.URL), p.Name)
			case heights[p.Name] == 0 || height < heights[p.Name]:
				heights[p.Name] = height
			}
		}
	}
	return heights, nil
}
