package guardian

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/node/venues"
)

// errNoEndpoint means that the guardian's settings name no node for a chain.
var errNoEndpoint = errors.New("this guardian has no node for the chain")

// endpoint returns the guardian's own node of a chain. Its URL is empty if there is none.
func (s Settings) endpoint(chain string) adapters.Endpoint {
	e := adapters.Endpoint{Name: chain}
	switch chain {
	case ledger.Bitcoin:
		e.URL, e.Cookie = s.Bitcoin, s.Cookie
	case ledger.Litecoin:
		e.URL, e.Cookie = s.Litecoin, s.LitecoinCookie
	case ledger.Ethereum:
		e.URL = s.Ethereum
	case ledger.Solana:
		e.URL = s.Solana
	case ledger.ICP:
		e.URL = s.ICP
	default:
		e.URL = s.Networks[chain]
	}
	return e
}

// check reports a malformed address of a chain node or a price source, without quoting it.
func (s Settings) check() error {
	names := []string{ledger.Ethereum, ledger.Solana, ledger.ICP, ledger.Litecoin}
	for _, name := range slices.Sorted(maps.Keys(s.Networks)) {
		if address.CheckNetworkName(name) != nil { // Its error would quote the name, which may be a misplaced URL.
			return errors.New("a further EVM network must have the name that the cluster gives it, such as base")
		}
		names = append(names, name)
	}
	for _, chain := range names {
		if e := s.endpoint(chain); e.URL != "" {
			if err := e.Check(); err != nil {
				return fmt.Errorf("chain %s: %w", chain, err)
			}
		}
	}
	for _, source := range s.Venues {
		open := venues.Public
		if strings.ContainsAny(source, ":/") {
			open = venues.Server
		}
		if _, err := open(source, nil); err != nil {
			return fmt.Errorf("price source: %w", err)
		}
	}
	return nil
}

// connection is an open adapter with the listing for which it was opened.
type connection struct {
	chain  chains.Chain
	listed []byte
}

// adapter returns the adapter for the guardian's own node of a chain, or errNoEndpoint. Adapters
// keep progress in memory, so one is reused until v lists the chain or its assets differently.
func (g *Guardian) adapter(v *ledger.State, chain string) (chains.Chain, error) {
	if c, ok := g.injected[chain]; ok {
		return c, nil
	}
	p, ok := v.Chain(chain)
	if !ok {
		return nil, fmt.Errorf("the cluster does not use the chain %s", chain)
	}
	e := g.endpoint(chain)
	if e.URL == "" {
		return nil, fmt.Errorf("%w %s", errNoEndpoint, chain)
	}
	listed := append(ledger.Marshal(p), ledger.Marshal(v.Assets)...)
	if c, ok := g.connections[chain]; ok && slices.Equal(c.listed, listed) {
		return c.chain, nil
	}
	c, err := adapters.Open(e, p, v.Assets)
	if err != nil {
		return nil, err
	}
	if g.connections == nil {
		g.connections = map[string]connection{}
	}
	g.connections[chain] = connection{c, listed}
	return c, nil
}

// unwatched returns the chains of v for which the guardian has no node.
func (g *Guardian) unwatched(v *ledger.State) []string {
	var names []string
	for _, p := range v.Chains {
		if _, ok := g.injected[p.Name]; !ok && g.endpoint(p.Name).URL == "" {
			names = append(names, p.Name)
		}
	}
	return names
}
