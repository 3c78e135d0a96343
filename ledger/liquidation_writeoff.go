package ledger

import "github.com/coffer-network/coffer/ledger/fixed"

// EventWrittenOff is the name of the event of a write-off without a liquidation. Its
// Account is the borrower, and its Asset and Amount are the debt that was written off.
const EventWrittenOff = "debt-written-off"

// backing is the part of an account's debt that its supply still covers.
type backing struct{ supply, debt fixed.Int } // USD · 10⁸

// backingOf values an account's debt and all supply that can become collateral, final or not.
func backingOf(legs []leg) (b backing, err error) {
	var c fixed.Calc
	for i := range legs {
		l := &legs[i]
		b.debt = c.Add(b.debt, c.Int(l.debtValue(l.Debt)))
		if l.LT > 0 {
			b.supply = c.Add(b.supply, c.Int(l.collValue(l.Supply)))
		}
	}
	return b, c.Err()
}

// insolvent reports whether an account with these legs has debt to write off under rules
// version 3: its debt exceeds its supply, and what can be seized now is too little to pay
// for a liquidation. While any supply is left, a position in a paused pool defers the
// write-off, because a pause may mean that the pool's price is wrong.
func (s *State) insolvent(legs []leg, b backing) bool {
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
	if s.Accounts.at(borrower).position(debtPool).Debt.IsZero() {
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
}

// noteReversalDebt records that a reversal made an account owe an amount.
func (s *State) noteReversalDebt(c *fixed.Calc, id AccountID, pool string, amount fixed.Int) {
	if s.Version < 3 || amount.IsZero() {
		return
	}
	d := s.ReversalDebts.at(id + "/" + pool)
	d.Owed = c.Add(d.Owed, amount)
	s.ReversalDebts.put(id+"/"+pool, d)
}

// noteWrittenOff records a write-off against the account's debt from reversals, if it has any.
func (s *State) noteWrittenOff(c *fixed.Calc, id AccountID, pool string, amount fixed.Int) {
	if d, ok := s.ReversalDebts.get(id + "/" + pool); ok {
		d.WrittenOff = c.Add(d.WrittenOff, amount).Min(d.Owed)
		s.ReversalDebts.put(id+"/"+pool, d)
	}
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
