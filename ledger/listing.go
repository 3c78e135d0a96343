package ledger

import (
	"slices"
	"strings"
)

// Listing is what a cluster deals in.
type Listing struct {
	Chains  []ChainParam // sorted by name
	Assets  []AssetParam // sorted by id
	Wallets []string     // of Genesis.Wallets those that are no chain of Chains
}

// Listing is what the cluster begins with.
func (g Genesis) Listing() Listing {
	return Listing{Chains: g.Chains, Assets: g.Assets, Wallets: g.Wallets}
}

// list works out the listing in force.
func (s *State) list() {
	s.Listing, s.grammar = s.Genesis.Listing(), nil
	if s.Added != nil {
		s.Listing = s.Listing.with(s.Added.Chains, s.Added.Assets)
		for i := range s.Chains { // of a list of its own
			s.Chains[i].Taproot = s.Chains[i].Taproot || s.Added.Taproot && s.Chains[i].Name == Bitcoin
		}
	}
}

// with is l and further chains and assets, in lists of their own. A chain may have stood
// among those whose wallets sign alone.
func (l Listing) with(chains []ChainParam, assets []AssetParam) Listing {
	l.Chains = slices.Concat(l.Chains, chains)
	l.Assets = slices.Concat(l.Assets, assets)
	slices.SortFunc(l.Chains, func(a, b ChainParam) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(l.Assets, func(a, b AssetParam) int { return strings.Compare(a.ID, b.ID) })
	l.Wallets = slices.DeleteFunc(slices.Clone(l.Wallets), func(id string) bool {
		return slices.ContainsFunc(chains, func(c ChainParam) bool { return c.CAIP2 == id })
	})
	return l
}

// Chain returns the parameters of a chain.
func (l Listing) Chain(name string) (ChainParam, bool) {
	for _, c := range l.Chains {
		if c.Name == name {
			return c, true
		}
	}
	return ChainParam{}, false
}

// Asset returns the parameters of an asset.
func (l Listing) Asset(id string) (AssetParam, bool) {
	for _, a := range l.Assets {
		if a.ID == id {
			return a, true
		}
	}
	return AssetParam{}, false
}

// Native returns the asset that pays a chain's fees.
func (l Listing) Native(chain string) (AssetParam, bool) {
	for _, a := range l.Assets {
		if a.Chain == chain && a.Token == "" {
			return a, true
		}
	}
	return AssetParam{}, false
}

// TokenAsset returns the asset of a token, as its chain names it.
func (l Listing) TokenAsset(chain, token string) (AssetParam, bool) {
	for _, a := range l.Assets {
		if a.Chain == chain && a.Token == token && token != "" {
			return a, true
		}
	}
	return AssetParam{}, false
}
