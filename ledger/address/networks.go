package address

import "strings"

// Network is a public network, by the name that people type.
type Network struct {
	Name, CAIP2 string
	Test        bool // its coins are worth nothing
}

// Networks are those that a cluster in earnest may be of.
func Networks() []Network {
	return []Network{
		{"bitcoin", NamespaceBitcoin + ":000000000019d6689c085ae165831e93", false},
		{Testnet4, NamespaceBitcoin + ":00000000da84f2bafbbc53dee25a72ae", true},
		{Signet, NamespaceBitcoin + ":00000008819873e925422c1ff0f99f7c", true},
		{"ethereum", NamespaceEthereum + ":1", false},
		{"sepolia", NamespaceEthereum + ":11155111", true},
		{"hoodi", NamespaceEthereum + ":560048", true},
		{"solana", NamespaceSolana + ":5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp", false},
		{"solana-devnet", NamespaceSolana + ":EtWTRABZaYq6iMfeYKouRu166VU2xqa1", true},
		{"icp", NamespaceICP + ":mainnet", false},
	}
}

// NetworkName is what people call a chain; where it has no name, its CAIP-2 id.
func NetworkName(caip2 string) string {
	for _, n := range Networks() {
		if n.CAIP2 == caip2 {
			return n.Name
		}
	}
	if reference, ok := strings.CutPrefix(caip2, NamespaceBitcoin+":"); ok {
		if name, err := BitcoinNetwork(reference); err == nil {
			return name
		}
	}
	return caip2
}
