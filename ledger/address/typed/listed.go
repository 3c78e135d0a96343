package typed

import (
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
)

// Listed is a chain of a cluster. Name is empty if the chain's wallets can only sign.
type Listed struct{ Name, CAIP2 string }

// WalletChains returns the chains with these IDs, whose wallets can only sign.
func WalletChains(ids []string) (chains []Listed) {
	for _, id := range ids {
		chains = append(chains, Listed{CAIP2: id})
	}
	return chains
}

// ReadListed is ReadPayee for a cluster's chains. An address on an EVM network can also be written as NAME:ADDRESS.
// An address without a chain keeps the meaning that it had before any further EVM network was listed, so it is on
// such a network only if it fits none of the other chains.
func ReadListed(text string, chains ...Listed) (Payee, error) {
	name, rest, _ := strings.Cut(word(text), ":")
	var fixed, all []string
	for _, c := range chains {
		if address.IsEVM(c.Name) && strings.EqualFold(name, c.Name) && strings.HasPrefix(rest, "0x") {
			text = c.CAIP2 + ":" + rest
		}
		if all = append(all, c.CAIP2); !address.IsFurtherNetwork(c.Name) {
			fixed = append(fixed, c.CAIP2)
		}
	}
	if p, err := ReadPayee(text, fixed...); err == nil && len(fixed) > 0 {
		return p, nil
	}
	return ReadPayee(text, all...)
}
