package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// OutflowTerms returns the quorum and delay of a proposal about outflows (spec: committee §9).
func (s *State) OutflowTerms(k core.ProposalKind) core.Terms {
	t := core.Terms{Quorum: s.Committee.Epoch().Q()}
	switch k {
	case core.ProposeLeaveHold:
		t.DelayMillis = s.Params.LiftSeconds * 1000
	case core.ProposeBook:
		t.DelayMillis, t.Twice = s.Params.SocialiseSeconds*1000, true
	}
	return t
}

// OutflowPossible returns OK if a proposal about outflows could be carried out now.
func (s *State) OutflowPossible(k core.ProposalKind, a core.OutflowAct) core.Code {
	switch k {
	case core.ProposeLeaveHold:
		if a.Batch == 0 {
			return s.mayRecordPaid(a)
		}
		_, _, code := s.mayLeaveHold(a)
		return code
	case core.ProposeCancel:
		b, ok := s.Batches.Get(a.Batch)
		if !ok || b.Kind != batches.BatchPay || b.Done || b.Spent != nil || b.Newest().Cancels() {
			return core.BadParam
		}
		if core.IsEVM(b.Chain) && s.Outflows.At(b.Outflows[0]).Account == "" {
			return core.BadParam // Gas transfers and sweeps are funded exactly, and their payees never refuse them.
		}
		if a.Outcome == core.VoteRefund && slices.ContainsFunc(b.Outflows, func(id uint64) bool { return s.Outflows.At(id).Account == "" }) {
			return core.BadParam // An internal outflow has no account to refund.
		}
		return core.OK
	case core.ProposeAbandon:
		if !s.awaited(a.Address) && !s.BlocksRecovery(a.Address) {
			return core.BadParam
		}
		return core.OK
	case core.ProposeTopUp:
		return s.mayTopUp(a.Amount)
	case core.ProposeGasFloat:
		native, ok := s.FloatAsset(a.Address)
		if !ok {
			return core.BadParam
		}
		return s.arrived(native.ID, a.Address, a.Amount)
	case core.ProposeBook:
		if a.Asset == "" {
			break
		}
		p, ok := s.Asset(a.Asset)
		if !ok || !core.IsEVM(p.Chain) || !s.Pools.Has(a.Asset) {
			return core.UnknownPool
		}
		hot, _ := s.Custody.Vault(p.Chain, address.RoleHot) // A pool pays only from the hot vault.
		return s.arrived(a.Asset, hot.Address, a.Amount)
	}
	return s.mayWant(k, a)
}

// CarryOutAct executes an accepted proposal about outflows.
func (x *Execution) CarryOutAct(k core.ProposalKind, a core.OutflowAct) core.Code {
	if code := x.State.OutflowPossible(k, a); code != core.OK {
		return code
	}
	switch k {
	case core.ProposeLeaveHold:
		if a.Batch == 0 {
			return x.recordPaid(a)
		}
		return x.leaveHold(a)
	case core.ProposeCancel:
		b := x.State.Batches.At(a.Batch)
		b.Cancel = a.Outcome
		x.State.Batches.Put(b.ID, b)
		x.event(b, "cancel-voted")
		x.Again(b, true) // If the cancel cannot be planned now, a later tick plans it.
	case core.ProposeAbandon:
		if x.State.BlocksRecovery(a.Address) { // Its key is safe, so the vote applies only to this recovery.
			x.Host.SkipNonces(a.Address)
			break
		}
		vault := x.State.Senders.At(a.Address)
		vault.Abandoned = true
		x.State.Senders.Put(a.Address, vault)
	case core.ProposeTopUp:
		x.topUp(a.Amount)
	case core.ProposeGasFloat:
		native, _ := x.State.FloatAsset(a.Address)
		x.State.takeUnattributed(native.ID, a.Address, a.Amount)
		v := x.State.Senders.At(a.Address).Receive(a.Amount)
		x.State.Senders.Put(a.Address, v)
		x.Emit(core.Event{Name: "float", Amount: a.Amount.String(), Note: a.Address})
	case core.ProposeBTCFloat, core.ProposeBook:
		if a.Asset != "" {
			asset, _ := x.State.Asset(a.Asset)
			hot, _ := x.State.Custody.Vault(asset.Chain, address.RoleHot)
			x.State.takeUnattributed(a.Asset, hot.Address, a.Amount)
			x.State.Lending.Sync()
			x.bookWindfall(a.Asset, a.Amount)
			x.State.Lending.RefreshRates()
			x.Emit(core.Event{Name: "coin-booked", Asset: a.Asset, Amount: a.Amount.String()})
			break
		}
		x.State.Wanted.Put(a.Coin, WantedCoin{Sats: Sats(a.Amount), Float: k == core.ProposeBTCFloat, Millis: x.State.Millis})
		x.Emit(core.Event{Name: "coin-wanted", Asset: core.CoinAsset(x.State.ChainOfCoin(a.Coin)), Amount: a.Amount.String(), Note: a.Coin})
	}
	return core.OK
}
