package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// EventWrittenOff is the name of the event of a write-off without a liquidation. Its
// Account is the borrower, and its Asset and Amount are the debt that was written off.
const EventWrittenOff = "debt-written-off"

// backing is the part of an account's debt that its supply still covers.
type backing struct{ supply, debt fixed.Int } // USD · 10⁸

// backingOf values an account's debt and all of its supply, final or not. Supply that is no
// collateral counts too, because the borrower could withdraw it once the debt is gone.
func backingOf(legs []leg) (b backing, err error) {
	var c fixed.Calc
	for i := range legs {
		l := &legs[i]
		b.debt = c.Add(b.debt, c.Int(l.debtValue(l.Debt)))
		b.supply = c.Add(b.supply, c.Int(l.collValue(l.Supply)))
	}
	return b, c.Err()
}

// recordedBacking is the backing from which a recorded write-off follows. Before rules
// version 3, debt was written off whole, and supply that was no collateral did not count.
func recordedBacking(legs []leg, lost []BadDebt) (backing, error) {
	if !slices.ContainsFunc(lost, func(b BadDebt) bool { return !b.Shares.IsZero() }) {
		legs = slices.Clone(legs)
		for i := range legs {
			if legs[i].LT == 0 {
				legs[i].Supply = fixed.Int{}
			}
		}
	}
	return backingOf(legs)
}

// insolvent reports whether an account with these legs has debt to write off under rules
// version 3: its debt exceeds its supply, and what can be seized now is too little to pay
// for a liquidation. While any supply is left, a position in a paused pool defers the
// write-off, because a pause may mean that the pool's price is wrong.
func (s *State) insolvent(id AccountID, legs []leg, b backing) bool {
	if s.awaitsReturn(id, legs, b) {
		return false
	}
	if b.supply.IsZero() {
		return true
	}
	if !b.supply.Less(b.debt) {
		return false
	}
	var c fixed.Calc
	var seizable fixed.Int // at most b.supply, so it fits
	for i := range legs {
		l := &legs[i]
		if s.Pools.at(l.Pool).Paused {
			return false
		}
		if l.LT > 0 && s.liquidationPriceCode(l.Pool) == OK {
			seizable = c.Add(seizable, c.Int(l.collValue(l.Collateral)))
		}
	}
	return seizable.Less(minLeftover)
}

// awaitsReturn reports whether at least half of an account's shortfall comes from deposits
// that were undone within reversalWindow blocks. They usually confirm again, and bonds that
// had paid for them would not be repaid. A smaller reversal does not delay a real loss.
func (s *State) awaitsReturn(id AccountID, legs []leg, b backing) bool {
	var c fixed.Calc
	var awaited fixed.Int
	for i := range legs {
		l := &legs[i]
		if d, ok := s.ReversalDebts.get(id + "/" + l.Pool); ok && s.Tips.at(s.Pools.at(l.Pool).Chain).Height < d.Until {
			awaited = c.Add(awaited, c.Int(l.debtValue(l.Debt.Min(c.Sub(d.Owed, d.WrittenOff)))))
		}
	}
	return !awaited.IsZero() && !c.Add(b.supply, c.Add(awaited, awaited)).Less(b.debt)
}

// refundBeforeWriteOff refunds a borrower's queued withdrawals and borrows if the liquidation
// would write off debt. Only that debt keeps them from passing the gates. The answer is HALTED
// while one of them may have been paid in a history that the ledger does not know.
func (x *execution) refundBeforeWriteOff(r Request, amount fixed.Int) Code {
	s, borrower := x.s, core.Hex16(r.Borrower)
	if s.Version < 3 || s.Accounts.at(borrower).Outflows == 0 {
		return OK
	}
	if l, code := s.View().liquidate(r.account, borrower, r.Pool, r.CollateralPool, amount); code != OK || len(l.BadDebt) == 0 {
		return OK
	}
	for _, id := range s.Queue.keys() {
		o := s.Outflows.row(id)
		if o.Account != borrower || o.Kind == OutflowRefund {
			continue
		}
		if s.quenching() || s.OutflowsHalt != "" && o.Binding != 0 {
			return Halted
		}
		x.refund(*o, fixed.Int{}, true)
	}
	return OK
}

// excess is how many of the DebtShares in one pool are written off: the same fraction in
// every pool.
func (b backing) excess(c *fixed.Calc, shares fixed.Int) fixed.Int {
	if b.supply.IsZero() {
		return shares
	}
	return c.Sub(shares, c.MulDivFloor(shares, b.supply, b.debt))
}

// writeOffAlone answers a request to liquidate that would repay nothing, because the
// collateral pool holds nothing of value to seize. It only writes off bad debt.
func (s *State) writeOffAlone(borrower AccountID, debtPool string) (liquidation, Code) {
	if s.Accounts.at(borrower).Position(debtPool).Debt.IsZero() {
		return liquidation{}, NoCollateral
	}
	lost, code := s.writeOff(borrower)
	if code == OK && len(lost) == 0 {
		code = NoCollateral
	}
	return liquidation{BadDebt: lost, writeOffOnly: true}, code
}

// bearBadDebt has insurance and bonds pay for what the treasuries did not cover.
func (x *execution) bearBadDebt(borrower AccountID, lost []BadDebt) {
	x.s.dropEmpty(borrower)
	for _, b := range lost {
		x.bear(b.Pool, must(fixed.Sub(b.Debt, b.Covered)))
	}
	x.s.refreshRates()
}

// ReversalDebt is debt that an account has because deposits were undone after it had spent
// them. Such a deposit can confirm again, and must not be credited a second time if the
// debt has been written off meanwhile. Amounts are base units.
type ReversalDebt struct {
	Owed       fixed.Int `cbor:"1,keyasint"` // what the reversals left owed, less the deposits that came back
	WrittenOff fixed.Int `cbor:"2,keyasint"` // the part of Owed that was written off
	Until      uint64    `cbor:"3,keyasint"` // height of the chain until which the deposits are expected back
}

// noteReversalDebt records that a reversal made an account owe an amount.
func (s *State) noteReversalDebt(c *fixed.Calc, id AccountID, pool string, amount fixed.Int) {
	if s.Version < 3 || amount.IsZero() {
		return
	}
	d := s.ReversalDebts.at(id + "/" + pool)
	d.Owed, d.Until = c.Add(d.Owed, amount), s.Tips.at(s.Pools.at(pool).Chain).Height+core.ReversalWindow
	s.ReversalDebts.put(id+"/"+pool, d)
}

// noteEarlierReversal records the debt of a deposit that was undone before rules version 3.
// Those rules kept no record of it, so as much of the deposit counts as the account still owes.
func (s *State) noteEarlierReversal(in Inflow) {
	var c fixed.Calc
	owed := c.MulDivCeil(s.Accounts.at(in.Account).Position(in.Asset).Debt, s.Pools.at(in.Asset).BorrowIndex, fixed.Ray)
	noted := owed.Min(s.ReversalDebts.at(in.Account + "/" + in.Asset).Owed)
	s.noteReversalDebt(&c, in.Account, in.Asset, in.Amount.Min(must(c.Sub(owed, noted), c.Err())))
}

// noteWrittenOff records a write-off against the account's debt from reversals, if it has any,
// and returns the rest of the amount.
func (s *State) noteWrittenOff(c *fixed.Calc, id AccountID, pool string, amount fixed.Int) fixed.Int {
	d, ok := s.ReversalDebts.get(id + "/" + pool)
	if !ok {
		return amount
	}
	all := c.Add(d.WrittenOff, amount)
	d.WrittenOff = all.Min(d.Owed)
	s.ReversalDebts.put(id+"/"+pool, d)
	return c.Sub(all, d.WrittenOff).Min(amount)
}

// recoverWrittenOff gives the pool that part of a returning deposit whose debt was written
// off, and returns the rest. It reduces the Deficit first, and then goes to the treasury.
func (x *execution) recoverWrittenOff(in Inflow) fixed.Int {
	s, key := x.s, in.Account+"/"+in.Asset
	d, ok := s.ReversalDebts.get(key)
	if !ok || in.State != InflowUndone {
		return in.Amount
	}
	var c fixed.Calc
	back := in.Amount.Min(d.WrittenOff)
	d.Owed, d.WrittenOff = c.Sub(d.Owed, in.Amount.Min(d.Owed)), c.Sub(d.WrittenOff, back)
	if s.ReversalDebts.put(key, d); d.Owed.IsZero() {
		s.ReversalDebts.delete(key)
	}
	if back.IsZero() {
		return in.Amount
	}
	s.sync()
	p := s.Pools.at(in.Asset)
	mended := back.Min(p.Deficit)
	p.Credited, p.Cash, p.Deficit = c.Add(p.Credited, back), c.Add(p.Cash, back), c.Sub(p.Deficit, mended)
	p.TreasuryShares = c.Add(p.TreasuryShares, c.MulDivFloor(c.Sub(back, mended), fixed.Ray, p.SupplyIndex))
	s.Pools.put(in.Asset, p.mend(s.Params.FreezeDeficitBps))
	x.emit(Event{Name: "debt-recovered", Account: in.Account, Asset: in.Asset, Amount: back.String(), Note: in.ID})
	return must(c.Sub(in.Amount, back), c.Err())
}
