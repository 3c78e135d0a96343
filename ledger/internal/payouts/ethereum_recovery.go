package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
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
	return s.Host.SequenceEnd(vault) != 0 && s.Custody.RetiredAt(core.Ethereum, vault)
}

// holdsUpRecovery reports whether a batch of an awaited vault would stay below the base fee even after a
// bump. A bump is limited by the fee budget and the recorded balance, but a cancel follows the gas price.
func (s *State) holdsUpRecovery(b batches.Batch) bool {
	tx, base := b.Newest().Ethereum, s.Rates.At(core.Ethereum).Rate
	if !s.awaited(tx.From) || b.Newest().Cancels() || tx.FeeCap >= base {
		return false
	}
	bumped, _, code := s.replaceEthereum(b, batches.AttemptBump)
	return code != core.OK || bumped.FeeCap < base
}

// UseUpNonces plans the next empty transfer of a retired vault, if one is due. It reports whether
// all nonces below end are finally used.
func (x *Execution) UseUpNonces(vault string, end uint64) bool {
	s := x.State
	final, mined := len(s.undecided(vault)) == 0, true
	for id := range s.Live.All() {
		if b := s.Batches.Row(id); b.Chain == core.Ethereum && b.Newest().Ethereum.From == vault {
			final, mined = final && b.Newest().Ethereum.Sequence >= end, mined && b.Spent != nil
		}
	}
	if s.Senders.At(vault).Next >= end {
		return final
	}
	native, _ := s.Native(core.Ethereum)
	if !mined || s.Senders.At(vault).Holding(native.ID).Recount { // An open transfer would delay the recount.
		return false
	}
	if rate, ok := s.FreshRate(core.Ethereum); ok && !s.aboveMaxRate(core.Ethereum) {
		x.PlanEmptyTransfer(s.Watched.At(core.Ethereum+"/"+vault), rate)
	}
	return false
}

// retiredTransfer reports whether a batch only uses up a nonce of a retired vault.
func (s *State) retiredTransfer(b batches.Batch) bool {
	return b.Chain == core.Ethereum && s.Outflows.Row(b.Outflows[0]).Kind == core.OutflowMerge && s.Custody.Retired(b.Key)
}

// abandonedTransfer reports whether a batch is an empty transfer of an abandoned vault. It may lack
// gas forever, so nothing waits for it.
func (s *State) abandonedTransfer(b batches.Batch) bool {
	return s.retiredTransfer(b) && s.Senders.At(b.Newest().Ethereum.From).Abandoned
}

// PlanEmptyTransfer plans a transaction that pays nobody, with a vault's next nonce.
func (x *Execution) PlanEmptyTransfer(vault custody.Watch, rate core.FeeRate) {
	s := x.State
	c, _ := s.Chain(core.Ethereum)
	native, _ := s.Native(core.Ethereum)
	feeCap, from := rate.Tip+2*rate.Rate, s.Senders.At(vault.Address)
	tx := batches.EthereumTx{
		ChainID: storage.Must(ChainID(c)), From: vault.Address, Pub: vault.Pub, Path: vault.Path, Sequence: from.Next,
		To: vault.Address, Gas: TransferGas, FeeCap: feeCap, Tip: min(rate.Tip, feeCap),
	}
	from.Next, from.Open = from.Next+1, from.Open+1
	s.Senders.Put(from.Address, from)
	o := x.NewOutflow(core.Outflow{Kind: core.OutflowMerge, Asset: native.ID, To: vault.Address})
	b := x.NewBatch(core.Ethereum, batches.EthereumAnchor(tx.From, tx.Sequence), vault, []core.Outflow{o}, []fixed.Int{{}})
	x.Move(s.Outflows.At(o.ID), core.Cancelling)
	x.committee().OpenAttempt(b, batches.Attempt{Kind: batches.AttemptCancel, Ethereum: &tx})
}
