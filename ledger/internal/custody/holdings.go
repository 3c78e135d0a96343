package custody

import (
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Holding is the part of a pool's funds that is still at a retired vault of an account chain. The
// operators' float is not included; it is in Sender.Float.
type Holding struct {
	Asset  string    `cbor:"1,keyasint"`
	Amount fixed.Int `cbor:"2,keyasint"`
	// Recount is set after a foreign spend, until a solvency check has read the vault's balance.
	Recount bool `cbor:"3,keyasint,omitempty"`
}

// Holding returns what a retired vault holds of an asset.
func (f Sender) Holding(asset string) Holding {
	if f.Holdings != nil {
		for _, h := range *f.Holdings {
			if h.Asset == asset {
				return h
			}
		}
	}
	return Holding{Asset: asset}
}

// WithHolding returns the sender with its holding of one asset replaced.
func (f Sender) WithHolding(h Holding) Sender {
	var all []Holding
	if f.Holdings != nil {
		all = slices.DeleteFunc(slices.Clone(*f.Holdings), func(old Holding) bool { return old.Asset == h.Asset })
	}
	if !h.Amount.IsZero() || h.Recount {
		all = append(all, h)
	}
	slices.SortFunc(all, func(a, b Holding) int { return strings.Compare(a.Asset, b.Asset) })
	if f.Holdings = nil; len(all) > 0 {
		f.Holdings = &all
	}
	return f
}

// AllRetiredVaults returns a chain's vaults under retired keys, by role and then oldest first.
func (s *State) AllRetiredVaults(chain string) (all []Watch) {
	if s.KeyGeneration() < 2 {
		return nil
	}
	for _, role := range address.FamilyOf(chain).Vaults {
		all = append(all, s.RetiredVaults(chain, role)...)
	}
	return all
}
