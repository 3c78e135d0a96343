package address

import "strings"

// Network is a public network and its common name.
type Network struct {
	Name, CAIP2 string
	Test        bool // it is a test network, whose coins have no value
}

// Networks returns the public networks that a cluster can use for Bitcoin, Ethereum, Solana, the Internet
// Computer and Litecoin. Rollups returns the further EVM networks that are known by name.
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
		{Litecoin, NamespaceBitcoin + ":" + litecoinNetworks[0].reference, false},
		{LitecoinTestnet, NamespaceBitcoin + ":" + litecoinNetworks[1].reference, true},
	}
}

// Rollup is a further EVM network that is known by name.
type Rollup struct {
	Network
	Title string // its name for people
	Chain string // the name under which a cluster lists it, which a test network shares with its main network
	Kind  string
	USDC  string // the contract of Circle's native USDC
}

// Rollups returns the further EVM networks that are known by name. The contracts are those that Circle
// publishes at https://developers.circle.com/stablecoins/usdc-contract-addresses.
func Rollups() []Rollup {
	const evm = NamespaceEthereum + ":"
	return []Rollup{
		{Network{"base", evm + "8453", false}, "Base", "base", KindOP, "0x833589fCD6eDb6E08f4c7C32D4f71b54bdA02913"},
		{Network{"base-sepolia", evm + "84532", true}, "Base Sepolia", "base", KindOP, "0x036CbD53842c5426634e7929541eC2318f3dCF7e"},
		{Network{"arbitrum", evm + "42161", false}, "Arbitrum One", "arbitrum", KindNitro, "0xaf88d065e77c8cC2239327C5EDb3A432268e5831"},
		{Network{"arbitrum-sepolia", evm + "421614", true}, "Arbitrum Sepolia", "arbitrum", KindNitro, "0x75faf114eafb1BDbe2F0316DF893fd58CE46AA4d"},
		{Network{"optimism", evm + "10", false}, "OP Mainnet", "optimism", KindOP, "0x0b2C639c533813f4Aa9D7837CAf62653d097Ff85"},
		{Network{"optimism-sepolia", evm + "11155420", true}, "OP Sepolia", "optimism", KindOP, "0x5fd84259d66Cd46123540766Be93DFE6D43130D7"},
	}
}

// RollupNamed finds a known rollup by its name, its title or its CAIP-2 ID. Case does not matter, and a space,
// a hyphen and an underscore are the same.
func RollupNamed(text string) (Rollup, bool) {
	fold := strings.NewReplacer(" ", "-", "_", "-").Replace
	text = fold(text)
	for _, r := range Rollups() {
		if strings.EqualFold(text, r.Name) || strings.EqualFold(text, fold(r.Title)) || text == r.CAIP2 {
			return r, true
		}
	}
	return Rollup{}, false
}

// NetworkName returns the common name of a chain, or its CAIP-2 ID if it has none.
func NetworkName(caip2 string) string {
	for _, n := range Networks() {
		if n.CAIP2 == caip2 {
			return n.Name
		}
	}
	if r, ok := RollupNamed(caip2); ok {
		return r.Name
	}
	if _, name, err := UTXONetwork(caip2); err == nil {
		return name
	}
	return caip2
}

// NetworkTitle returns the name of a listed chain for people, such as "Bitcoin" or "Arbitrum One". A further
// EVM network that is not known by its ID has its listed name, with a capital.
func NetworkTitle(listed, caip2 string) string {
	if r, ok := RollupNamed(caip2); ok {
		return r.Title
	}
	if utxo := UTXOOf(listed); utxo != nil {
		return utxo.Title
	}
	switch listed {
	case "":
		return ""
	case ChainETH:
		return "Ethereum"
	case ChainSOL:
		return "Solana"
	case ChainICP:
		return "Internet Computer"
	}
	return strings.ToUpper(listed[:1]) + listed[1:]
}
