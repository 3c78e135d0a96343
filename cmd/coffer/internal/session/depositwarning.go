package session

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// depositChains has, for each chain, its name as wallets show it and the mistakes that are common on it.
var depositChains = map[string]struct{ name, token, mistakes string }{
	address.ChainBTC: {"Bitcoin", "", "Do not send inscriptions, runes or BRC-20 tokens: they are spent as plain bitcoin and lost.\n" +
		"Do not use Lightning or wrapped bitcoin."},
	address.ChainLTC: {"Litecoin", "", "Coins sent on Bitcoin or any other chain are not credited and cannot be returned.\n" +
		"Any Litecoin wallet can pay it: you do not need MWEB."},
	address.ChainETH: {"Ethereum", "contract", "Coins sent on any other network, and NFTs, are not credited and cannot be returned."},
	address.ChainSOL: {"Solana", "mint", "Coins sent on another network, unlisted tokens and NFTs are not credited and cannot be returned.\nNo memo is needed."},
	address.ChainICP: {"the Internet Computer", "ledger", "Unlisted tokens are not credited and cannot be returned. No memo is needed."},
}

// mainNetworks are the CAIP-2 ids that need no further name, other than those of UTXO chains.
var mainNetworks = map[string]bool{"eip155:1": true, "solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp": true}

// networkName names the network of an asset, with the id that tells it from test networks.
func networkName(a client.Asset) string {
	name := cmp.Or(depositChains[a.Chain].name, address.NetworkTitle(a.Chain, a.CAIP2))
	if chain, network, err := address.UTXONetwork(a.CAIP2); err == nil {
		return typed.UTXONetworkTitle(chain, network)
	}
	if mainNetworks[a.CAIP2] {
		return name + " mainnet"
	}
	return name + " (network " + a.CAIP2 + ")"
}

// WarnDeposit prints which network and token an address accepts. It follows the address, which what names.
func (s *Session) WarnDeposit(ctx context.Context, c *client.Client, a client.Asset, what string) {
	if s.JSON {
		return
	}
	chain, token := depositChains[address.FamilyOf(a.Chain).Name], ""
	if a.Token != "" {
		token = " (" + cmp.Or(chain.token, "token") + " " + a.Token + ")"
	}
	pin := c.Pin()
	if address.IsEVM(a.Chain) {
		cluster, err := c.Cluster(ctx)
		if err != nil {
			cluster = &client.Cluster{} // The warning then promises nothing.
		}
		chain.mistakes = evmMistakes(cluster, pin, a) + chain.mistakes
	}
	if utxo := address.UTXOOf(a.Chain); utxo != nil && utxo.CreditsAtFinal {
		chain.mistakes += "\n" + finalityWarning(ctx, c, a, utxo)
	}
	// A node could invent the network, and nobody would watch the address. An escrow's address depends on no pin.
	if a.ID != "" && (pin == nil || pin.Chains[a.Chain] == "") {
		chain.mistakes = "This network is not in your wallet's pin. Unless you have done so, confirm it with another\n" +
			"operator's node: coffer deposit-address " + a.ID + " --also URL\n" + chain.mistakes
	}
	s.Warn("Send only %s%s on %s to the %s address.\n%s", cli.Name(a.Symbol), token, networkName(a), what, chain.mistakes)
}

// finalityWarning says how long a deposit takes on a chain that credits it only once it is final.
func finalityWarning(ctx context.Context, c *client.Client, a client.Asset, utxo *address.UTXO) string {
	depth := utxo.MinFinalMain
	if cluster, err := c.Cluster(ctx); err == nil {
		depth = max(cluster.Chain(a.Chain).Final, utxo.LeastFinal(a.CAIP2))
	}
	return fmt.Sprintf("A deposit counts after %d confirmations, or about %d minutes. Until then, it does not protect a loan.", depth, depth*utxo.BlockSeconds/60)
}

// evmMistakes says what happens to a token's imitations, and to assets that are sent on another listed EVM network.
// It vouches only for pinned networks, because a node could invent one on which coins would be lost.
func evmMistakes(cluster *client.Cluster, pin *client.Pin, a client.Asset) (lines string) {
	chain := cluster.Chain(a.Chain)
	if chain.Stalled {
		lines = "This network has an outage, and no deposit is credited until it ends.\n"
	}
	switch {
	case a.Token == "":
	case chain.TokenReturns:
		lines += "Unlisted ERC-20 tokens are not credited. For a fee, coffer return-token sends them back if a wallet can sign for the account.\n"
	default:
		lines += "Unlisted tokens are not credited and cannot be returned.\n"
	}
	var others []string
	for _, x := range cluster.Chains {
		if address.IsEVM(x.Name) && x.Name != a.Chain && pin != nil && pin.Chains[x.Name] != "" {
			others = append(others, address.NetworkTitle(x.Name, x.CAIP2))
		}
	}
	if others != nil {
		lines += "The address is also yours on " + strings.Join(others, " and ") + ". An asset that is listed there counts for its own pool, and not for this one.\n"
	}
	return lines
}

// OnNetwork returns " on Base" or the like, to follow an amount that is to be sent. It is empty unless the asset's
// addresses also exist on a further EVM network.
func OnNetwork(ctx context.Context, c *client.Client, a client.Asset) string {
	assets, _ := c.Assets(ctx) // The client has read them already.
	for _, other := range assets {
		if address.IsEVM(a.Chain) && address.IsFurtherNetwork(other.Chain) {
			return " on " + address.NetworkTitle(a.Chain, a.CAIP2)
		}
	}
	return ""
}
