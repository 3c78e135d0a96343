package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// WantedCoin is a coin that a vote has admitted. It is booked when a quorum attests that it is final at a vault.
type WantedCoin struct {
	Sats   uint64 `cbor:"1,keyasint"`
	Float  bool   `cbor:"2,keyasint"` // it becomes capital of the pool vault; otherwise it goes to the treasury
	Millis uint64 `cbor:"3,keyasint"` // ledger time when the vote took effect
}

const (
	// WantedBlocks is the maximum age of a coin that a vote admits. The cluster's own outputs at
	// vaults are remembered for twice as long, so that none of them can be admitted again. Both
	// count Bitcoin's blocks, and other chains have as many as take the same time.
	WantedBlocks = 1_008
	vaultBlocks  = 2_016

	wantedMillis = 604_800_000 // until an admitted coin that has not arrived is forgotten
	maxWanted    = 64
)

// mayWant checks a vote to admit a coin. A coin that the cluster has, had or may yet create is rejected.
func (s *State) mayWant(k core.ProposalKind, a core.OutflowAct) core.Code {
	n, ok := a.Amount.Uint64()
	chain := s.ChainOfCoin(a.Coin)
	if !ok || !s.Pools.Has(core.CoinAsset(chain)) || n < s.Params.MinCoinOn(chain) || k == core.ProposeBTCFloat && !(s.Two.Booked && core.HasPoolVault(chain)) {
		return core.BadParam
	}
	switch {
	case s.Wanted.Len() >= maxWanted:
		return core.Limit
	case s.Wanted.Has(a.Coin) || s.KnownCoin(a.Coin):
		return core.DuplicateInflow
	}
	return core.OK
}

// KnownCoin reports whether the ledger has, had or may yet receive a coin as its own output or as a deposit.
func (s *State) KnownCoin(coin string) bool {
	if s.Coins.Has(coin) || s.VaultCoins.Has(coin) || s.Inflows.Has(coin) || s.Custody.Archived(coin) {
		return true
	}
	_, open := s.OpenOutputs()[coin]
	return open
}

// Wants reports whether a vote or a disaster recovery has admitted a coin that is not booked yet.
func (s *State) Wants(outpoint string) bool {
	return s.Wanted.Has(outpoint) || s.Host.ComesBack(outpoint)
}

// WantedCoin counts an attestation of an admitted coin at a vault. At the quorum, it books the coin as
// capital of the pool vault or gives it to the treasury. It returns NOT_ALLOWED if the amount or vault
// is wrong, or if the coin is already known or too old to distinguish from the cluster's own outputs.
func (x *Execution) WantedCoin(m core.MemberID, w custody.Watch, f custody.InflowFact) core.Code {
	s := x.State
	n, small := f.Amount.Uint64()
	want, voted := s.Wanted.Get(f.ID)
	if !voted && small {
		want.Sats = n
	}
	pool := w.Path.Role == address.RolePool
	if n != want.Sats || want.Float && !pool || f.Height+core.BlocksOn(f.Chain, WantedBlocks) < s.Tips.At(f.Chain).Height || s.KnownCoin(f.ID) {
		return core.NotAllowed
	}
	if !x.committee().CountFact(m, core.KindInflow, f, s.Committee.Epoch().Q()) {
		return core.OK
	}
	defer x.Moves(f.Chain, f.Height)()
	s.Wanted.Delete(f.ID)
	s.VaultCoins.Put(f.ID, f.Height)
	s.Custody.CoinIn(f, n)
	name := "float"
	if want.Float {
		s.Two.Float += n
	} else {
		name = "coin-booked"
		if pool {
			s.Two.Gained += n
		}
		s.Lending.Sync()
		x.bookWindfall(core.CoinAsset(f.Chain), f.Amount)
		s.Lending.RefreshRates()
	}
	x.Emit(core.Event{Name: name, Asset: core.CoinAsset(f.Chain), Amount: f.Amount.String(), Note: f.ID})
	return core.OK
}

// ForgetWanted drops admitted coins that never arrived, and records of own outputs that are too old to be admitted.
func (x *Execution) ForgetWanted() {
	s := x.State
	for _, p := range s.Wanted.Keys() {
		if s.Wanted.At(p).Millis+wantedMillis <= s.Millis {
			s.Wanted.Delete(p)
		}
	}
	for _, p := range s.VaultCoins.Keys() {
		if chain := s.ChainOfCoin(p); s.VaultCoins.At(p)+core.BlocksOn(chain, vaultBlocks) < s.Tips.At(chain).Height {
			s.VaultCoins.Delete(p)
		}
	}
}

// CheckVotes reports whether the admitted coins are valid, within their limit, and not booked yet.
func (s *State) CheckVotes() bool {
	for p, w := range s.Wanted.All() {
		if s.Coins.Has(p) || w.Sats == 0 || w.Float && !s.Two.Booked {
			return false
		}
	}
	return s.Wanted.Len() <= maxWanted
}
