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
// arrives there later. The nonces are therefore used up in any case: after the vault's tokens have
// moved, and before its ether does, which pays for the gas.
//
// The two procedures do not take turns instead, because a thief with the old key can keep a recovery
// from ending, and only the rotation saves the remaining funds. For the same reason the floats send
// no gas to such a vault, and members can vote to abandon its nonces.

// awaited reports whether a disaster recovery waits for the nonces of a retired vault.
func (s *State) awaited(vault string) bool {
	return s.Host.SequenceEnd(vault) != 0 && s.Custody.RetiredAt(core.Ethereum, vault)
}

// useUpNonces plans the transfers that a disaster recovery needs from a retired vault without open
// transactions. It reports whether none is needed any more.
func (x *Execution) useUpNonces(vault custody.Watch) bool {
	s := x.State
	if !s.awaited(vault.Address) {
		return true
	}
	next, end := s.Senders.At(vault.Address).Next, s.Host.SequenceEnd(vault.Address)
	if next >= end {
		x.Host.ReleaseVault(vault.Address)
		return true
	}
	native, _ := s.Native(core.Ethereum)
	rate, _ := s.FreshRate(core.Ethereum)
	wei, code := s.gasCost(core.Ethereum, (end-next)*TransferGas)
	switch {
	case code != core.OK:
	case s.vaultBalance(vault.Address, native).Less(wei):
		s.requestRecount(vault.Address, native.ID) // It books the ether that operators send there.
	default:
		for range end - next {
			x.PlanEmptyTransfer(vault, rate)
		}
	}
	return false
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
