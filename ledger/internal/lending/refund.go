package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// refunded is the result of a refund.
type refunded struct {
	Burnt  fixed.Int // DebtShares
	Waived fixed.Int // interest the treasury bore
	Minted fixed.Int // SupplyShares
}

// OutflowFail refunds a payout that is proven unpaid or was never planned (spec: lending §11.4). A
// borrower's interest on the money that they never received is waived, if the treasury can pay it.
func (s *State) OutflowFail(o core.Outflow) core.Code {
	_, code := s.refund(o, fixed.Int{}, true)
	return code
}

// OutflowRevert refunds a payout that failed because of the account's destination, gates or own
// cancellation. The account bears spent, and no interest is waived.
func (s *State) OutflowRevert(o core.Outflow, spent fixed.Int) core.Code {
	_, code := s.refund(o, spent, false)
	return code
}

// refund reverses the acceptance of o, less spent, which is zero for a payout that was never planned.
func (s *State) refund(o core.Outflow, spent fixed.Int, waive bool) (r refunded, code core.Code) {
	if o.State == core.Paid || o.State == core.Refunded {
		return r, core.UnknownOutflow
	}
	s.Sync()
	if !o.Locks() {
		if !s.Has(core.ExitAtPlan) {
			o, spent = s.legacyChargeLoss(o, spent)
		}
		return s.refundAmount(o, spent, waive)
	}
	if code = s.unlock(o); code != core.OK || o.Kind == core.OutflowWithdraw {
		return r, code
	}
	o.Gross, o.Netted = excessOver(o.Gross, o.Netted), fixed.Int{}
	if r, code = s.refundAmount(o, spent, waive); code == core.OK {
		// The account must not keep a debt, such as the interest, beside its supply. A rejection changes nothing.
		s.repayFromSupply(o.Account, o.Asset, fixed.Int{}, true, o.ID)
	}
	return r, code
}

// refundAmount refunds a payout that locks no shares. spent is booked like the fee of a paid payout:
// the float has paid the network fee, so the treasury gains it (spec: outflows §7).
func (s *State) refundAmount(o core.Outflow, spent fixed.Int, waive bool) (r refunded, code core.Code) {
	p, ok := s.Pools.Get(o.Asset)
	if !ok {
		return r, core.UnknownPool
	}
	var c fixed.Calc
	back := c.Sub(o.Gross, spent)
	p.Reserved = c.Sub(p.Reserved, o.Gross)
	p.Cash = c.Add(p.Cash, spent)
	p.TreasuryShares = c.Add(p.TreasuryShares, c.MulDivFloor(spent, fixed.Ray, p.SupplyIndex))
	if c.Err() != nil {
		return r, core.Arith
	}
	s.Pools.Put(o.Asset, p)
	switch o.Kind {
	case core.OutflowRefund:
		return r, s.Suspend(o.Account, o.Asset, back, "REFUND")
	case core.OutflowWithdraw:
		if r.Minted, code = s.Mint(o.Account, o.Asset, back); code == core.OK {
			s.returned(o, back)
		}
		return r, code
	case core.OutflowBorrow:
		if netted := o.Netted.Min(back); waive {
			r, done, code := s.waive(o, excessOver(back, netted))
			if done && code == core.OK && !netted.IsZero() {
				r.Minted, code = s.Mint(o.Account, o.Asset, netted)
			}
			if done || code != core.OK {
				return r, code
			}
		}
		burnt, paid, code := s.payDebt(o.Account, o.Asset, back)
		if code != core.OK {
			return r, code
		}
		r.Burnt = burnt
		excess, err := fixed.Sub(back, paid)
		if err != nil {
			return r, core.Arith
		}
		if netted := o.Netted.Min(excess); !netted.IsZero() { // It was the account's supply before.
			if r.Minted, code = s.Mint(o.Account, o.Asset, netted); code != core.OK || netted == excess {
				return r, code
			}
			excess = excessOver(excess, netted)
		}
		// The debt was repaid while the payout was open, so the excess is new supply. Without the
		// limit, borrowing, repaying and canceling would multiply an account's supply.
		if s.Has(core.CoverLimit) && !excess.IsZero() && s.coverRefuses(p, excess) != core.OK {
			return r, s.Suspend(o.Account, o.Asset, excess, string(core.Uncovered))
		}
		if s.Has(core.ReturningSupply) && !excess.IsZero() && s.exceedsSupplyCap(p, excess) {
			return r, s.Suspend(o.Account, o.Asset, excess, string(core.SupplyCap))
		}
		r.Minted, code = s.Mint(o.Account, o.Asset, excess)
		return r, code
	}
	return r, core.UnknownOutflow // Internal outflows reserve nothing.
}

// exceedsSupplyCap reports whether a further amount would take a pool beyond its supply cap.
func (s *State) exceedsSupplyCap(p Pool, amount fixed.Int) bool {
	supplied := sharesWorth(saturatingSum(p.SupplyShares, p.TreasuryShares), &p)
	return !p.Param.SupplyCap.IsZero() && p.Param.SupplyCap.Less(saturatingSum(supplied, s.ReturningSupply(p.Param.Asset), amount))
}

// waive burns exactly the DebtShares that a borrow minted, and TreasuryShares for their interest.
// done is false if the account or the treasury has too few shares left.
func (s *State) waive(o core.Outflow, back fixed.Int) (r refunded, done bool, code core.Code) {
	a, p, code := s.Book(o.Account, o.Asset)
	if code != core.OK {
		return r, false, code
	}
	at := a.Position(o.Asset)
	var c fixed.Calc
	need := fixed.Int{}
	if owed := c.MulDivCeil(o.Minted, s.DebtIndex(a.ID, &p), fixed.Ray); back.Less(owed) {
		need = c.Sub(owed, back)
	}
	burn := c.MulDivCeil(need, fixed.Ray, p.SupplyIndex)
	if c.Err() != nil {
		return r, false, core.Arith
	}
	if at.Debt.Less(o.Minted) || p.TreasuryShares.Less(burn) {
		return r, false, core.OK
	}
	s.burnDebt(&c, a.ID, &at, &p, o.Minted)
	p.TreasuryShares = c.Sub(p.TreasuryShares, burn)
	p.Cash = c.Add(p.Cash, back)
	s.Record(&p.Treasury.Losses, need)
	return refunded{Burnt: o.Minted, Waived: need}, true, s.Store(&c, a, at, p)
}
