package address

import "strings"

// Network is a public network and its common name.
type Network struct {
	Name, CAIP2 string
	Test        bool // it is a test network, whose coins have no value
}

// Networks returns the public networks that a cluster can use.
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

// NetworkName returns the common name of a chain, or its CAIP-2 ID if it has none.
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
