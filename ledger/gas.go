package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// gas takes a member's estimates. Once 2f+1 are there for a transaction, the upper
// middle counts, and what waited for it is planned.
func (x *execution) gas(m MemberID, reports []GasReport) Code {
	s := x.s
	if s.Version < 2 || len(reports) == 0 || len(reports) > core.MaxReports {
		return Malformed
	}
	e, agreed := s.Epoch(), false
	for _, r := range reports {
		if len(r.Of) > core.MaxTextInFacts {
			return Malformed
		}
		if !s.WantsGas(m, r.Of) {
			continue
		}
		a := s.Gas.at(r.Of)
		a.Words = append(slices.Clone(a.Words), GasWord{m, r.Gas})
		slices.SortFunc(a.Words, func(a, b GasWord) int { return slices.Compare(a.Member[:], b.Member[:]) })
		var said []uint64
		for _, w := range a.Words {
			switch {
			case !e.Has(w.Member):
			case w.Gas == 0 || w.Gas > a.Most():
				said = append(said, payouts.TooMuch) // dearer than any
			default:
				said = append(said, w.Gas)
			}
		}
		if len(said) >= 2*e.F+1 {
			slices.Sort(said)
			need := said[len(said)/2]
			agreed, a.Millis = true, s.Millis
			if a.Fails = need == payouts.TooMuch; !a.Fails {
				a.Gas = need // exact on numbered chains
				if a.Chain == "" {
					a.Gas = payouts.WithRoom(need)
				}
			}
		}
		s.Gas.put(r.Of, a)
		if _, payout := payouts.OutflowOfAsk(r.Of); s.Version >= 3 && !payout && !a.Open() {
			s.payouts().SweepEstimated(r.Of, a.Fails)
		} else if a.Fails {
			x.payouts().WouldFail(r.Of)
		}
		s = x.s
	}
	if agreed {
		x.tick()
	}
	return OK
}
