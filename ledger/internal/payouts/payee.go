package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// Uncontrolled returns the reason why no user can spend coins that are paid to an address, as the end of
// the sentence "The address is …". It is empty if nothing of the kind is known.
//
// From protocol version 3 on, the ledger refuses such a payee. Under older rules the answer is the same,
// and nodes use it to keep the request out of the log.
func (s *State) Uncontrolled(to address.CAIP10) string {
	if lost := to.Control().Lost; lost != "" {
		return lost
	}
	for _, c := range s.Chains {
		if c.CAIP2 != to.Chain() {
			continue
		}
		chain := address.FamilyOf(c.Name)
		for _, a := range s.Assets {
			if a.Chain == c.Name && chain.SameOwner(to.Address, a.Token) {
				return "the contract of " + a.Symbol
			}
		}
		w, own := s.Custody.WatchedAt(c.Name, to.Address)
		for _, other := range s.Chains { // Older accounts get their addresses on a new network one after another.
			if !own && c.Kind != "" && core.IsEVM(other.Name) {
				w, own = s.Custody.WatchedAt(other.Name, to.Address)
			}
		}
		if own && w.Account != "" {
			return "a deposit address of this cluster"
		}
		ownerOf := func(vault custody.Watch) bool { return chain.SameOwner(to.Address, vault.PaidAt()) }
		if hot, _ := s.Custody.Vault(c.Name, address.RoleHot); own || ownerOf(hot) || slices.ContainsFunc(s.Custody.AllRetiredVaults(c.Name), ownerOf) {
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
	if vaults := address.FamilyOf(a.Chain).Vaults; len(vaults) > 0 {
		vault, _ := s.Custody.Vault(a.Chain, vaults[0]) // The vault substitutes for the payee, who is not known yet.
		if quoted, _, code := s.Quote(asset, vault.Address, held); code == core.OK {
			fee = quoted
		}
	}
	return !held.IsZero() && !s.paysEnough(asset, held, fee)
}

// avoid rejects the destination of a payout for its account for one day.
func (x *Execution) avoid(o core.Outflow) {
	s := x.State
	acc := s.Accounts.At(o.Account)
	recent := slices.DeleteFunc(slices.Clone(acc.Refused), func(r accounts.Refused) bool { return s.Millis-r.Millis >= RefusedDestinationMillis })
	acc.Refused = append(recent, accounts.Refused{To: o.To, Millis: s.Millis})
	if s.Version >= 3 {
		acc.Refused = NewestRefused(acc.Refused)
	}
	s.Accounts.Put(acc.ID, acc)
}

// MaxRefused is how many refused destinations an account remembers from protocol version 3
// on: one for each payout that it can have open.
const MaxRefused = MaxAccountOpen

func NewestRefused(list []accounts.Refused) []accounts.Refused {
	return list[max(len(list)-MaxRefused, 0):]
}

// RefusedDestination reports whether an account may not pay an address: one of the cluster's own, a
// token's contract, or one that recently reverted a payout of the account. From protocol version 3
// on, it also refuses any address that no user controls.
func (s *State) RefusedDestination(id core.AccountID, to address.CAIP10) bool {
	if s.Version >= 3 && s.Uncontrolled(to) != "" {
		return true
	}
	for _, c := range s.Chains {
		if c.CAIP2 != to.Chain() {
			continue
		}
		_, token := s.TokenAsset(c.Name, to.Address)
		if _, own := s.Custody.WatchedAt(c.Name, to.Address); token || own {
			return true
		}
	}
	if s.Senders.Has(to.Address) {
		return true
	}
	return slices.ContainsFunc(s.Accounts.At(id).Refused, func(f accounts.Refused) bool {
		return f.To == to.Address && s.Millis-f.Millis < RefusedDestinationMillis
	})
}

// RefusedDestinationMillis is for how long an address that reverted a payout is
// refused for the account.
const RefusedDestinationMillis = 86_400_000
