package lending

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// This file has the write-offs of protocol version 3, and completes those that a later version has
// inherited. booking.go has the current rules.

// EventWrittenOff is the name of the event of a write-off without a liquidation. Its
// Account is the borrower, and its Asset and Amount are the debt that was written off.
const EventWrittenOff = "debt-written-off"

// Backing is the part of an account's debt that its supply still covers.
type Backing struct{ Supply, Debt fixed.Int } // USD · 10⁸

// BackingOf values an account's debt and all of its supply, final or not. Supply that is no
// collateral counts too, because the borrower could withdraw it once the debt is gone.
func BackingOf(legs []Leg) (b Backing, err error) {
	var c fixed.Calc
	for i := range legs {
		l := &legs[i]
		b.Debt = c.Add(b.Debt, c.Int(l.DebtValue(l.Debt)))
		b.Supply = c.Add(b.Supply, c.Int(l.CollValue(l.Supply)))
	}
	return b, c.Err()
}

// recordedBacking is the backing from which a recorded write-off follows. Before protocol
// version 3, debt was written off whole, and supply that was no collateral did not count.
func recordedBacking(legs []Leg, lost []BadDebt) (Backing, error) {
	if !slices.ContainsFunc(lost, func(b BadDebt) bool { return !b.Shares.IsZero() }) {
		legs = slices.Clone(legs)
		for i := range legs {
			if legs[i].LT == 0 {
				legs[i].Supply = fixed.Int{}
			}
		}
	}
	return BackingOf(legs)
}

// Insolvent reports whether an account with these legs has debt to write off under protocol
// version 3: its debt exceeds its supply, and what can be seized now is too little to pay
// for a liquidation. While any supply is left, a position in a paused pool defers the
// write-off, because a pause may mean that the pool's price is wrong.
func (s *State) Insolvent(id core.AccountID, legs []Leg, b Backing) bool {
	if s.Has(core.BookedLosses) || s.awaitsReturn(id, legs, b) {
		return false
	}
	if b.Supply.IsZero() {
		return true
	}
	if !b.Supply.Less(b.Debt) {
		return false
	}
	var c fixed.Calc
	var seizable fixed.Int // at most b.supply, so it fits
	for i := range legs {
		l := &legs[i]
		if s.Pools.At(l.Pool).Paused {
			return false
		}
		if l.LT > 0 && s.liquidationPriceCode(l.Pool) == core.OK {
			seizable = c.Add(seizable, c.Int(l.CollValue(l.Collateral)))
		}
	}
	return seizable.Less(minLeftover)
}

// awaitsReturn reports whether at least half of an account's shortfall comes from deposits
// that were reversed within reversalWindow blocks. They usually confirm again, and bonds that
// had paid for them would not be repaid. A smaller reversal does not delay a real loss.
func (s *State) awaitsReturn(id core.AccountID, legs []Leg, b Backing) bool {
	var c fixed.Calc
	var awaited fixed.Int
	for i := range legs {
		l := &legs[i]
		if d, ok := s.ReversalDebts.Get(id + "/" + l.Pool); ok && s.Tips.At(s.Pools.At(l.Pool).Chain).Height < d.Until {
			awaited = c.Add(awaited, c.Int(l.DebtValue(l.Debt.Min(c.Sub(d.Owed, d.WrittenOff)))))
		}
	}
	return !awaited.IsZero() && !c.Add(b.Supply, c.Add(awaited, awaited)).Less(b.Debt)
}

// excess returns how many of the DebtShares in one pool are written off: the same fraction in every pool.
func (b Backing) excess(c *fixed.Calc, shares fixed.Int) fixed.Int {
	if b.Supply.IsZero() {
		return shares
	}
	return c.Sub(shares, c.MulDivFloor(shares, b.Supply, b.Debt))
}

// writeOffAlone handles a liquidation that would repay nothing, because the collateral pool holds
// nothing of value to seize. It only writes off bad debt.
func (s *State) writeOffAlone(borrower core.AccountID, debtPool string) (Liquidation, core.Code) {
	if s.Accounts.At(borrower).Position(debtPool).Debt.IsZero() {
		return Liquidation{}, core.NoCollateral
	}
	lost, code := s.writeOff(borrower)
	if code == core.OK && len(lost) == 0 {
		code = core.NoCollateral
	}
	return Liquidation{BadDebt: lost, WriteOffOnly: true}, code
}

// BearBadDebt has insurance and bonds pay for what the treasuries did not cover.
func (x *Execution) BearBadDebt(borrower core.AccountID, lost []BadDebt) {
	x.State.DropEmpty(borrower)
	for _, b := range lost {
		x.Bear(b.Pool, storage.Must(fixed.Sub(b.Debt, b.Covered)))
	}
	x.State.RefreshRates()
}

// ReversalDebt is debt that an account has because deposits were reversed after it had spent
// them. Such a deposit can confirm again, and must not be credited a second time if the
// debt has been written off meanwhile. Amounts are base units.
type ReversalDebt struct {
	Owed       fixed.Int `cbor:"1,keyasint"` // what the reversals left owed, less the deposits that came back
	WrittenOff fixed.Int `cbor:"2,keyasint"` // the part of Owed that was written off
	Until      uint64    `cbor:"3,keyasint"` // height of the chain until which the deposits are expected back
}

// NoteReversalDebt records that a reversal made an account owe an amount.
func (s *State) NoteReversalDebt(c *fixed.Calc, id core.AccountID, pool string, amount fixed.Int) {
	if s.Version < 3 || s.Has(core.BookedLosses) || amount.IsZero() {
		return
	}
	d := s.ReversalDebts.At(id + "/" + pool)
	d.Owed, d.Until = c.Add(d.Owed, amount), s.Tips.At(s.Pools.At(pool).Chain).Height+core.ReversalWindow
	s.ReversalDebts.Put(id+"/"+pool, d)
}

// NoteEarlierReversal records the debt of a deposit that was reversed before protocol version 3.
// Those rules kept no record of it, so as much of the deposit counts as the account still owes.
func (s *State) NoteEarlierReversal(in core.Inflow) {
	var c fixed.Calc
	owed := c.MulDivCeil(s.Accounts.At(in.Account).Position(in.Asset).Debt, s.Pools.At(in.Asset).BorrowIndex, fixed.Ray)
	noted := owed.Min(s.ReversalDebts.At(in.Account + "/" + in.Asset).Owed)
	s.NoteReversalDebt(&c, in.Account, in.Asset, in.Amount.Min(storage.Must(c.Sub(owed, noted), c.Err())))
}

// noteWrittenOff records a write-off against the account's debt from reversals, if it has any,
// and returns the rest of the amount.
func (s *State) noteWrittenOff(c *fixed.Calc, id core.AccountID, pool string, amount fixed.Int) fixed.Int {
	d, ok := s.ReversalDebts.Get(id + "/" + pool)
	if !ok {
		return amount
	}
	all := c.Add(d.WrittenOff, amount)
	d.WrittenOff = all.Min(d.Owed)
	s.ReversalDebts.Put(id+"/"+pool, d)
	return c.Sub(all, d.WrittenOff).Min(amount)
}

// RecoverWrittenOff gives the pool that part of a returning deposit whose debt was written
// off, and returns the rest. It reduces the Deficit first, and then goes to the treasury.
func (x *Execution) RecoverWrittenOff(in core.Inflow) fixed.Int {
	s, key := x.State, in.Account+"/"+in.Asset
	d, ok := s.ReversalDebts.Get(key)
	if !ok || in.State != core.InflowUndone {
		return in.Amount
	}
	var c fixed.Calc
	back := in.Amount.Min(d.WrittenOff)
	d.Owed, d.WrittenOff = c.Sub(d.Owed, in.Amount.Min(d.Owed)), c.Sub(d.WrittenOff, back)
	if s.ReversalDebts.Put(key, d); d.Owed.IsZero() {
		s.ReversalDebts.Delete(key)
	}
	if back.IsZero() {
		return in.Amount
	}
	s.Sync()
	p := s.Pools.At(in.Asset)
	mended := back.Min(p.Deficit)
	p.Credited, p.Cash, p.Deficit = c.Add(p.Credited, back), c.Add(p.Cash, back), c.Sub(p.Deficit, mended)
	p.TreasuryShares = c.Add(p.TreasuryShares, c.MulDivFloor(c.Sub(back, mended), fixed.Ray, p.SupplyIndex))
	s.Pools.Put(in.Asset, p.mend(s.Params.FreezeDeficitBps))
	x.Emit(core.Event{Name: "debt-recovered", Account: in.Account, Asset: in.Asset, Amount: back.String(), Note: in.ID})
	return storage.Must(c.Sub(in.Amount, back), c.Err())
}
