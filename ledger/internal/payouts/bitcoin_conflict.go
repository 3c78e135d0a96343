package payouts

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// A batch on hold has signed transactions that anybody can broadcast. If its anchor is a deposit that
// a reorganization removed, the deposit and the payout can both confirm later. A vote may therefore
// refund or requeue its payouts only after a quorum has attested a conflict: a final transaction that
// makes the deposit impossible (spec: outflows §2.2).

// ConflictFact attests that a final transaction has made the anchor of a batch impossible. It either
// spends an input of the deposit or of one of its ancestors, or replaces a coinbase among those ancestors.
// If there are several, members name the first one in the chain.
type ConflictFact struct {
	Batch  uint64 `cbor:"1,keyasint"`
	TxID   string `cbor:"2,keyasint"`
	Height uint64 `cbor:"3,keyasint"`
	Block  string `cbor:"4,keyasint"`
}

// ReversedAnchor is a deposit that anchors a batch and whose block has left the best chain.
type ReversedAnchor struct {
	Batch    uint64
	Outpoint string
	Height   uint64 // of the block from which the deposit was counted
	Block    string // hash of that block; empty if the deposit was reversed before protocol version 4
}

// HoldReversed puts a batch on hold because its anchor has left the chain with a block.
func (x *Execution) HoldReversed(b batches.Batch, height uint64, block string) {
	if x.State.Has(core.SinglePayment) {
		b.Reversal = &batches.Reversal{Block: block, Height: height}
	}
	x.Hold(b, batches.HeldUndone, height, x.State.Custody.Cause(core.CauseAnchorUndone, b.Anchor))
}

// AwaitsConflict reports whether the ledger would count a conflict for a batch. That includes a batch
// that a vote has resumed, which could otherwise never end after a double spend.
func (s *State) AwaitsConflict(id uint64) bool {
	b, ok := s.Batches.Get(id)
	switch {
	case !ok || !s.Has(core.SinglePayment) || b.Conflict() != "":
		return false
	case b.Done:
		return b.Held == batches.HeldUndone && !b.Freed && s.Held(b)
	}
	return b.Reversal != nil
}

// ReversedAnchors returns the anchors for which members look for a conflict.
func (s *State) ReversedAnchors() (all []ReversedAnchor) {
	for _, id := range slices.Concat(s.OnHold.Keys(), s.Live.Keys()) {
		if s.AwaitsConflict(id) {
			b := s.Batches.At(id)
			all = append(all, ReversedAnchor{Batch: id, Outpoint: b.Anchor, Height: b.ReversedHeight(), Block: b.ReversedBlock()})
		}
	}
	return all
}

// ReversedDepositors returns the accounts that are still credited with a reversed deposit, because it
// anchors a batch that has not ended. Their queued payouts wait until it has.
func (s *State) ReversedDepositors() (ids []core.AccountID) {
	if !s.Has(core.SinglePayment) {
		return nil
	}
	for _, open := range []*storage.Table[uint64, uint64]{s.OnHold, s.Live} {
		for id := range open.All() {
			if b := s.Batches.Row(id); !b.Freed && (b.Reversal != nil || b.Held == batches.HeldUndone) {
				if in := s.Inflows.At(b.Anchor); in.State == core.InflowCredited || in.State == core.InflowSuspense {
					ids = append(ids, in.Account)
				}
			}
		}
	}
	return ids
}

// Conflict counts a member's attestation of a conflict. At the quorum, the batch records it, and
// returns to HOLD if it was resumed.
func (x *Execution) Conflict(m core.MemberID, f ConflictFact) core.Code {
	s := x.State
	if !s.Has(core.SinglePayment) || f.TxID == "" || len(f.TxID) > core.MaxTextInFacts || len(f.Block) > core.MaxTextInFacts {
		return core.Malformed
	}
	if !s.AwaitsConflict(f.Batch) || !x.committee().CountFact(m, core.KindConflict, f, s.Committee.Epoch().Q()) {
		return core.OK
	}
	b := s.Batches.At(f.Batch)
	b.Reversal, b.Confirmed = &batches.Reversal{Block: b.ReversedBlock(), Height: b.ReversedHeight(), Conflict: f.TxID}, nil
	s.Batches.Put(b.ID, b)
	if !b.Done {
		x.Hold(b, batches.HeldUndone, b.HeldAt, s.Custody.Cause(core.CauseAnchorUndone, b.Anchor))
	}
	x.event(b, "conflict "+f.TxID)
	return core.OK
}

// OwnSpend returns the batch that has frozen a coin and its transaction with the given ID, if there
// is one. Members do not follow the transactions of a batch on hold, so they report one that
// confirms as a foreign spend of its inputs.
func (s *State) OwnSpend(outpoint, txid string) (batches.Batch, batches.Attempt, bool) {
	b, ok := s.Batches.Get(s.Coins.At(outpoint).Batch)
	if !ok || !s.Has(core.SinglePayment) || txid == "" || b.Held == batches.HeldForeign || b.Freed {
		return batches.Batch{}, batches.Attempt{}, false
	}
	i := slices.IndexFunc(b.Attempts, func(a batches.Attempt) bool { return a.Bitcoin.TxID() == txid })
	if i < 0 {
		return batches.Batch{}, batches.Attempt{}, false
	}
	return b, b.Attempts[i], true
}

// ConfirmHeld records that a transaction of a batch on hold is final. It overrules an earlier
// conflict, which only a reorganization beyond finality can have removed.
func (x *Execution) ConfirmHeld(b batches.Batch, spend batches.Spend) {
	b.Confirmed = &spend
	if b.Reversal != nil {
		b.Reversal = &batches.Reversal{Block: b.Reversal.Block, Height: b.Reversal.Height}
	}
	x.State.Batches.Put(b.ID, b)
	x.event(b, "confirmed")
}

// Contradiction returns how a leave-hold vote contradicts what a quorum has attested about the batch,
// or nil if it does not.
func (s *State) Contradiction(b batches.Batch, a core.OutflowAct) error {
	unpaid := a.Outcome == core.VoteRefund || a.Outcome == core.VoteRequeue
	pays := func(t batches.Attempt) bool {
		return t.Bitcoin != nil && !t.Cancels() && strings.EqualFold(t.Bitcoin.TxID(), a.TxID)
	}
	switch {
	case !s.Has(core.SinglePayment):
		return nil
	case unpaid && slices.ContainsFunc(b.Attempts, pays):
		return fmt.Errorf("transaction %s makes the payouts of batch %d: vote paid", a.TxID, b.ID)
	case b.Held == batches.HeldForeign:
		return nil
	}
	paysUsers := slices.ContainsFunc(b.Outflows, func(id uint64) bool { return s.Outflows.At(id).Account != "" })
	switch conflict := b.Conflict(); {
	case b.Confirmed != nil:
		t, _ := b.Body(b.Confirmed.Body)
		txid := t.Bitcoin.TxID()
		if unpaid || a.Outcome == core.VotePaid && (a.TxID != txid || a.Body != t.Body || a.Height != b.Confirmed.Height) {
			return fmt.Errorf("transaction %s of batch %d (body %d) is final at height %d: vote resume, and the cluster will settle the batch", txid, b.ID, t.Body, b.Confirmed.Height)
		}
	case conflict != "":
		if !unpaid || a.TxID != conflict {
			return fmt.Errorf("transaction %s has made the anchor of batch %d impossible: vote refund or requeue with that transaction ID", conflict, b.ID)
		}
	case unpaid && paysUsers && b.Held == batches.HeldUndone && !b.Freed:
		return fmt.Errorf("batch %d can still confirm together with the deposit %s, because no quorum has attested a final transaction that conflicts with that deposit: wait for one, or vote resume", b.ID, b.Anchor)
	}
	return nil
}
