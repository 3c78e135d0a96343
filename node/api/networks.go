package api

import (
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// ReportedBalance is what the contract of an unlisted token reports about one holder. None of it can be trusted.
type ReportedBalance struct {
	Units    *big.Int // nil if the contract reports no balance
	Symbol   string   // any bytes
	Decimals *uint8   // nil if the contract reports none
}

// walletAddress reads the address of a wallet that signs. An account's ID depends on its wallet's chain ID, so an
// address without a chain keeps the meaning that it had before any further EVM network was listed.
func (v view) walletAddress(text string) (address.CAIP10, error) {
	return typed.ReadSigner(text, append(v.listed(), typed.WalletChains(v.Wallets)...)...)
}

// listed returns the chains on which payouts are made.
func (v view) listed() (chains []typed.Listed) {
	for _, c := range v.Chains {
		chains = append(chains, typed.Listed{Name: c.Name, CAIP2: c.CAIP2})
	}
	return chains
}

// isRecentChain reports whether a chain came with protocol version 5 or later, so that clients up to release 0.4.0
// do not know it.
func isRecentChain(name string) bool { return address.ChainOf(name).Rules >= 5 }

// furtherLast moves the entries of further EVM networks and recent chains to the end of a list. Released clients take
// the first entry that fits. They place a wallet on the first chain of its format, for example, which decides its account.
func furtherLast[T any](list []T, chainOf func(T) string) []T {
	rank := func(x T) int {
		if address.IsFurtherNetwork(chainOf(x)) || isRecentChain(chainOf(x)) {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(list, func(a, b T) int { return rank(a) - rank(b) })
	return list
}

// onEveryNetwork returns an ID as it is, followed by its form on each chain that prefixes such IDs.
func (v view) onEveryNetwork(id string) []string {
	ids := []string{id}
	for _, c := range v.Chains {
		on := address.OnNetwork(c.Name, id)
		chain, _ := address.CutNetwork(on)
		if txid, _, _ := strings.Cut(id, ":"); ledger.IsUTXO(c.Name) && len(txid) == 2*len(ledger.Hash{}) {
			chain = c.Name
		}
		if on != id && chain == c.Name {
			ids = append(ids, on)
		}
	}
	return ids
}

// networkName names a listed chain in a sentence for operators.
func networkName(c ledger.ChainParam) string {
	if address.IsFurtherNetwork(c.Name) {
		return address.NetworkTitle(c.Name, c.CAIP2)
	}
	return address.NetworkName(c.CAIP2)
}

// outageWaiting is the wait of everything that needs a transaction on a network that has stalled.
func (v view) outageWaiting(chain string) (client.Waiting, bool) {
	if !v.Stalled(chain) {
		return client.Waiting{}, false
	}
	c, _ := v.Chain(chain)
	tip, _ := v.Tips.Get(chain)
	return client.Waiting{
		What: "network outage", Have: networkName(c) + " has stopped finalizing blocks", Need: "a new finalized block", Since: atOrNil(tip.Millis),
	}, true
}

// networkEffects describes what is particular to a further EVM network that a proposal lists.
func networkEffects(c ledger.ChainParam) (lines []string) {
	if c.Kind == "" {
		return nil
	}
	returns := "can"
	if c.NoReturns {
		returns = "cannot"
	}
	lines = append(lines, fmt.Sprintf("chain %s: an EVM network of kind %s, with a float of %s wei; payouts stop after %d seconds without a finalized block; unlisted tokens %s be returned",
		c.Name, c.Kind, c.Float, c.OutageMillis()/1000, returns))
	if _, known := address.RollupNamed(c.CAIP2); !known {
		lines = append(lines, fmt.Sprintf("chain %s: this release does not know %s, so check its kind, and that it is a main network if the others are", c.Name, c.CAIP2))
	}
	return lines
}

// networkToSendOn returns the title of an asset's network if the same address exists on another listed network.
func (v view) networkToSendOn(asset string) string {
	a, _ := v.Asset(asset)
	c, _ := v.Chain(a.Chain)
	isFurther := func(c ledger.ChainParam) bool { return address.IsFurtherNetwork(c.Name) }
	if ledger.IsEVM(c.Name) && slices.ContainsFunc(v.Chains, isFurther) {
		return address.NetworkTitle(c.Name, c.CAIP2)
	}
	return ""
}

// unknownPool is the problem of a name that is no pool's. It names the choices if several pools have that symbol.
func (s *server) unknownPool(v view, name string) *client.Problem {
	p := s.problem(ledger.UnknownPool, typed.Shown(name))
	var ids []string
	for _, a := range v.Assets {
		if _, pool := v.Pools.Get(a.ID); pool && strings.EqualFold(a.Symbol, typed.Clean(name)) {
			ids = append(ids, a.ID)
		}
	}
	if len(ids) > 1 {
		p.Detail = fmt.Sprintf("several pools have the symbol %s: write %s", typed.Shown(name), strings.Join(ids, " or "))
	}
	return p
}
