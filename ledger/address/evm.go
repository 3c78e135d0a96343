package address

import (
	"fmt"
	"slices"
	"strings"
)

// A cluster can list further EVM networks beside Ethereum, under names of its choice. Every other chain has a
// fixed name, so the name of a listed chain alone tells its family. Code that has no listing at hand, such as
// the derivation of an address, can therefore treat all networks alike. A family that is added later must take
// a name that CheckNetworkName rejects.

// The kinds of further EVM networks. They differ in their transaction types and in how data is paid for.
const (
	KindEVM   = "evm"   // like Ethereum
	KindOP    = "op"    // an OP Stack rollup, which charges for data beside the gas
	KindNitro = "nitro" // an Arbitrum rollup, which charges for data as further gas
)

// maxNetworkName keeps the IDs that begin with a network's name short.
const maxNetworkName = 24

// reservedNames would be taken for another chain, or for the beginning of a payment link or a CAIP-10 ID. The ledger
// applies this list, so a change needs a new protocol version.
var reservedNames = []string{
	"bitcoin", "ethereum", "solana", "internet-computer", "ltc", "litecoin", "doge", "dogecoin",
	"mainnet", "signet", "testnet4", "sepolia", "hoodi", "solana-devnet", "bip122", "eip155",
}

// CheckNetworkName returns an error unless a further EVM network can have this name.
func CheckNetworkName(name string) error {
	switch {
	case ChainOf(name).Name != "" || slices.Contains(reservedNames, name):
		return fmt.Errorf("the name %q is reserved for another chain", name)
	case len(name) < 2 || len(name) > maxNetworkName || name[0] < 'a' || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-") != "":
		return fmt.Errorf("the name %.40q must have 2 to %d characters from a-z, 0-9 and -, and begin with a letter", name, maxNetworkName)
	}
	return nil
}

// IsFurtherNetwork reports whether a listed chain is an EVM network other than Ethereum.
func IsFurtherNetwork(listed string) bool {
	return listed != "" && listed != ChainBTC && listed != ChainETH && listed != ChainSOL && listed != ChainICP && listed != ChainLTC
}

// IsEVM reports whether a listed chain is Ethereum or a further EVM network.
func IsEVM(listed string) bool { return listed == ChainETH || IsFurtherNetwork(listed) }

// FamilyOf returns the properties of a listed chain. A further EVM network has those of Ethereum, including
// the Name from which accounts' addresses are derived, so those addresses are the same on all EVM networks.
func FamilyOf(listed string) Chain {
	if IsFurtherNetwork(listed) {
		return ethereum
	}
	return ChainOf(listed)
}

// NamesNetwork reports whether an asset's ID ends with the name of a chain, as usdc.base does with base.
func NamesNetwork(assetID, listed string) bool { return strings.HasSuffix(assetID, "."+listed) }

// OnNetwork makes an ID unique among chains that can share addresses or transaction hashes. On a further EVM
// network, and on a UTXO chain other than Bitcoin, it returns "name:id". On every other chain it returns the ID itself.
func OnNetwork(listed, id string) string {
	if IsFurtherNetwork(listed) || listed != ChainBTC && IsUTXO(listed) {
		return listed + ":" + id
	}
	return id
}

// CutNetwork reverses OnNetwork for an ID that begins with 0x, as those on EVM networks do. It returns any
// other ID unchanged, with the name of Ethereum.
func CutNetwork(id string) (chain, rest string) {
	if name, rest, _ := strings.Cut(id, ":"); strings.HasPrefix(rest, "0x") && CheckNetworkName(name) == nil {
		return name, rest
	}
	return ChainETH, id
}
