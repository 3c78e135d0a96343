package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// nativeInflow counts what a deposit address received since it was last counted.
// f.Amount is all that it ever did. DUPLICATE_INFLOW: no more than was counted.
// BELOW_MIN: not worth a sweep yet. HALTED: transactions of ours are under way.
func (x *execution) nativeInflow(m MemberID, w Watch, f InflowFact) Code {
	s := x.s
	from := s.Senders.at(f.Address)
	switch {
	case f.ID != NativeID(f.Address, f.Height):
		return Malformed
	case s.Counted(f.ID) || !from.Received.Less(f.Amount):
		return DuplicateInflow
	case !from.IsSettled(f.Height):
		return Halted
	}
	more := must(fixed.Sub(f.Amount, from.Received))
	if !s.payouts().WorthSweep(more, from) {
		return BelowMin
	}
	if !x.committee().CountFact(m, KindInflow, f, s.Epoch().Q()) {
		return OK
	}
	defer x.payouts().Moves(f.Chain, f.Height)()
	charge := s.payouts().NativeCharge(from)
	more, from = must(fixed.Sub(more, charge)), from.Receive(charge)
	from.Received, from.Unswept = f.Amount, must(fixed.Add(from.Unswept, more))
	s.Senders.put(from.Address, from)
	p := s.Pools.at(f.Asset)
	p.Unswept = must(fixed.Add(p.Unswept, more))
	s.Pools.put(f.Asset, p)
	key := f.Address + "/" + f.Asset
	s.Waiting.put(key, append(slices.Clone(s.Waiting.at(key)), f.ID))
	s.payouts().SweepDue(key)
	x.credit(Inflow{
		ID: f.ID, Chain: f.Chain, Asset: f.Asset, Address: f.Address, Account: w.Account,
		Purpose: w.Purpose, Amount: more, Fee: charge, Height: f.Height, Millis: s.Millis,
	})
	return OK
}
