package lending

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// A write-off does not wait for a borrower's coins that are in transit or pledged, although they may
// have delayed the liquidation. When they are credited, as much of the debt is reinstated as they can
// pay. Otherwise the borrower would keep them while lenders bear the loss (spec: lending §8.5). Only
// protocol version 3 makes such write-offs. A later version completes those that it has inherited.

// EventReinstated is the name of the event of debt that was written off and is owed again.
const EventReinstated = "debt-reinstated"

// Reinstatable is debt that was written off while Coffer held coins for the borrower.
type Reinstatable struct {
	Amount fixed.Int `cbor:"1,keyasint"` // base units
	Millis uint64    `cbor:"2,keyasint"` // ledger time of the write-off: later deposits do not pay for it
}

// noteReinstatable records a write-off, apart from the debt of reversed deposits, which RecoverWrittenOff recovers.
func (s *State) noteReinstatable(c *fixed.Calc, id core.AccountID, pool string, amount fixed.Int) {
	if key := id + "/" + pool; s.Version >= 3 && !amount.IsZero() && s.Host.AwaitsCoins(id, s.Millis) {
		s.Reinstatable.Put(key, Reinstatable{Amount: c.Add(s.Reinstatable.At(key).Amount, amount), Millis: s.Millis})
	}
}

// OwesWrittenOff reports whether an account has debt that its coins from a time will reinstate.
func (s *State) OwesWrittenOff(id core.AccountID, since uint64) bool {
	return slices.ContainsFunc(storage.KeysBelow(s.Reinstatable, id+"/", s.Pools.Len()), func(pool string) bool {
		return since <= s.Reinstatable.At(id+"/"+pool).Millis
	})
}

// leftToReinstate is OwesWrittenOff without the write-offs that have just been reinstated in full.
func (s *State) leftToReinstate(id core.AccountID, since uint64) bool {
	return slices.ContainsFunc(storage.KeysBelow(s.Reinstatable, id+"/", s.Pools.Len()), func(pool string) bool {
		r := s.Reinstatable.At(id + "/" + pool)
		return since <= r.Millis && !r.Amount.IsZero()
	})
}

// ReinstateAtPar reinstates up to an amount of an account's debt in an asset that was written off
// at or after since, and returns how much. The caller repays it.
func (x *Execution) ReinstateAtPar(id core.AccountID, asset string, amount fixed.Int, since uint64) fixed.Int {
	if !x.State.Reinstatable.Has(id + "/" + asset) {
		return fixed.Int{}
	}
	x.State.Sync()
	var c fixed.Calc
	reinstated := x.reinstateIn(&c, id, asset, amount, since)
	return storage.Must(reinstated, c.Err()) // The pool held this debt before, so it fits.
}

// ReinstateByValue reinstates as much of the debt written off at or after since as an amount of an asset
// can pay at the price of a liquidation. Coins count once, when they join the account's positions.
func (x *Execution) ReinstateByValue(id core.AccountID, asset string, amount fixed.Int, since uint64) {
	s := x.State
	if !s.OwesWrittenOff(id, since) {
		return
	}
	x.try(func(x *Execution) core.Code {
		s.Sync()
		var c fixed.Calc
		coins := s.EmptyLeg(asset, AsClosed)
		value := c.MulDivFloor(c.Int(coins.CollValue(amount)), fixed.Bps, fixed.New(s.Pools.Row(asset).Param.Bonus))
		for _, pool := range storage.KeysBelow(s.Reinstatable, id+"/", s.Pools.Len()) {
			debt := s.EmptyLeg(pool, AsClosed)
			owed := x.reinstateIn(&c, id, pool, c.MulDivFloor(value, c.Pow10(debt.Decimals), debt.High), since)
			value = c.Sub(value, c.Int(debt.DebtValue(owed)).Min(value))
		}
		s.RefreshRates()
		return core.CodeOf(&c)
	})
}

// reinstateIn reinstates at most an amount in one pool, and returns how much. It reduces the
// Deficit first, and then goes to the treasury.
func (x *Execution) reinstateIn(c *fixed.Calc, id core.AccountID, pool string, most fixed.Int, since uint64) fixed.Int {
	s, key := x.State, id+"/"+pool
	r := s.Reinstatable.At(key)
	amount := r.Amount.Min(most)
	if amount.IsZero() || r.Millis < since {
		return fixed.Int{}
	}
	a, p, _ := s.Book(id, pool)
	at := a.Position(pool)
	mended := amount.Min(p.Deficit)
	s.AddDebt(c, id, &at, &p, amount)
	p.Deficit = c.Sub(p.Deficit, mended)
	p.TreasuryShares = c.Add(p.TreasuryShares, c.MulDivFloor(c.Sub(amount, mended), fixed.Ray, p.SupplyIndex))
	s.Store(c, a, at, p.mend(s.Params.FreezeDeficitBps))
	r.Amount = c.Sub(r.Amount, amount)
	s.Reinstatable.Put(key, r)
	x.Emit(core.Event{Name: EventReinstated, Account: id, Asset: pool, Amount: amount.String()})
	return amount
}

// UndoneMillis returns the time from which write-offs are charged to a deposit that is about to be
// reversed. Coins that had joined the account's positions have already counted for the earlier ones.
func (s *State) UndoneMillis(in core.Inflow) uint64 {
	if s.OwesWrittenOff(in.Account, in.Millis) && !s.Suspense.Has(in.Account+"/"+in.Asset) {
		return s.Millis
	}
	return in.Millis
}

// EndReinstatement forgets the write-offs of an account for which no more coins are expected.
func (s *State) EndReinstatement(id core.AccountID) {
	for _, pool := range storage.KeysBelow(s.Reinstatable, id+"/", s.Pools.Len()) {
		if r := s.Reinstatable.At(id + "/" + pool); r.Amount.IsZero() || !s.Host.AwaitsCoins(id, r.Millis) {
			s.Reinstatable.Delete(id + "/" + pool)
		}
	}
}
