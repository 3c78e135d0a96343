package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// failsWith always returns false, because a Bitcoin transaction neither reverts nor expires.
func (bitcoinPlanner) failsWith(Outcome) bool { return false }

// settle removes the inputs of the confirmed transaction and records its change. It frees the coins that only
// the batch's other transactions would have spent, which cannot confirm because they share the anchor.
func (bitcoinPlanner) settle(x *Execution, b batches.Batch, a batches.Attempt, f FinalFact) {
	s := x.State
	s.describeMove(b, *a.Bitcoin)
	if s.movesDeposit(b) {
		x.creditMoved(b, *a.Bitcoin, f)
		return
	}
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
		// A reversed deposit has confirmed again, together with the old transaction that spends it.
		// The deposit will be credited again, but its coin is already spent.
		s.Coins.Put(in.Outpoint, custody.Coin{Outpoint: in.Outpoint, Sats: in.Sats, State: custody.CoinSpent})
	}
	for i, out := range a.Bitcoin.Outputs {
		if out.Outflow != 0 && s.Outflows.At(out.Outflow).Account != "" {
			continue
		}
		k := s.Custody.NewCoin(custody.OutpointOn(b.Chain, f.TxID, i), out.Address, out.Sats, f.Height)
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

// release frees the batch's other inputs, and books its anchor as a loss or as a reversed deposit.
func (bitcoinPlanner) release(x *Execution, b batches.Batch, _ core.OutflowAct) {
	s := x.State
	for _, p := range s.Coins.Keys() {
		if k := s.Coins.At(p); k.Batch == b.ID && p != b.Anchor {
			k.State, k.Batch, k.Frozen = custody.CoinAvailable, 0, 0
			s.Coins.Put(p, k)
		}
	}
	k, held := s.Coins.Get(b.Anchor)
	if !held || k.Batch != b.ID {
		return // It was booked when a quorum attested the spend.
	}
	in, deposit := s.Inflows.Get(b.Anchor)
	if b.Held != batches.HeldUndone || !deposit || in.State == core.InflowUndone {
		x.Lose(k, b.HeldAt)
		return
	}
	x.Host.RefundBeforeReversal(in)
	s.Custody.CoinGone(k, in.Height)
	in.Millis = s.Lending.UndoneMillis(in)
	if code := s.ClawBack(in); code != core.OK {
		panic("claw back " + b.Anchor + ": " + string(code))
	}
	in.State, in.Reason = core.InflowUndone, ""
	s.Inflows.Put(in.ID, in)
	x.Emit(core.Event{Name: "reversed", Account: in.Account, Asset: in.Asset, Amount: in.Amount.String(), Note: in.ID})
}

func (s *State) holdsAnchor(b batches.Batch) bool {
	k, _ := s.inputCoin(b.Anchor)
	return !core.IsUTXO(b.Chain) || k.Batch == b.ID
}

func (s *State) HoldsAll(b batches.Batch, a batches.Attempt) bool {
	return !slices.ContainsFunc(a.Bitcoin.Inputs, func(in batches.BitcoinIn) bool {
		k, _ := s.inputCoin(in.Outpoint)
		return k.Batch != b.ID
	})
}
