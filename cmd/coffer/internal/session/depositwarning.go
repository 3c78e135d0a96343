package session

import (
	"cmp"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// depositChains has, for each chain, its name as wallets show it and the mistakes that are common on it.
var depositChains = map[string]struct{ name, token, mistakes string }{
	address.ChainBTC: {"Bitcoin", "", "Do not send inscriptions, runes or BRC-20 tokens: they are spent as plain bitcoin and lost.\n" +
		"Do not use Lightning or wrapped bitcoin."},
	address.ChainETH: {"Ethereum", "contract", "Coins sent on another network (Arbitrum, Base, BNB Chain, Polygon and others), unlisted tokens\n" +
		"and NFTs are not credited and cannot be returned."},
	address.ChainSOL: {"Solana", "mint", "Coins sent on another network, unlisted tokens and NFTs are not credited and cannot be returned.\nNo memo is needed."},
	address.ChainICP: {"the Internet Computer", "ledger", "Unlisted tokens are not credited and cannot be returned. No memo is needed."},
}

// mainNetworks are the CAIP-2 ids that need no further name, other than Bitcoin's.
var mainNetworks = map[string]bool{"eip155:1": true, "solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp": true}

// networkName names the network of an asset, with the id that tells it from test networks.
func networkName(a client.Asset) string {
	name := cmp.Or(depositChains[a.Chain].name, a.Chain)
	_, reference, _ := strings.Cut(a.CAIP2, ":")
	if network, err := address.BitcoinNetwork(reference); err == nil {
		return name + " " + network
	}
	if mainNetworks[a.CAIP2] {
		return name + " mainnet"
	}
	return name + " (network " + a.CAIP2 + ")"
}

// WarnDeposit prints which network and token an address accepts, before the user sends coins to it. what
// names the address.
func (s *Session) WarnDeposit(a client.Asset, what string) {
	chain, token := depositChains[a.Chain], ""
	if a.Token != "" {
		token = " (" + cmp.Or(chain.token, "token") + " " + a.Token + ")"
	}
	s.Warn("Send only %s%s on %s to the %s address.\n%s", a.Symbol, token, networkName(a), what, chain.mistakes)
}
