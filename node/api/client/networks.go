package client

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// Chain returns the listed chain with a name, or the zero Chain.
func (c *Cluster) Chain(name string) Chain {
	for _, x := range c.Chains {
		if x.Name == name {
			return x
		}
	}
	return Chain{}
}

// IsCalled reports whether a user's text names the chain: by its listed name, title, common name or ID.
func (c Chain) IsCalled(text string) bool {
	text = typed.Clean(text)
	_, reference, _ := strings.Cut(c.CAIP2, ":")
	if r, ok := address.RollupNamed(text); ok && r.CAIP2 == c.CAIP2 {
		return true
	}
	names := []string{c.Name, c.CAIP2, reference, address.NetworkTitle(c.Name, c.CAIP2), address.NetworkName(c.CAIP2)}
	return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, text) })
}

// checkNetwork returns an error unless an asset is on the network that a user's name for it means. An account has the
// same addresses on all EVM networks, so no check of an address would notice the difference.
func (c *Client) checkNetwork(name string, a Asset) error {
	further := address.IsFurtherNetwork(a.Chain)
	if further && !address.NamesNetwork(a.ID, a.Chain) {
		return fmt.Errorf("node %s places asset %q on the network %q, but its ID does not end with that name", c.name, a.ID, a.Chain)
	}
	pin := c.Pin()
	if pin == nil {
		return nil
	}
	for chain := range pin.Chains {
		bySymbol := further && name == chain
		byID := (further || address.IsFurtherNetwork(chain)) && address.NamesNetwork(a.ID, chain)
		if (bySymbol || byID) && a.Chain != chain {
			return fmt.Errorf("asset %q means an asset on %s, but node %s offers %q on %q instead", name, address.NetworkTitle(chain, pin.Chains[chain]), c.name, a.ID, a.Chain)
		}
	}
	return nil
}

// PriceSymbol returns the symbol under which exchanges quote the asset.
func (a Asset) PriceSymbol() string { return cmp.Or(a.PricedAs, a.Symbol) }

func (p Pool) priceSymbol() string { return cmp.Or(p.PricedAs, p.Symbol) }
