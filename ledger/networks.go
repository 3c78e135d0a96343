package ledger

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// The features of further EVM networks.
const (
	EVMNetworks  = core.EVMNetworks
	TokenReturns = core.TokenReturns
)

// IsUTXO reports whether a chain's funds are unspent transaction outputs, as on Bitcoin and Litecoin.
func IsUTXO(chain string) bool { return address.IsUTXO(chain) }

// WantedBlocksOn returns the maximum age, in blocks, of a coin that a vote admits on a UTXO chain.
func WantedBlocksOn(chain string) uint64 { return core.BlocksOn(chain, WantedBlocks) }

// IsEVM reports whether a listed chain is Ethereum or a further EVM network.
func IsEVM(chain string) bool { return core.IsEVM(chain) }

// NonceAnchor is EthereumAnchor for any EVM network.
func NonceAnchor(chain, sender string, nonce uint64) string {
	return address.OnNetwork(chain, EthereumAnchor(sender, nonce))
}

// NativeIDOn is NativeID for any EVM network.
func NativeIDOn(chain, addr string, height uint64) string {
	return address.OnNetwork(chain, NativeID(addr, height))
}

// SenderOn returns the record of one of the cluster's addresses on a chain. Senders.Get finds the records of
// all vaults, but those of deposit addresses only on the chains that are not further EVM networks.
func (s *State) SenderOn(chain, addr string) Sender { return custodyOf(s).SenderOn(chain, addr) }

// NativeReceivedOn is NativeReceived for any EVM network.
func (s *State) NativeReceivedOn(chain, addr string, height uint64, balance fixed.Int) (fixed.Int, NativeWord) {
	return payoutsOf(s).NativeReceived(chain, addr, height, balance)
}

// Stalled reports whether the finalized height of a further EVM network has stood still for so long that
// nothing is planned there.
func (s *State) Stalled(chain string) bool { return payoutsOf(s).Stalled(chain) }
