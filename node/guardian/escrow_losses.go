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
// The ledger expires a loan when it learns of such a spend. The loss therefore stays until the snapshot has that expiry.
func (s *survey) robsEscrow(id ledger.AccountID, p chains.SeenSpend) bool {
	before, _ := s.books.Escrows.Get(id)
	e, ok := s.state.Escrows.Get(id)
	if !ok {
		e = before
	}
	switch {
	case !s.books.Counted(p.Anchor) && !s.state.Counted(p.Anchor), p.Height > e.Contract.Terms.Exit:
		return false
	case e.Phase == ledger.EscrowCollecting:
		return p.TxID != e.Collection.TxID
	}
	return e.Lent() || e.Phase == ledger.EscrowExpired && before.Phase != ledger.EscrowExpired
}
