package client

import (
	"cmp"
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

// PriceSymbol returns the symbol under which exchanges quote the asset.
func (a Asset) PriceSymbol() string { return cmp.Or(a.PricedAs, a.Symbol) }

func (p Pool) priceSymbol() string { return cmp.Or(p.PricedAs, p.Symbol) }
