package core

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
)

// IsUTXO reports whether a chain's funds are unspent transaction outputs.
func IsUTXO(chain string) bool { return address.IsUTXO(chain) }

// DustOf returns the smallest output that the ledger plans on a UTXO chain, in base units.
func DustOf(chain string) uint64 { return address.ChainOf(chain).Least }

// HasPoolVault reports whether a UTXO chain has the second vault, which makes boosted payouts.
func HasPoolVault(chain string) bool {
	return slices.Contains(address.ChainOf(chain).Vaults, address.RolePool)
}

// BtcAsset is the ID of Bitcoin's native asset, in which bonds, escrows and guardians' payments are held.
const BtcAsset = Bitcoin

// CoinAsset returns the ID of a UTXO chain's native asset, which is the name of the chain.
func CoinAsset(chain string) string { return chain }

// CoinChain returns the UTXO chain whose native asset has an ID, or "".
func (l Listing) CoinChain(asset string) string {
	if !IsUTXO(asset) {
		return ""
	}
	if _, listed := l.Chain(asset); !listed && hasStrictRules(asset) { // A token may have its name.
		return ""
	}
	return asset
}

// ChainOfCoin returns the chain of an outpoint that nothing has validated. Only a listed chain's prefix has a meaning.
func (l Listing) ChainOfCoin(outpoint string) string {
	return cmp.Or(l.CoinChain(address.ChainOfOutpoint(outpoint)), Bitcoin)
}

// EarlyCreditChain returns the listed chain whose deposits are credited before they are final, or "". Only
// one chain has that property.
func (l Listing) EarlyCreditChain() string {
	for _, c := range l.Chains {
		if utxo := address.UTXOOf(c.Name); utxo != nil && !utxo.CreditsAtFinal {
			return c.Name
		}
	}
	return ""
}

// BlocksOn converts a number of Bitcoin's blocks to as many of a UTXO chain as take the same time.
func BlocksOn(chain string, bitcoinBlocks uint64) uint64 {
	return bitcoinBlocks * address.UTXOOf(Bitcoin).BlockSeconds / address.UTXOOf(chain).BlockSeconds
}

// UTXOChains returns the names of the listed UTXO chains, in their order.
func (l Listing) UTXOChains() (names []string) {
	for _, c := range l.Chains {
		if IsUTXO(c.Name) {
			names = append(names, c.Name)
		}
	}
	return names
}

// MinCoinOn returns the smallest deposit that counts on a UTXO chain, in base units.
func (p Params) MinCoinOn(chain string) uint64 {
	if hasStrictRules(chain) {
		return max(p.MinCoin, DustOf(chain))
	}
	return p.MinCoin
}

// hasStrictRules is true for the UTXO chains that came with protocol version 5 or later. Bitcoin keeps the
// checks with which clusters have listed it.
func hasStrictRules(chain string) bool { return IsUTXO(chain) && address.ChainOf(chain).Rules > 0 }

// validateUTXO checks the parameters that are particular to a UTXO chain. It accepts every other chain.
func (c ChainParam) validateUTXO() error {
	utxo := address.UTXOOf(c.Name)
	if utxo != nil && !utxo.CreditsAtFinal && (c.Final == 0 || c.BlockSubsidy == 0) {
		return errors.New("Final (the finality depth) and BlockSubsidy must be set") //nolint:staticcheck // Final is a parameter's name.
	}
	if !hasStrictRules(c.Name) {
		return nil
	}
	least := utxo.LeastFinal(c.CAIP2)
	switch on, _, _ := address.UTXONetwork(c.CAIP2); {
	case on.Name != c.Name:
		return fmt.Errorf("%.60q is not the CAIP-2 id of a %s network", c.CAIP2, utxo.Title)
	case c.Final < least || c.Final > ReversalWindow:
		return fmt.Errorf("the finality depth (Final) is %d blocks, but must be between %d and %d", c.Final, least, ReversalWindow)
	case !c.Taproot: // Clients can then rely on both kinds of addresses, and no vote has to add one.
		return fmt.Errorf("%s always has Taproot addresses, so Taproot must be true", utxo.Title)
	case !c.Float.IsZero() && !HasPoolVault(c.Name):
		return fmt.Errorf("%s has no vault for boosted payouts, so Float must be 0", utxo.Title)
	}
	return nil
}

// checkCoinAssets verifies that a UTXO chain has no asset but its native one, and that no other asset has that ID.
func (l Listing) checkCoinAssets() error {
	for _, a := range l.Assets {
		switch chain := l.CoinChain(a.ID); {
		case hasStrictRules(a.Chain) && (a.ID != CoinAsset(a.Chain) || a.Token != "" || a.Decimals != 8):
			return fmt.Errorf("asset %s: the only asset of chain %s is its coin, with the ID %s, 8 decimals and no token", a.ID, a.Chain, CoinAsset(a.Chain))
		case hasStrictRules(chain) && a.Chain != chain:
			return fmt.Errorf("asset %s is on chain %s, but the coin of chain %s needs that ID", a.ID, a.Chain, chain)
		}
	}
	return nil
}

// MayAddChain returns an error if a listed asset is in the way of a further chain.
func (l Listing) MayAddChain(c ChainParam) error {
	return l.With([]ChainParam{c}, nil).checkCoinAssets()
}
