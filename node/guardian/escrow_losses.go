package guardian

import (
	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// escrowsByCoin returns the escrow of each coin that the snapshot has recorded, or that the guardian's own node
// shows at an escrow's address. The replayed state's list does not count, because members could hide the theft of
// any coin by attesting it for an escrow that has ended.
func (s *survey) escrowsByCoin() map[string]ledger.AccountID {
	escrows := map[string]ledger.AccountID{}
	for outpoint, k := range s.books.EscrowCoins.All() {
		escrows[outpoint] = k.Account
	}
	for _, in := range s.seen.Inflows {
		if e, ok := s.state.EscrowAt(in.Fact.Address); ok {
			escrows[in.Fact.ID] = e.ID()
		}
	}
	return escrows
}

// robsEscrow reports whether a spend of an escrow's coin is a loss. This is the rule by which the ledger halts
// payouts, applied whether or not the members attest the spend: the coin was collateral of an open loan, the exit
// was not possible yet, and the transaction is not the loan's collection.
//
// The ledger expires a loan when it learns of such a spend. The loss therefore stays until the snapshot has that spend.
func (s *survey) robsEscrow(id ledger.AccountID, p chains.SeenSpend) bool {
	before, _ := s.books.Escrows.Get(id)
	e := s.escrow(id)
	switch {
	case !s.books.Counted(p.Anchor) && !s.state.Counted(p.Anchor), p.Height > e.Contract.Terms.Exit:
		return false
	case e.Phase == ledger.EscrowCollecting:
		return p.TxID != e.Collection.TxID
	}
	return e.Lent() || e.Phase == ledger.EscrowExpired && before.Phase != ledger.EscrowExpired
}

// escrow returns the newest record of an escrow.
func (s *survey) escrow(id ledger.AccountID) ledger.Escrow {
	e, ok := s.state.Escrows.Get(id)
	if !ok {
		e, _ = s.books.Escrows.Get(id)
	}
	return e
}

// seenRecovery is a disaster recovery. The ledger forgets one after a month, but a permit or a collection of the
// lost history never expires, because a recovery cannot spend an escrow's coins as it spends those of the pools.
type seenRecovery struct {
	Epoch   uint64 `json:"epoch"`
	Bitcoin uint64 `json:"bitcoin"` // the attested height when the guardian first saw the recovery
}

func (r *seenRecovery) note(v *ledger.State) {
	if h := v.LostHistory; h != nil && h.Epoch != r.Epoch {
		tip, _ := v.Tips.Get(ledger.Bitcoin)
		*r = seenRecovery{h.Epoch, tip.Height}
	}
}

// predatesRecovery reports whether a lost history may have signed for an escrow.
func (s *survey) predatesRecovery(id ledger.AccountID) bool {
	return s.recovery.Epoch != 0 && s.escrow(id).Contract.Terms.Opened <= s.recovery.Bitcoin
}
