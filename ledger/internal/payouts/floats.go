package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// arrived checks that members have attested an unattributed balance of at least amount at a vault.
// A vote on an account chain can thus book only funds that exist. Otherwise the shortage would halt
// the chain, or one vault would spend funds that are at another.
//
// The vote is rejected instead of deferred, because finality takes a quarter of an hour and a
// deferred booking could claim whatever a stranger sends in that time.
func (s *State) arrived(asset, vault string, amount fixed.Int) core.Code {
	row := s.Solvency.At(asset)
	there := row.AtHot()
	if s.isGas(vault) {
		there = row.AtGas
	}
	if there.Less(amount) {
		return core.NotArrived
	}
	return core.OK
}

// FloatAsset returns the coin of the float at a vault's address, if a vote can add to that float.
func (s *State) FloatAsset(vault string) (core.AssetParam, bool) {
	for _, c := range s.Chains {
		w := s.Watched.At(c.Name + "/" + vault)
		if native, _ := s.Native(c.Name); w.Purpose == core.PurposeVault && !s.Custody.Retired(w.Key) && (core.IsEVM(c.Name) || s.Refillable(native)) {
			return native, s.Senders.At(vault).Booked
		}
	}
	return core.AssetParam{}, false
}

// Refillable reports whether an asset is the native coin of a numbered chain whose float a vote
// can add to.
func (s *State) Refillable(a core.AssetParam) bool {
	hot, _ := s.Custody.Vault(a.Chain, address.RoleHot)
	return s.Version >= 3 && a.Numbered() && a.Token == "" && s.Senders.At(hot.Address).Booked
}

func (s *State) isGas(vault string) bool {
	w, _ := s.Custody.VaultAt(vault)
	return w.Path.Role == address.RoleGas && !s.Custody.Retired(w.Key)
}

// takeUnattributed deducts a booked amount from a vault's unattributed balance.
func (s *State) takeUnattributed(asset, vault string, amount fixed.Int) {
	row := s.Solvency.At(asset)
	if s.isGas(vault) {
		row.AtGas = storage.Must(fixed.Sub(row.AtGas, amount))
	}
	row.Unattributed = storage.Must(fixed.Sub(row.Unattributed, amount))
	s.Solvency.Put(asset, row)
}
