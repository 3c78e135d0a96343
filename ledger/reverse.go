package ledger

import (
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// reversed: the block of a counted deposit left the best chain, and the deposit
// with it. What it gave is taken back: from suspense, then from the account's
// supply; what is missing becomes debt of the account, which its gates weigh like
// any other. A chain that shows it again has it credited again, once.
//
// Why debt and not a negative balance: debt is priced, it counts against the health
// of the account, holds up its payouts, can be liquidated, and a loss comes out of it
// in the order in which every loss is borne.
func (x *execution) reversed(m MemberID, f ReversedFact) Code {
	s := x.s
	in, ok := s.Inflows.get(f.ID)
	if len(f.ID) > core.MaxTextInFacts || len(f.Block) > core.MaxTextInFacts {
		return Malformed
	}
	if s.EscrowCoins.has(f.ID) {
		return x.escrowCoinReversed(m, f)
	}
	if key := custody.RecentKey(in.Chain, in.Height, f.ID); !ok || in.State == InflowUndone || s.Recent.at(key) != f.Block || f.Block == "" {
		return OK // not counted, or counted from another block by now
	}
	if !x.committee().CountFact(m, KindReversed, f, s.Epoch().Q()) {
		return OK
	}
	s.Recent.delete(custody.RecentKey(in.Chain, in.Height, f.ID))
	if s.awaitsMove(f.ID) { // It was never credited, so it starts afresh if it comes back.
		s.Inflows.rw.Delete(f.ID)
		x.emit(Event{Name: "reversed", Account: in.Account, Asset: in.Asset, Amount: in.Amount.String(), Note: f.ID})
		return OK
	}
	if IsUTXO(in.Chain) && in.State == InflowSweeping { // It is the anchor of its move, which may be signed already.
		x.payouts().HoldReversed(s.Batches.at(s.Outflows.at(in.Outflow).Batch), in.Height, f.Block)
		return OK
	}
	k, held := s.Coins.get(f.ID)
	if !held { // its spend is final, which rests on it
		x.payouts().HaltChain(in.Chain, CauseDepositUndone, f.ID)
		return OK
	}
	if b, ok := s.Batches.get(k.Batch); ok && b.Anchor == f.ID {
		x.payouts().HoldReversed(b, in.Height, f.Block)
		return OK
	}
	x.refundBeforeReversal(in)
	defer x.payouts().Moves(in.Chain, in.Height)()
	custodyOf(s).CoinGone(k, in.Height)
	in.Millis = lendingOf(s).UndoneMillis(in)
	if code := payoutsOf(s).ClawBack(in); code != OK {
		panic("claw back " + f.ID + ": " + string(code))
	}
	if s.Version >= 3 {
		lendingOf(s).DropEmpty(in.Account)
	}
	in.State, in.Reason = InflowUndone, ""
	s.Inflows.put(f.ID, in)
	lendingOf(s).RefreshRates()
	x.emit(Event{Name: "reversed", Account: in.Account, Asset: in.Asset, Amount: in.Amount.String(), Note: f.ID})
	return OK
}

// deepFork: a quorum's followers met a branch that leaves the best chain beyond
// finality. Whatever was final there may not be (spec: outflows §3.8).
func (x *execution) deepFork(m MemberID, f DeepForkFact) Code {
	s := x.s
	if _, ok := s.Chain(f.Chain); !ok {
		return Malformed
	}
	if !s.WantsDeepFork(f.Chain) || !x.committee().CountFact(m, KindDeepFork, f, s.Epoch().Q()) {
		return OK
	}
	for _, id := range s.Live.keys() {
		if b := s.Batches.at(id); b.Kind == BatchPay && b.Chain == f.Chain && b.Spent != nil {
			x.payouts().Hold(b, HeldFork, b.Spent.Height, custodyOf(s).Cause(CauseForked, f.Chain))
		}
	}
	x.payouts().HaltChain(f.Chain, CauseForked, f.Chain)
	return OK
}

// foreign: a final transaction that the ledger never planned consumed something
// of ours. The key is in other hands or the ledger is wrong: nothing is signed
// until members have looked, and what is gone is booked as the loss it is.
func (x *execution) foreign(m MemberID, f ForeignFact) Code {
	s := x.s
	if len(f.Resource) > core.MaxTextInFacts || len(f.TxID) > core.MaxTextInFacts || len(f.Block) > core.MaxTextInFacts {
		return Malformed
	}
	if s.RetiredNonce(f.Chain, f.Resource) {
		return x.foreignNonce(m, f)
	}
	utxo := s.CoinChain(f.Chain) != ""
	if utxo && s.ChainOfCoin(f.Resource) != f.Chain {
		return OK // The coin is not on that chain.
	}
	if utxo && s.External.has(f.Resource) {
		return x.bondSpent(m, f)
	}
	if utxo && s.EscrowCoins.has(f.Resource) {
		return x.escrowCoinSpent(m, f)
	}
	if utxo && s.awaitsMove(f.Resource) {
		if x.committee().CountFact(m, KindForeign, f, s.Epoch().Q()) {
			x.payouts().LoseDeposit(f.Resource)
		}
		return OK
	}
	if b, a, own := payoutsOf(s).OwnSpend(f.Resource, f.TxID); own && utxo {
		return x.heldBatchConfirmed(m, f, b, a)
	}
	k, held := s.Coins.get(f.Resource)
	held = held && k.State != CoinSpent                                                                          // whose spend is known
	if utxo && !held || !utxo && (s.OutflowsHalt != "" || s.quenching() || s.NonceOnHold(f.Chain, f.Resource)) { // then each sequence has a batch that says so
		return OK
	}
	if !x.committee().CountFact(m, KindForeign, f, s.Epoch().Q()) {
		return OK
	}
	x.payouts().Halt(custodyOf(s).Cause(CauseUnplanned, f.TxID, f.Resource))
	if held {
		// A batch that is held for a fork can neither resume nor be paid without its anchor.
		// The same holds if its anchor was reversed and has come back.
		if b, ok := s.Batches.get(k.Batch); ok && b.Anchor == f.Resource &&
			(!b.Done || s.Version >= 3 && b.Held == HeldFork || s.Has(core.SinglePayment) && b.Held == HeldUndone) {
			x.payouts().Hold(b, HeldForeign, f.Height, custodyOf(s).Cause(CauseAnchorConsumed, f.TxID))
		}
		defer x.payouts().Moves(f.Chain, f.Height)()
		x.payouts().Lose(k, f.Height)
	}
	return OK
}

// Counted reports whether the ledger has counted a deposit, and not taken it back.
func (s *State) Counted(inflow string) bool {
	in, ok := s.Inflows.get(inflow)
	return ok && in.State != InflowUndone || s.External.has(inflow) || s.EscrowCoins.has(inflow) || !ok && custodyOf(s).Archived(inflow)
}

// Unspent reports whether the ledger has an output as unspent: in custody, or as an
// external bond.
func (s *State) Unspent(outpoint string) bool {
	k, ok := s.Coins.get(outpoint)
	return ok && k.State != CoinSpent || s.External.has(outpoint)
}

// InflowLost is the state of a deposit that somebody else spent from a retired address before it
// was credited.
const InflowLost = core.InflowLost

// Follows reports whether the ledger needs to hear of a foreign spend of an output. Beyond
// what is Unspent, those are the coins of escrows and the deposits that wait for their move, which are not in the books.
func (s *State) Follows(outpoint string) bool {
	return s.Unspent(outpoint) || s.awaitsMove(outpoint) || s.EscrowCoins.has(outpoint)
}

// awaitsMove reports whether an output is a deposit at a retired address that has no move yet.
func (s *State) awaitsMove(outpoint string) bool {
	in := s.Inflows.rw.Row(outpoint)
	return in != nil && IsUTXO(in.Chain) && in.State == InflowWaiting
}
