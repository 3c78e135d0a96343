package typed

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
)

// segwitPrefixes are the beginnings of each UTXO chain's SegWit addresses, on all of its networks.
var segwitPrefixes = map[string][]string{
	address.ChainBTC: {"bc1", "tb1", "bcrt1"},
	address.ChainLTC: {"ltc1", "tltc1", "rltc1"},
}

// mwebPrefixes are the beginnings of addresses in Litecoin's extension block, which only MWEB wallets can pay.
var mwebPrefixes = []string{"ltcmweb1", "tmweb1"}

// formerP2SH has, for each Litecoin network, the Bitcoin network whose P2SH prefix older Litecoin wallets still use,
// and the first letter of the same address under Litecoin's own prefix.
var formerP2SH = map[string]struct{ network, letter string }{
	address.Litecoin:        {address.Mainnet, "M"},
	address.LitecoinTestnet: {address.Testnet, "Q"},
	address.LitecoinRegtest: {address.Regtest, "Q"},
}

// onUTXO normalizes an address on a UTXO chain. Bech32 may be uppercase, as in QR codes, but not mixed. Base58 must be exact.
func onUTXO(a address.CAIP10) (address.CAIP10, error) {
	typed, lower := a.Address, strings.ToLower(a.Address)
	chain, network := a.Family(), a.Network()
	if network == "" {
		return a, fmt.Errorf("%s is not a known Bitcoin network or Litecoin network", a.Chain())
	}
	wanted := UTXONetworkTitle(chain, network)
	if digits := bareHex(typed); len(digits) == 40 && isHex(digits) {
		return a, fmt.Errorf("%s is an Ethereum address, but the address must be on %s", Shown(typed), wanted)
	}
	if segwit(typed) && a.Check() != nil { // A Base58 address can begin with LTC1.
		if typed != lower && typed != strings.ToUpper(typed) {
			return a, fmt.Errorf("%s mixes uppercase and lowercase letters, which this type of address never does: copy it again", Shown(typed))
		}
		a.Address = lower
	}
	if a.Check() == nil {
		return a, nil
	}
	// The error does not show the converted address, because nobody may control it if this is a Bitcoin address.
	if former, ok := formerP2SH[network]; ok && strings.IndexAny(typed, "23") == 0 && isOn(former.network, typed) {
		return a, fmt.Errorf("%s is ambiguous, because both Bitcoin and Litecoin have addresses that begin with %s: if it is a Litecoin address, get its form that begins with %s from the receiving wallet or exchange, or use a SegWit address",
			Shown(typed), typed[:1], former.letter)
	}
	switch other, on := utxoNetworkOf(a.Address, chain); {
	case other.Name == chain.Name:
		return a, fmt.Errorf("%s is an address on %s, but the address must be on %s", Shown(typed), UTXONetworkTitle(other, on), strings.TrimPrefix(wanted, chain.UTXO.Title+" "))
	case other.Name != "":
		return a, fmt.Errorf("%s is an address on %s, but the address must be on %s", Shown(typed), UTXONetworkTitle(other, on), wanted)
	case begins(typed, mwebPrefixes):
		return a, fmt.Errorf("%s is a Litecoin MWEB address, which Coffer cannot pay: use an ordinary address on %s", Shown(typed), wanted)
	case strings.HasPrefix(lower, "ln"):
		return a, fmt.Errorf("%s is a Lightning invoice: use an on-chain address", Shown(typed))
	}
	return a, fmt.Errorf("%s is not a valid payout address on %s: a character is wrong or missing, so copy it again", Shown(typed), wanted)
}

// utxoNetworkOf returns a UTXO chain and network on which s is valid, or the zero Chain. It tries the preferred
// chain first, because test networks share a prefix.
func utxoNetworkOf(s string, preferred address.Chain) (address.Chain, string) {
	for _, c := range append([]address.Chain{preferred}, address.Chains()...) {
		if c.UTXO == nil {
			continue
		}
		for _, network := range c.UTXO.Networks() {
			if isOn(network, s) {
				return c, network
			}
		}
	}
	return address.Chain{}, ""
}

func isOn(network, s string) bool {
	_, err := address.ScriptOf(network, s)
	return err == nil
}

// resembledChain returns the UTXO chain on which s is valid or whose prefix it has, or else the zero Chain.
func resembledChain(s string) address.Chain {
	if begins(s, mwebPrefixes) {
		return address.ChainOf(address.ChainLTC)
	}
	c, _ := utxoNetworkOf(s, address.Chain{})
	return address.ChainOf(cmp.Or(c.Name, segwitChain(s)))
}

// segwitChain returns the name of the chain whose SegWit addresses begin like s, in either case, or "".
func segwitChain(s string) string {
	for _, c := range address.Chains() {
		if begins(s, segwitPrefixes[c.Name]) {
			return c.Name
		}
	}
	return ""
}

func segwit(s string) bool { return segwitChain(s) != "" }

func begins(s string, prefixes []string) bool {
	s = strings.ToLower(s)
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

// UTXONetworkTitle names a network of a UTXO chain, as in "Bitcoin signet" or "Litecoin mainnet".
func UTXONetworkTitle(c address.Chain, network string) string {
	return c.UTXO.Title + " " + cmp.Or(strings.TrimPrefix(strings.TrimPrefix(network, c.UTXO.LinkScheme), "-"), address.Mainnet)
}

// utxoChainOf returns the UTXO chain with a CAIP-2 ID, or the zero Chain.
func utxoChainOf(caip2 string) address.Chain {
	c, _, _ := address.UTXONetwork(caip2)
	return c
}

// titled joins CAIP-2 IDs for an error. It adds the title of each UTXO chain, which their namespace does not tell.
func titled(chains ...string) string {
	var names []string
	for _, id := range chains {
		if c := utxoChainOf(id); c.UTXO != nil {
			id += " (" + c.UTXO.Title + ")"
		}
		names = append(names, id)
	}
	return orOf(names)
}

// linkedChain returns the UTXO chain whose payment links have a scheme, or the zero Chain.
func linkedChain(scheme string) address.Chain {
	for _, c := range address.Chains() {
		if c.UTXO != nil && c.UTXO.LinkScheme == scheme {
			return c
		}
	}
	return address.Chain{}
}
