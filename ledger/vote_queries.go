package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// AwaitsVote reports whether a ballot is open to a member whose vote would count, and who has not cast it.
func (s *State) AwaitsVote(b Ballot, m MemberID) bool {
	return b.Passed == 0 && !s.betweenVotes(b) && s.mayDecide(m, b.Proposal) && !slices.Contains(b.Yes, m) && !slices.Contains(b.No, m)
}

// LoanImpact counts the loans that a change of parameters puts at risk.
type LoanImpact struct {
	Unhealthy int // healthy now, and unhealthy afterward
	Unpriced  int // not valued, because a price is missing
}

// ImpactOf values all loans at today's prices, as if the changes had taken full effect. If the
// changes are impossible, it returns the code with which a proposal would be rejected. It walks all
// accounts if the changes concern their health, so it must not serve public requests.
func (s *State) ImpactOf(changes []Change) (impact LoanImpact, code Code) {
	pools, params, err := s.validlyChanged(changes)
	if err != nil || !slices.ContainsFunc(changes, Change.AffectsHealth) {
		return impact, codeOfChange(err)
	}
	now := s.View()
	lendingOf(now).Sync()
	changed := now.View()
	changed.Params = params
	before, after := lendingOf(now), lendingOf(changed)
	for _, p := range pools {
		if code := after.SetPool(p.Asset, lending.PoolChange{Param: &p}); code != OK {
			return impact, code
		}
	}
	for _, a := range now.Accounts.All() {
		if !a.Indebted() {
			continue
		}
		was, wasCode := before.WeighAccount(a, lending.AsClosed)
		is, isCode := after.WeighAccount(a, lending.AsClosed)
		switch {
		case wasCode != OK || isCode != OK:
			impact.Unpriced++
		case was.Healthy() && !is.Healthy():
			impact.Unhealthy++
		}
	}
	return impact, OK
}
