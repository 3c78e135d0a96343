package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// A write-off does not wait for a borrower's coins that are on their way or pledged, although they
// may have delayed the liquidation. When they count, as much of the debt is reinstated as they can
// pay. Otherwise the borrower would keep them while lenders bear the loss (spec: lending §8.5).

// EventReinstated is the name of the event of debt that was written off and is owed again.
const EventReinstated = "debt-reinstated"

// Reinstatable is debt that was written off while Coffer held coins for the borrower.
type Reinstatable struct {
	Amount fixed.Int `cbor:"1,keyasint"` // base units
	Millis uint64    `cbor:"2,keyasint"` // ledger time of the write-off: later deposits do not pay for it
}

// awaitsCoins reports whether an account has pledged coins, or uncredited or undone deposits, that were
// attested by a time.
func (s *State) awaitsCoins(id AccountID, millis uint64) bool {
	for _, in := range append(s.incomingFor(id), s.expectedBack(id)...) {
		if in.Millis <= millis {
			return true
		}
	}
	for _, pool := range storage.KeysBelow(&s.Suspense.rw, id+"/", s.Pools.len()) {
		if since, pledged := s.Pledges.get(pool + "/" + id); pledged && since <= millis {
			return true
		}
	}
	return false
}

// noteReinstatable records a write-off, apart from the debt of undone deposits, which recoverWrittenOff recovers.
func (s *State) noteReinstatable(c *fixed.Calc, id AccountID, pool string, amount fixed.Int) {
	if key := id + "/" + pool; s.Version >= 3 && !amount.IsZero() && s.awaitsCoins(id, s.Millis) {
		s.Reinstatable.put(key, Reinstatable{Amount: c.Add(s.Reinstatable.at(key).Amount, amount), Millis: s.Millis})
	}
}

// owesWrittenOff reports whether an account has debt that its coins from a time will reinstate.
func (s *State) owesWrittenOff(id AccountID, since uint64) bool {
	return slices.ContainsFunc(storage.KeysBelow(&s.Reinstatable.rw, id+"/", s.Pools.len()), func(pool string) bool {
		return since <= s.Reinstatable.at(id+"/"+pool).Millis
	})
}

// leftToReinstate is owesWrittenOff without the write-offs that have just been reinstated in full.
func (s *State) leftToReinstate(id AccountID, since uint64) bool {
	return slices.ContainsFunc(storage.KeysBelow(&s.Reinstatable.rw, id+"/", s.Pools.len()), func(pool string) bool {
		r := s.Reinstatable.at(id + "/" + pool)
		return since <= r.Millis && !r.Amount.IsZero()
	})
}

// reinstateAtPar makes an account owe again what an amount of an asset can repay of the write-offs
// in that asset since a time, and returns how much. The caller repays it.
func (x *execution) reinstateAtPar(id AccountID, asset string, amount fixed.Int, since uint64) fixed.Int {
	if !x.s.Reinstatable.has(id + "/" + asset) {
		return fixed.Int{}
	}
	x.s.sync()
	var c fixed.Calc
	reinstated := x.reinstateIn(&c, id, asset, amount, since)
	return must(reinstated, c.Err()) // The pool held this debt before, so it fits.
}

// reinstateByValue makes an account owe again what an amount of an asset can pay, at the price of a
// liquidation, of the write-offs since a time. Coins count once, when they join the account's positions.
func (x *execution) reinstateByValue(id AccountID, asset string, amount fixed.Int, since uint64) {
	s := x.s
	if !s.owesWrittenOff(id, since) {
		return
	}
	x.try(func(x *execution) Code {
		s.sync()
		var c fixed.Calc
		coins := s.emptyLeg(asset, asClosed)
		value := c.MulDivFloor(c.Int(coins.collValue(amount)), fixed.Bps, fixed.New(s.Pools.row(asset).Param.Bonus))
		for _, pool := range storage.KeysBelow(&s.Reinstatable.rw, id+"/", s.Pools.len()) {
			debt := s.emptyLeg(pool, asClosed)
			owed := x.reinstateIn(&c, id, pool, c.MulDivFloor(value, c.Pow10(debt.Decimals), debt.High), since)
			value = c.Sub(value, c.Int(debt.debtValue(owed)).Min(value))
		}
		s.refreshRates()
		return core.CodeOf(&c)
	})
}

// reinstateIn reinstates at most an amount in one pool, and returns how much. It reduces the
// Deficit first, and then goes to the treasury.
func (x *execution) reinstateIn(c *fixed.Calc, id AccountID, pool string, most fixed.Int, since uint64) fixed.Int {
	s, key := x.s, id+"/"+pool
	r := s.Reinstatable.at(key)
	amount := r.Amount.Min(most)
	if amount.IsZero() || r.Millis < since {
		return fixed.Int{}
	}
	a, p, _ := s.book(id, pool)
	at := a.Position(pool)
	shares, mended := c.MulDivCeil(amount, fixed.Ray, p.BorrowIndex), amount.Min(p.Deficit)
	at.Debt, p.DebtShares, p.Deficit = c.Add(at.Debt, shares), c.Add(p.DebtShares, shares), c.Sub(p.Deficit, mended)
	p.TreasuryShares = c.Add(p.TreasuryShares, c.MulDivFloor(c.Sub(amount, mended), fixed.Ray, p.SupplyIndex))
	s.store(c, a, at, p.mend(s.Params.FreezeDeficitBps))
	r.Amount = c.Sub(r.Amount, amount)
	s.Reinstatable.put(key, r)
	x.emit(Event{Name: EventReinstated, Account: id, Asset: pool, Amount: amount.String()})
	return amount
}

// undoneMillis is the time from which a deposit that is about to be undone answers for write-offs.
// Coins that had joined the account's positions have counted for the earlier ones already.
func (s *State) undoneMillis(in Inflow) uint64 {
	if s.owesWrittenOff(in.Account, in.Millis) && !s.Suspense.has(in.Account+"/"+in.Asset) {
		return s.Millis
	}
	return in.Millis
}

// endReinstatement forgets the write-offs of an account for which no more coins are expected.
func (s *State) endReinstatement(id AccountID) {
	for _, pool := range storage.KeysBelow(&s.Reinstatable.rw, id+"/", s.Pools.len()) {
		if r := s.Reinstatable.at(id + "/" + pool); r.Amount.IsZero() || !s.awaitsCoins(id, r.Millis) {
			s.Reinstatable.delete(id + "/" + pool)
		}
	}
}
