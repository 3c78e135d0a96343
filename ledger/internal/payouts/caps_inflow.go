package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// From protocol version 5 on, the outflow caps count net outflow. Otherwise one user could exhaust them
// by withdrawing and depositing the same coins. custody.NetInflow describes when an inflow counts.

// noteDeposits records the deposits and repayments that a fact about a block has brought into reconciled
// custody, or has reversed. credited and unswept are the pool's totals before the fact, and arrived is
// how much more the fact requires custody to hold.
//
// Suspended deposits count, because claiming them draws on the caps. Ether counts only when it is swept,
// because a reconciliation does not read every deposit address.
func (s *State) noteDeposits(asset string, height uint64, credited, unswept, arrived fixed.Int) {
	if !s.Has(core.NetOutflowCaps) {
		return
	}
	p := s.Pools.At(asset)
	if up, down := plus(p.Credited, unswept), plus(credited, p.Unswept); up.Less(down) {
		s.Custody.ReverseInflow(asset, height, minus(down, up))
	} else {
		s.Custody.NoteInflow(asset, height, minus(up, down).Min(arrived))
	}
}

// noteUnpaid treats a user's payout that is proven unpaid as if it had been paid and deposited again.
// Otherwise a payee that rejects every payment could exhaust the caps, although nothing leaves.
func (s *State) noteUnpaid(o core.Outflow, f FinalFact) {
	if s.Has(core.NetOutflowCaps) && o.Account != "" {
		s.Custody.NoteInflow(o.Asset, s.heightOf(s.chainOf(o), f), o.Net)
	}
}

// RefillByInflow refills an asset's buckets, up to their capacity, with the inflow that a successful
// reconciliation has covered. During a halt or a disaster recovery the inflow is discarded instead,
// because the books that were reconciled may lack payouts or reversals.
func (s *State) RefillByInflow(asset string) {
	row := s.Solvency.At(asset)
	if row.Inflow.Final.IsZero() {
		return
	}
	amount := row.Inflow.TakeFinal()
	if row.Halt == "" && *s.OutflowsHalt == "" && !s.Custody.OnHaltedChain(asset) && !s.Host.Quenching() {
		row.Inflow.Reconciled = plus(row.Inflow.Reconciled, amount)
		b := s.buckets(asset)
		b.Hour, b.Day = b.Hour.reducedBy(amount), b.Day.reducedBy(amount)
		s.putBuckets(asset, b)
	}
	s.Solvency.Put(asset, row)
}

func (d Drawn) reducedBy(amount fixed.Int) Drawn {
	if d.Amount = minus(d.Amount, amount); d.Amount.IsZero() {
		return Drawn{}
	}
	return d
}
