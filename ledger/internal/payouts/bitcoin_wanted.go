package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// WantedCoin is a coin that a vote lets in. It is counted when a quorum sees it
// final at a vault's address.
type WantedCoin struct {
	Sats   uint64 `cbor:"1,keyasint"`
	Float  bool   `cbor:"2,keyasint"` // capital of the pool vault; else it is the treasury's
	Millis uint64 `cbor:"3,keyasint"` // ledger time of the vote's effect
}

const (
	// A coin that a vote lets in is at most so many blocks old, and our own outputs
	// at vaults are remembered for twice as long, so that none of them is let in again.
	WantedBlocks = 1_008
	vaultBlocks  = 2_016

	wantedMillis = 604_800_000 // until a coin that never came is forgotten
	maxWanted    = 64
)

// mayWant: a coin that could be ours already, or was, is never let in.
func (s *State) mayWant(k core.ProposalKind, a core.OutflowAct) core.Code {
	n, ok := a.Amount.Uint64()
	if _, has := s.Pools.Get(custody.BtcAsset); !ok || !has || n < s.Params.MinCoin || k == core.ProposeBTCFloat && !s.Two.Booked {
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

// KnownCoin: the ledger has, had, or may yet get a coin by its own transactions
// or by a deposit.
func (s *State) KnownCoin(coin string) bool {
	if s.Coins.Has(coin) || s.VaultCoins.Has(coin) || s.Inflows.Has(coin) {
		return true
	}
	_, open := s.OpenOutputs()[coin]
	return open
}

// Wants reports whether a coin is let in that the ledger has not counted: by vote, or
// after a Quench.
func (s *State) Wants(outpoint string) bool {
	return s.Wanted.Has(outpoint) || s.Host.ComesBack(outpoint)
}

// WantedCoin counts a coin at a vault's address that a vote let in: as capital of
// the pool vault, or as the treasury's. NOT_ALLOWED: it is another amount, at
// another vault, or too old to be told from our own.
func (x *Execution) WantedCoin(m core.MemberID, w custody.Watch, f custody.InflowFact) core.Code {
	s := x.State
	n, small := f.Amount.Uint64()
	want, voted := s.Wanted.Get(f.ID)
	if !voted && small {
		want.Sats = n
	}
	pool := w.Path.Role == address.RolePool
	if n != want.Sats || want.Float && !pool || f.Height+WantedBlocks < s.Tips.At(core.Bitcoin).Height || s.KnownCoin(f.ID) {
		return core.NotAllowed
	}
	if !x.committee().CountFact(m, core.KindInflow, f, s.Committee.Epoch().Q()) {
		return core.OK
	}
	defer x.Moves(core.Bitcoin, f.Height)()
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
		x.bookWindfall(custody.BtcAsset, f.Amount)
		s.Lending.RefreshRates()
	}
	x.Emit(core.Event{Name: name, Asset: custody.BtcAsset, Amount: f.Amount.String(), Note: f.ID})
	return core.OK
}

// ForgetWanted drops coins that never came, and our own outputs that are too old
// to be taken for others'.
func (x *Execution) ForgetWanted() {
	s := x.State
	for _, p := range s.Wanted.Keys() {
		if s.Wanted.At(p).Millis+wantedMillis <= s.Millis {
			s.Wanted.Delete(p)
		}
	}
	for _, p := range s.VaultCoins.Keys() {
		if s.VaultCoins.At(p)+vaultBlocks < s.Tips.At(core.Bitcoin).Height {
			s.VaultCoins.Delete(p)
		}
	}
}

// CheckVotes: what votes want is not there yet.
func (s *State) CheckVotes() bool {
	for p, w := range s.Wanted.All() {
		if s.Coins.Has(p) || w.Sats == 0 || w.Float && !s.Two.Booked {
			return false
		}
	}
	return s.Wanted.Len() <= maxWanted
}
