package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// finalBitcoin burns the inputs of the transaction that confirmed, credits its
// change and frees what only the other transactions of the batch would have
// spent: they are dead, since they all consume the anchor.
func (x *Execution) finalBitcoin(b batches.Batch, a batches.Attempt, f FinalFact) {
	s := x.State
	for _, other := range b.Attempts {
		if other.Bitcoin == nil {
			continue
		}
		for _, in := range other.Bitcoin.Inputs {
			if c, ok := s.Coins.Get(in.Outpoint); ok && c.State == custody.CoinFrozen && c.Batch == b.ID {
				c.State, c.Batch, c.Frozen = custody.CoinAvailable, 0, 0
				s.Coins.Put(in.Outpoint, c)
			}
		}
	}
	for _, in := range a.Bitcoin.Inputs {
		if k, ok := s.Coins.Get(in.Outpoint); ok {
			s.Custody.CoinGone(k, f.Height)
			continue
		}
		// A deposit that was undone and is back, beside the old transaction that spends
		// it: it counts again later, and its coin never will.
		s.Coins.Put(in.Outpoint, custody.Coin{Outpoint: in.Outpoint, Sats: in.Sats, State: custody.CoinSpent})
	}
	for i, out := range a.Bitcoin.Outputs {
		if out.Outflow != 0 && s.Outflows.At(out.Outflow).Account != "" {
			continue
		}
		k := custody.Coin{Outpoint: custody.Outpoint(f.TxID, i), Sats: out.Sats, Address: out.Address, Height: f.Height, State: custody.CoinAvailable}
		if out.Heir != 0 {
			k.State, k.Heir = custody.CoinHeir, out.Heir
			o := s.Outflows.At(out.Heir)
			o.Heir = k.Outpoint
			s.Outflows.Put(o.ID, o)
		}
		s.Coins.Put(k.Outpoint, k)
		s.VaultCoins.Put(k.Outpoint, k.Height)
	}
}

func (s *State) holdsAnchor(b batches.Batch) bool {
	return b.Chain != core.Bitcoin || s.Coins.At(b.Anchor).Batch == b.ID
}

func (s *State) HoldsAll(b batches.Batch, a batches.Attempt) bool {
	return !slices.ContainsFunc(a.Bitcoin.Inputs, func(in batches.BitcoinIn) bool { return s.Coins.At(in.Outpoint).Batch != b.ID })
}
