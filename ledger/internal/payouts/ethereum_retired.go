package payouts

import (
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// Someone else may sign with a retired key. A nonce that they use does not show what they took, so
// the ledger skips it, halts payouts if it records any funds at that address, and leaves it to the
// solvency checks to measure the loss. The remaining funds keep moving.
//
// Ether that was credited before the rotation is the exception: if it is taken from its deposit
// address, its sweep waits until the operators have sent the missing amount there.

// RetiredNonce splits the name of a nonce on an EVM network. It returns false unless the sender is an
// address under a retired key.
func (s *State) RetiredNonce(chain, resource string) (sender string, nonce uint64, ok bool) {
	network, resource := address.CutNetwork(resource)
	sender, digits, _ := strings.Cut(resource, ":")
	nonce, err := strconv.ParseUint(digits, 10, 63)
	return sender, nonce, err == nil && network == chain && s.Custody.RetiredAt(chain, sender)
}

// SkipNonce books a foreign transaction of a retired address at a nonce that no batch has.
func (x *Execution) SkipNonce(chain, sender string, nonce, height uint64, cause string) {
	from := x.State.Custody.SenderOn(chain, sender)
	from.Next = nonce + 1
	x.State.Senders.Store(from)
	x.foreignSpendAt(chain, sender, height, cause)
}

// anchorTaken books a foreign transaction at the anchor of a batch.
func (x *Execution) anchorTaken(b batches.Batch, height uint64) {
	s := x.State
	cause := s.Custody.Cause(core.CauseForeignSpend, b.Anchor)
	sender, _, retired := s.RetiredNonce(b.Chain, b.Anchor)
	if retired && s.Outflows.At(b.Outflows[0]).Account == "" {
		// Nobody can be paid twice by a move, a sweep or a gas transfer, so no vote is needed.
		s.Committee.CloseBatch(b.ID)
		x.SettleBatch(b, b.Newest(), FinalFact{Batch: b.ID, Outcome: OutcomeSelf, Height: height})
		x.Host.Hidden(b)
	} else {
		x.Hold(b, batches.HeldForeign, height, cause)
	}
	if retired {
		x.foreignSpendAt(b.Chain, sender, height, cause)
	}
}

func (x *Execution) foreignSpendAt(chain, at string, height uint64, cause string) {
	s := x.State
	s.markRaced(chain)
	x.dropQueuedFunding(chain)
	matters := s.awaited(at) // It may be a payout of a lost history.
	if s.fromVault(at) {
		for _, a := range s.Assets {
			if a.Chain != chain {
				continue
			}
			held := !s.vaultBalance(at, a).IsZero()
			matters = matters || held
			if held || a.IsNative() && s.Senders.At(at).GasOpen > 0 { // Gas can be taken before it is final.
				s.requestRecount(at, a.ID)
			}
		}
	} else {
		x.loseUncredited(chain, at)
		matters = !s.Custody.SenderOn(chain, at).Unswept.IsZero()
	}
	from := s.Custody.SenderOn(chain, at)
	from.Settled = max(from.Settled, height)
	s.Senders.Store(from)
	if matters && !from.Abandoned && *s.OutflowsHalt == "" {
		x.Halt(cause)
	}
}

// RecountEarlierThefts is called when new keys are activated. If ether may have been stolen
// before that, the retired vaults wait for a recount. No estimate shows that ether is missing,
// and a move that its vault cannot pay for would never be mined.
func (s *State) RecountEarlierThefts() {
	for _, a := range s.Assets {
		if a.IsNative() {
			s.recountEarlierTheft(a)
		}
	}
}

func (s *State) recountEarlierTheft(native core.AssetParam) {
	row := s.Solvency.At(native.ID)
	missing := row.Newest.Missing()
	short := row.Newest.Unsure.Less(missing) || row.Halt != "" && !missing.IsZero() // A halt can be a mere precaution.
	for _, w := range s.Custody.AllRetiredVaults(native.Chain) {
		vault, suspect := s.Senders.At(w.Address), short || s.Host.LostHistoryUsedNonces()
		for id := range s.OnHold.All() {
			if b := s.Batches.At(id); b.Chain == native.Chain && b.Held == batches.HeldForeign && b.Newest().Ethereum.From == w.Address {
				vault.Settled, suspect = max(vault.Settled, b.HeldAt), true
			}
		}
		if suspect {
			s.Senders.Put(w.Address, vault)
			s.requestRecount(w.Address, native.ID)
		}
	}
}

// dropQueuedFunding withdraws the gas transfers to retired deposit addresses that are not planned yet.
func (x *Execution) dropQueuedFunding(chain string) {
	s := x.State
	for _, id := range s.Queued(chain) {
		if o := s.Outflows.At(id); o.Kind == core.OutflowGas && !s.fromVault(o.To) && s.unfunded(chain, o.To) {
			x.dropGas(o)
		}
	}
}

// loseUncredited assumes that a foreign transaction has spent the gas and the uncredited ether of a
// retired deposit address. Any ether that is still there then appears as a new deposit.
func (x *Execution) loseUncredited(chain, at string) {
	s := x.State
	for _, id := range s.Queued(chain) {
		if o := s.Outflows.At(id); o.Kind == core.OutflowSweep && o.From == at {
			x.withdrawSweep(o)
		}
	}
	from := s.Custody.SenderOn(chain, at)
	if from.Open > 0 {
		return // The sweep has an earlier nonce, and its outcome decides.
	}
	from.Spent = plus(from.Spent, plus(from.Float, from.Uncredited))
	from.Float, from.Uncredited = fixed.Int{}, fixed.Int{}
	s.Senders.Store(from)
	native, _ := s.Native(chain)
	key := at + "/" + native.ID
	credited := slices.DeleteFunc(slices.Clone(s.Waiting.At(key)), func(id string) bool {
		in := s.Inflows.At(id)
		if !in.Incoming() {
			return false
		}
		in.State = core.InflowLost
		s.Inflows.Put(id, in)
		x.Emit(core.Event{Name: "inflow-lost", Account: in.Account, Asset: in.Asset, Amount: in.Amount.String(), Note: id})
		return true
	})
	if s.Waiting.Delete(key); len(credited) > 0 {
		s.Waiting.Put(key, credited)
	}
}

// markUncredited sets the state of the deposits that a sweep of ether is going to credit.
func (s *State) markUncredited(ids []string, state core.InflowState, sweep uint64) {
	for _, id := range ids {
		if in := s.Inflows.At(id); in.Incoming() {
			in.State, in.Outflow = state, sweep
			s.Inflows.Put(id, in)
		}
	}
}

// admitUncredited makes the uncredited ether of a final sweep the pool's. later is the amount that waits for the next one.
func (s *State) admitUncredited(asset string, from custody.Sender, later fixed.Int) custody.Sender {
	p, wei := s.Pools.At(asset), minus(from.Uncredited, later)
	p.Unswept = plus(p.Unswept, wei)
	s.Pools.Put(asset, p)
	from.Unswept, from.Uncredited = plus(from.Unswept, wei), minus(from.Uncredited, wei)
	return from
}
