package ledger

import (
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// repaySeen opens one window for one inflow. FactQuorum is enough: nothing is
// credited by it, and the debtor gains an hour at most.
func (x *execution) repaySeen(m MemberID, f RepaySeenFact) Code {
	s := x.s
	if len(f.ID) > core.MaxTextInFacts || len(f.Address) > core.MaxTextInFacts || f.Amount.IsZero() {
		return Malformed
	}
	a, ok := s.Asset(f.Asset)
	if !ok || a.Chain != f.Chain || !s.Pools.has(f.Asset) {
		return UnknownPool
	}
	w, ok := s.Watched.get(f.Chain + "/" + f.Address)
	if !ok || w.Account == "" || w.Purpose != PurposeRepay || s.Params.RepayGraceSec == 0 {
		return NotAllowed
	}
	key := lending.SeenKey(w.Account, f.ID)
	if in, ok := s.Inflows.get(f.ID); ok && in.State != InflowWaiting && in.State != InflowSweeping || s.Seen.has(key) {
		return DuplicateInflow
	}
	if !x.committee().CountFact(m, KindRepaySeen, f, s.Epoch().FactQuorum) || s.Seen.len() >= lending.MaxSeen || len(s.lending().SeenRepayments(w.Account)) >= lending.MaxSeenOfAccount {
		return OK
	}
	s.Seen.put(key, SeenRepay{Asset: f.Asset, Amount: f.Amount, Until: s.Millis + s.Params.RepayGraceSec*1000})
	x.emit(Event{Name: "repay-seen", Account: w.Account, Asset: f.Asset, Amount: f.Amount.String(), Note: f.ID})
	return OK
}
