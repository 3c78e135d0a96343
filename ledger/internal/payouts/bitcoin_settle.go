package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// failsWith is always false: no transaction fails in a block, and none expires.
func (bitcoinPlanner) failsWith(Outcome) bool { return false }

// settle burns the inputs of the transaction that confirmed, credits its
// change and frees what only the other transactions of the batch would have
// spent: they are dead, since they all consume the anchor.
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
		// A deposit that was undone and is back, beside the old transaction that spends
		// it: it counts again later, and its coin never will.
		s.Coins.Put(in.Outpoint, custody.Coin{Outpoint: in.Outpoint, Sats: in.Sats, State: custody.CoinSpent})
	}
	for i, out := range a.Bitcoin.Outputs {
		if out.Outflow != 0 && s.Outflows.At(out.Outflow).Account != "" {
			continue
		}
		k := s.Custody.NewCoin(custody.Outpoint(f.TxID, i), out.Address, out.Sats, f.Height)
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

// release frees the batch's further inputs. Its anchor is a loss, or a deposit that never was.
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
		return // booked when the quorum said so
	}
	in, deposit := s.Inflows.Get(b.Anchor)
	if b.Held != batches.HeldUndone || !deposit || in.State == core.InflowUndone {
		x.Lose(k, b.HeldAt)
		return
	}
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
	return b.Chain != core.Bitcoin || k.Batch == b.ID
}

func (s *State) HoldsAll(b batches.Batch, a batches.Attempt) bool {
	return !slices.ContainsFunc(a.Bitcoin.Inputs, func(in batches.BitcoinIn) bool {
		k, _ := s.inputCoin(in.Outpoint)
		return k.Batch != b.ID
	})
}
