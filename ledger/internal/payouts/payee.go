package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Uncontrolled says why no user can spend coins that are paid to an address, as the end of the
// sentence "The address is …". It is empty if nothing of the kind is known.
//
// From rules version 3 on, the ledger refuses such a payee. Under older rules the answer is
// the same, and nodes use it to keep the request out of the log.
func (s *State) Uncontrolled(to address.CAIP10) string {
	if lost := to.Control().Lost; lost != "" {
		return lost
	}
	for _, c := range s.Chains {
		if c.CAIP2 != to.Chain() {
			continue
		}
		chain := address.ChainOf(c.Name)
		for _, a := range s.Assets {
			if a.Chain == c.Name && chain.SameOwner(to.Address, a.Token) {
				return "the contract of " + a.Symbol
			}
		}
		w, own := s.Custody.WatchedAt(c.Name, to.Address)
		if own && w.Account != "" {
			return "a deposit address of this cluster"
		}
		if hot, _ := s.Custody.Vault(c.Name, address.RoleHot); own || chain.SameOwner(to.Address, hot.PaidAt()) {
			return "one of the cluster's own addresses"
		}
	}
	return ""
}

// TooSmallToClaim reports whether a claim of the account's suspense in an asset would leave
// too little to send after the current fee. An unknown fee counts as zero.
func (s *State) TooSmallToClaim(id core.AccountID, asset string) bool {
	held := s.Suspense.At(id + "/" + asset).Amount
	a, _ := s.Asset(asset)
	var fee fixed.Int
	if vaults := address.ChainOf(a.Chain).Vaults; len(vaults) > 0 {
		vault, _ := s.Custody.Vault(a.Chain, vaults[0]) // stands in for the payee, who is not known yet
		if quoted, _, code := s.Quote(asset, vault.Address, held); code == core.OK {
			fee = quoted
		}
	}
	return !held.IsZero() && !s.paysEnough(asset, held, fee)
}
