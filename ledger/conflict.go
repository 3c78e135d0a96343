package ledger

import (
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// KindConflict is the attestation that carries a ConflictFact.
const KindConflict = core.KindConflict

type (
	// ConflictFact attests that a final transaction has made the anchor of a batch impossible.
	ConflictFact = payouts.ConflictFact
	// ReversedAnchor is a deposit that anchors a batch and whose block has left the best chain.
	ReversedAnchor = payouts.ReversedAnchor
)

// ReversedAnchors returns the anchors for which members look for a conflict. It is empty before
// protocol version 4.
func (s *State) ReversedAnchors() []ReversedAnchor { return payoutsOf(s).ReversedAnchors() }

// AwaitsConflict reports whether the ledger would count a conflict for a batch.
func (s *State) AwaitsConflict(batch uint64) bool { return payoutsOf(s).AwaitsConflict(batch) }

// KnowsSpend reports whether the ledger needs no ForeignFact about a coin and a transaction, because
// that transaction is of a batch that is open or is already known to have confirmed.
func (s *State) KnowsSpend(outpoint, txid string) bool {
	b, a, own := payoutsOf(s).OwnSpend(outpoint, txid)
	return own && (!b.Done || b.Confirmed != nil && b.Confirmed.Body == a.Body)
}

// heldBatchConfirmed counts a ForeignFact that names a batch's own transaction. Nothing was lost, and
// the fact only rules out the votes that would pay the batch's payouts again.
func (x *execution) heldBatchConfirmed(m MemberID, f ForeignFact, b Batch, a Attempt) Code {
	if !x.s.KnowsSpend(f.Resource, f.TxID) && x.committee().CountFact(m, KindForeign, f, x.s.Epoch().Q()) {
		x.payouts().ConfirmHeld(b, Spend{Body: a.Body, Height: f.Height, Block: f.Block})
	}
	return OK
}
