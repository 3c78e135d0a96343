package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// A key rotation can retire a vault whose nonces a disaster recovery has yet to use up (spec:
// outflows §11.5). A lost payout stays valid when the vault is empty, and would spend whatever
// arrives there later. The nonces are therefore used up in any case, before the vault's ether moves.
//
// The two procedures do not take turns instead, because a thief with the old key can keep a recovery
// from ending, and only the rotation saves the remaining funds. For the same reason the floats send
// no gas for these transfers, and members can vote to abandon the vault.
//
// The transfers are planned one at a time, whatever balance the ledger records for the vault. A
// transfer that lacks gas waits until somebody sends ether. Its fee is booked like that of any batch.

// awaited reports whether a disaster recovery waits for the nonces of a retired vault.
func (s *State) awaited(vault string) bool {
	if s.Host.SequenceEnd(vault) == 0 {
		return false
	}
	w, _ := s.Custody.VaultAt(vault)
	return s.Custody.Retired(w.Key)
}

// BlocksRecovery reports whether a disaster recovery waits for a further network's vault that lacks a fee rate or
// gas. Members can abandon it for this recovery, or an unused or dead network would stop all chains forever. The
// ledger leaves out no vault by itself, because it cannot know what the lost history did with it.
func (s *State) BlocksRecovery(vault string) bool {
	w, _ := s.Custody.VaultAt(vault)
	end := s.Host.SequenceEnd(vault)
	if end == 0 || !address.IsFurtherNetwork(w.Chain) || s.Custody.Retired(w.Key) {
		return false
	}
	from := s.Senders.At(vault)
	cost, code := s.gasCost(w.Chain, TransferGas)
	return code != core.OK || from.Next < end && from.Float.Less(cost)
}

// UseUpNonces plans the next empty transfer of a retired vault, if one is due. It reports whether
// all nonces below end are finally used.
func (x *Execution) UseUpNonces(vault string, end uint64) bool {
	s := x.State
	w, _ := s.Custody.VaultAt(vault)
	final, mined := len(s.undecided(vault)) == 0, true
	for id := range s.Live.All() {
		if b := s.Batches.Row(id); b.Chain == w.Chain && b.Newest().Ethereum.From == vault {
			final, mined = final && b.Newest().Ethereum.Sequence >= end, mined && b.Spent != nil
		}
	}
	if s.Senders.At(vault).Next >= end {
		return final
	}
	native, _ := s.Native(w.Chain)
	if !mined || s.Senders.At(vault).Holding(native.ID).Recount { // An open transfer would delay the recount.
		return false
	}
	if rate, ok := s.FreshRate(w.Chain); ok && !s.aboveMaxRate(w.Chain) {
		x.PlanEmptyTransfer(w, rate)
	}
	return false
}

// retiredTransfer reports whether a batch only uses up a nonce of a retired vault.
func (s *State) retiredTransfer(b batches.Batch) bool {
	return core.IsEVM(b.Chain) && s.Outflows.Row(b.Outflows[0]).Kind == core.OutflowMerge && s.Custody.Retired(b.Key)
}

// abandonedTransfer reports whether a batch is an empty transfer of an abandoned vault. It may lack
// gas forever, so nothing waits for it.
func (s *State) abandonedTransfer(b batches.Batch) bool {
	return s.retiredTransfer(b) && s.Senders.At(b.Newest().Ethereum.From).Abandoned
}

// PlanEmptyTransfer plans a transaction that pays nobody, with a vault's next nonce.
func (x *Execution) PlanEmptyTransfer(vault custody.Watch, rate core.FeeRate) {
	s := x.State
	native, _ := s.Native(vault.Chain)
	from := s.Senders.At(vault.Address)
	from.Open++
	s.Senders.Store(from)
	tx := s.nextTransaction(vault)
	tx.To = vault.Address
	s.termsAt(vault.Chain, rate.Tip+2*rate.Rate).applyTo(&tx, TransferGas, rate.Tip)
	x.openBatch(vault, x.NewOutflow(core.Outflow{Kind: core.OutflowMerge, Asset: native.ID, To: vault.Address}), fixed.Int{}, batches.AttemptCancel, tx)
}
