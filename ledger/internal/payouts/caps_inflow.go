package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// From protocol version 5 on, the outflow caps count net outflow. Otherwise one user could exhaust them
// by withdrawing and depositing the same coins. custody.NetInflow describes when an inflow counts.

// Surplus is the reconciled inflow of an asset that no payout has spent. It expires at the end of the next calendar day of
// ledger time, which bounds what a thief can take. Exempting each account's own deposits from the caps instead would let
// a bug in the check of signatures empty a pool.
type Surplus struct {
	Today     fixed.Int `cbor:"1,keyasint"` // of the day of Buckets.Millis
	Yesterday fixed.Int `cbor:"2,keyasint"`
}

// Total returns the surplus of both days.
func (p Surplus) Total() fixed.Int { return plus(p.Today, p.Yesterday) }

// spend pays an amount from the surplus, the older part first, and returns what is left to pay.
func (p *Surplus) spend(amount fixed.Int) fixed.Int {
	p.Yesterday, amount = minus(p.Yesterday, amount), minus(amount, p.Yesterday)
	p.Today, amount = minus(p.Today, amount), minus(amount, p.Today)
	return amount
}

// surplusOf returns what is left of the surplus of an asset's stored buckets.
func (s *State) surplusOf(asset string, b Buckets) Surplus {
	switch today, stored := s.Millis/core.DayMillis, b.Millis/core.DayMillis; {
	case b.Surplus == Surplus{} || today > stored+1 || s.doubtsInflow(asset):
		return Surplus{}
	case today > stored:
		return Surplus{Yesterday: b.Surplus.Today}
	}
	return b.Surplus
}

// doubtsInflow reports whether a halt or a disaster recovery is in force. A false deposit may have
// caused it, and the books that were reconciled may lack payouts or reversals.
func (s *State) doubtsInflow(asset string) bool {
	return s.Solvency.At(asset).Halt != "" || *s.OutflowsHalt != "" || s.Custody.OnHaltedChain(asset) || s.Host.Quenching()
}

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

// CountInflow adds the inflow that a successful reconciliation has covered to an asset's surplus, unless it is in doubt.
func (s *State) CountInflow(asset string) {
	row := s.Solvency.At(asset)
	if row.Inflow.Final.IsZero() {
		return
	}
	amount := row.Inflow.TakeFinal()
	if !s.doubtsInflow(asset) {
		row.Inflow.Reconciled = plus(row.Inflow.Reconciled, amount)
		b := s.buckets(asset)
		if s.Has(core.CapSurplus) {
			b.Surplus.Today = plus(b.Surplus.Today, amount)
		} else {
			b.legacyRefill(amount)
		}
		s.putBuckets(asset, b)
	}
	s.Solvency.Put(asset, row)
}
