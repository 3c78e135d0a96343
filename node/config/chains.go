package config

import (
	"context"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/node/secret"
)

// newChain returns the adapter of one endpoint.
func newChain(c ChainConfig, p ledger.ChainParam, assets []ledger.AssetParam) (chains.Chain, error) {
	return adapters.Open(adapters.Endpoint(c), p, assets)
}

// OpenChains returns an adapter for each configured chain that is listed, without contacting any endpoint.
func OpenChains(c Config, g ledger.Genesis) (map[string]chains.Chain, error) {
	return OpenListedChains(c, c.listing(g))
}

// OpenListedChains is OpenChains for a listing that the node has not stored.
func OpenListedChains(c Config, l ledger.Listing) (map[string]chains.Chain, error) {
	by := map[string][]chains.Chain{}
	for _, x := range c.Chains {
		if unlisted(l, x.Name) {
			continue
		}
		p, _ := l.Chain(x.Name)
		chain, err := newChain(x, p, l.Assets)
		if err != nil {
			return nil, err
		}
		by[x.Name] = append(by[x.Name], chain)
	}
	all := map[string]chains.Chain{}
	for name, list := range by {
		if all[name] = list[0]; len(list) > 1 {
			all[name] = adapters.Several(list)
		}
	}
	return all, nil
}

// Reached is the result of contacting one chain endpoint.
type Reached struct {
	Chain string `json:"chain"`
	URL   string `json:"url"`             // scheme, host and port
	Error string `json:"error,omitempty"` // omits the URL; empty if the endpoint responds on the right network
	Early bool   `json:"early,omitempty"` // no vote has listed the chain yet, so it was not contacted
}

// String describes the result to an operator.
func (r Reached) String() string {
	switch {
	case r.Early:
		return "waiting for the vote that lists the chain"
	case r.Error != "":
		return "NOT USABLE NOW: " + r.Error
	}
	return "reachable and on the correct network"
}

// reachWithin is how long an endpoint may take to identify its network. A slower one is not usable.
const reachWithin = 3 * time.Second

// Reach checks concurrently that each endpoint responds and is on the right network. It returns the results in the
// order of node.toml.
func (c Config) Reach(ctx context.Context, g ledger.Genesis) ([]Reached, error) {
	if _, err := OpenChains(c, g); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, reachWithin)
	defer cancel()
	out, l := make([]Reached, len(c.Chains)), c.listing(g)
	var wg sync.WaitGroup
	for i, x := range c.Chains {
		wg.Go(func() {
			out[i] = Reached{Chain: x.Name, URL: secret.Host(x.URL)}
			if out[i].Early = unlisted(l, x.Name); out[i].Early {
				return
			}
			p, _ := l.Chain(x.Name)
			chain, err := newChain(x, p, l.Assets)
			if err == nil {
				err = chain.Reach(ctx)
			}
			if err != nil {
				out[i].Error = adapters.Describe(err)
			}
		})
	}
	wg.Wait()
	return out, nil
}

// verifiesTokens reports whether the chain's adapter can check a token before it is listed.
func verifiesTokens(chain string) bool { return chain == ledger.Solana || chain == ledger.ICP }

// tokenVerifier is an adapter whose Reach does not check its tokens.
type tokenVerifier interface{ VerifyTokens(context.Context) error }
