package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// ClawBack debits an account with a deposit that was credited and then reversed. It takes the
// suspended balance first, then supply, and the rest becomes debt.
func (s *State) ClawBack(in core.Inflow) core.Code {
	s.Lending.Sync()
	a, p, code := s.Lending.Book(in.Account, in.Asset)
	if code != core.OK {
		return code
	}
	key := in.Account + "/" + in.Asset
	left := in.Amount
	var c fixed.Calc
	if in.State == core.InflowSuspense || s.Version >= 2 { // A repayment may have left an excess suspended.
		e := s.Suspense.At(key)
		part := core.Lesser(left, e.Amount)
		left, p.Suspended, p.Credited = c.Sub(left, part), c.Sub(p.Suspended, part), c.Sub(p.Credited, part)
		if e.Amount = c.Sub(e.Amount, part); e.Amount.IsZero() {
			s.Suspense.Delete(key)
		} else {
			s.Suspense.Put(key, e)
		}
	}
	at := a.Position(in.Asset)
	part := core.Lesser(left, c.MulDivFloor(at.Supply, p.SupplyIndex, fixed.Ray))
	burn := core.Lesser(at.Supply, c.MulDivCeil(part, fixed.Ray, p.SupplyIndex))
	at.Supply, p.SupplyShares = c.Sub(at.Supply, burn), c.Sub(p.SupplyShares, burn)
	s.Lending.AddDebt(&c, a.ID, &at, &p, c.Sub(left, part))
	s.Lending.NoteReversalDebt(&c, in.Account, in.Asset, c.Sub(left, part))
	p.Missing, p.Credited = c.Add(p.Missing, left), c.Sub(p.Credited, left)
	return s.Lending.Store(&c, s.Lending.WithoutReversed(a, in, c.MulDivCeil(left, fixed.Ray, p.SupplyIndex)), at, p)
}

// Socialise charges a pool's Deficit to its lenders.
func (x *Execution) Socialise(pool string) core.Code {
	x.State.Lending.Sync()
	before := x.State.Pools.At(pool)
	if code := x.lending().Socialise(pool); code != core.OK || x.State.Has(core.ExitAtPlan) {
		return code
	}
	return x.State.legacyKeepPlannedValue(before)
}

// Halt stops every signature until a vote lifts it.
func (x *Execution) Halt(why string) {
	*x.State.OutflowsHalt = "HALT: " + why
	x.Emit(core.Event{Name: "halt", Note: why})
}

// Lose books the loss of a coin that was spent at the given height.
func (x *Execution) Lose(k custody.Coin, height uint64) {
	s := x.State
	if k.Heir != 0 {
		o := s.Outflows.At(k.Heir)
		o.Heir = ""
		s.Outflows.Put(o.ID, o)
	}
	s.Custody.CoinGone(k, height)
	if s.Custody.OfPool(k.Address) {
		s.Two.Lost += k.Sats
	}
	s.Lending.Sync()
	asset := core.CoinAsset(k.Chain())
	rest := x.chargeLoss(asset, fixed.New(k.Sats))
	if !s.Host.DefersLoss(k.Chain(), fixed.New(k.Sats), rest) {
		x.lending().Bear(asset, rest)
	}
	s.Lending.RefreshRates()
}
