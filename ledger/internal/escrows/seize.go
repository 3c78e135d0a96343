package escrows

import (
	"errors"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

const (
	// CosignMillis is how long the guardians have to sign a collection before the liquidation is undone.
	CosignMillis = core.HourMillis
	// dueGraceBlocks bounds how long an outage, or a repayment that is not final, delays the liquidation of a due loan.
	dueGraceBlocks = 144
	// heldGraceBlocks is the bound for a final repayment that the cluster has not credited yet. It leaves liquidators
	// the other half of the time before the exit.
	heldGraceBlocks = escrow.ExitDelay / 2
	// heldShareBps is the part of the debt that such a repayment must cover. The debt grows while the repayment waits,
	// and the remaining 2% are the interest of those 15 days at 49% a year.
	heldShareBps = 9_800
)

func (s *State) holdsRepayment(id core.AccountID, pool string) bool {
	return !fixed.Product(s.Host.Held(id, pool), fixed.Bps).Less(fixed.Product(s.lending().Owed(id, pool), fixed.New(heldShareBps)))
}

// Quote computes the liquidation of an escrow loan, without its liquidator and payee. The pools must be synced.
func (s *State) Quote(e Escrow) (Collection, core.Code) {
	t, l, tip := e.Contract.Terms, s.lending(), s.tip()
	if e.Phase != Active || tip >= t.Exit {
		return Collection{}, core.NotAllowed
	}
	if s.standsStill(e) {
		return Collection{}, core.Halted
	}
	due, overdue := tip >= t.Due(), tip >= t.Due()+dueGraceBlocks
	if code := l.SparesEscrow(e.ID(), t.Asset, due); code != core.OK {
		return Collection{}, code
	}
	if due && (!overdue && s.Host.InGrace(e.ID()) || tip < t.Due()+heldGraceBlocks && s.holdsRepayment(e.ID(), t.Asset)) {
		return Collection{}, core.Grace
	}
	asset := l.EmptyLeg(t.Asset, lending.AsClosed)
	c := Collection{
		Coins: e.Counted, Debt: l.Owed(e.ID(), t.Asset), Height: tip,
		Prices: escrow.Prices{Bitcoin: l.EmptyLeg(core.BtcAsset, lending.AsClosed).Low, Asset: asset.High, Decimals: asset.Decimals},
	}
	z, err := t.Seize(c.Coins, c.Debt, tip, c.Prices)
	switch {
	case errors.Is(err, escrow.ErrHealthy):
		return c, core.Healthy
	case errors.Is(err, escrow.ErrNoCollateral):
		return c, core.NoCollateral
	case err != nil:
		return c, core.Arith
	}
	if coming := l.OnTheWay(e.ID(), t.Asset); !coming.IsZero() && !overdue {
		rest, _ := fixed.Sub(c.Debt, coming.Min(c.Debt))
		if _, err := t.Seize(c.Coins, rest, tip, c.Prices); errors.Is(err, escrow.ErrHealthy) {
			return c, core.Grace
		}
	}
	c.Sats, c.Repaid = z.Sats, z.Repaid
	return c, core.OK
}

// Seize applies a Liquidate request to an escrow loan. The liquidator repays the debt at once, and the
// guardians are asked to sign the collection. refused means that parsing has rejected the payee.
func (x *Execution) Seize(r *address.Command, refused bool) core.Code {
	s, actor := x.State, core.Hex16(r.Account)
	e, payee := s.Escrows.At(core.Hex16(r.Borrower)), r.AutoWithdrawTo
	t := e.Contract.Terms
	switch {
	case e.Phase != Active || !r.Amount.Max || r.Pool != t.Asset || r.CollateralPool != core.BtcAsset:
		return core.NotAllowed
	case refused || payee.Address == "" || s.Payouts.RefusedDestination(actor, payee):
		return core.DestinationRefused
	case !s.Payouts.Payouts.At(actor).Allows(payee.String(), s.Millis):
		return core.DestinationNotList
	}
	s.lending().Sync()
	c, code := s.Quote(e)
	if code != core.OK {
		return code
	}
	spend, err := e.Contract.Collection(c.Coins, payee.Address, c.Sats)
	if err != nil {
		return core.DestinationRefused
	}
	if c.Suspended, c.Impairment, code = s.lending().RepayForBorrower(actor, e.ID(), t.Asset, c.Repaid); code != core.OK {
		return code
	}
	c.Liquidator, c.Payee, c.TxID, c.Deadline = actor, payee.Address, spend.TxID(), s.Millis+CosignMillis
	e.Phase, e.Collection, e.Look = Seized, &c, c.Deadline
	s.put(e)
	x.Host.Keep(actor)
	x.Emit(core.Event{Name: EventSeized, Account: e.ID(), Asset: t.Asset, Amount: c.Repaid.String(), Note: c.TxID})
	x.Emit(core.Event{Name: EventSeizes, Account: actor, Asset: t.Asset, Amount: c.Repaid.String(), Note: c.TxID})
	return s.lending().RefreshRates()
}

// LiquidatedBy returns the SEIZED and COLLECTING escrows whose liquidator is the given account.
func (s *State) LiquidatedBy(liquidator core.AccountID) (open []Escrow) {
	for _, id := range s.Collections.All() {
		if e := s.Escrows.At(id); e.Collection.Liquidator == liquidator {
			open = append(open, e)
		}
	}
	return open
}

// ServesLoss reports whether an escrow's collection was open when its liquidator's own debt was assessed. A loss
// that was booked then has a claim on its refund.
func (s *State) ServesLoss(e Escrow) bool {
	r := s.lending().Recoveries.Row(e.Collection.Liquidator)
	return r != nil && e.Collection.Deadline-CosignMillis <= r.Millis
}

// undo refunds the liquidator of a collection that will not confirm, and restores the debt. Repayments that have
// arrived in the meantime pay that debt first.
func (x *Execution) undo(e Escrow) {
	s, c, asset := x.State, e.Collection, e.Contract.Terms.Asset
	if s.ServesLoss(e) {
		defer s.lending().ExpectArrival(c.Liquidator, asset)()
	}
	s.lending().UndoRepayment(c.Liquidator, e.ID(), asset, c.Repaid, c.Suspended, c.Impairment)
	s.dropBatch(&e)
	e.Phase, e.Collection, e.Look = Active, nil, 0
	s.put(e)
	x.Emit(core.Event{Name: EventUndone, Account: e.ID(), Asset: asset, Amount: c.Repaid.String(), Note: c.TxID})
	x.Emit(core.Event{Name: EventRefunded, Account: c.Liquidator, Asset: asset, Amount: c.Repaid.String(), Note: c.TxID})
	x.applySuspense(e)
}

// applySuspense repays a loan with the account's claimable balance of the borrowed asset.
func (x *Execution) applySuspense(e Escrow) {
	if asset := e.Contract.Terms.Asset; x.State.Payouts.Suspense.Has(e.ID() + "/" + asset) {
		x.lending().Pledge(e.ID(), asset, x.State.Millis)
	}
}

// collected closes an escrow whose collection is final.
func (x *Execution) collected(e Escrow) {
	c := *e.Collection
	c.Guardians, c.Cluster, e.Collection = nil, nil, &c
	x.Emit(core.Event{Name: EventCollected, Account: c.Liquidator, Asset: core.BtcAsset, Amount: fixed.New(c.Sats).String(), Note: c.TxID})
	x.State.lending().ReleaseRepayment(e.Contract.Terms.Asset, c.Suspended.Amount)
	x.close(e, EndCollected)
	x.Host.Keep(c.Liquidator) // Writing the account ends the wait of a loss that this collection served.
	x.Host.BookLoss(e.ID())
	x.Host.BookLoss(c.Liquidator)
}

// expire ends a loan whose coins can no longer be collected. It refunds a liquidator and writes off the debt.
func (x *Execution) expire(e Escrow, why Ending) {
	s := x.State
	if e.Liquidating() {
		x.undo(e)
		e = s.Escrows.At(e.ID())
	}
	e.Phase, e.Ending = Expired, why
	s.unwatch(e)
	x.Emit(core.Event{Name: EventExpired, Account: e.ID(), Note: string(why)})
	x.Host.BookLoss(e.ID())
}
