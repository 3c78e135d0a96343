package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// From protocol version 5 on, the supply that a queued payout takes remains a stake in its pool. The shares move from
// the account's position to the payout, and the coins from Cash to Reserved. They therefore secure no loan, and count
// in claims, cover and caps as an open payout does. Only interest and losses need to know about them.

// Events of a queued payout whose locked shares have lost value. Amount is what its account has added.
const (
	EventCoveredBySupply = "payout-covered-by-supply"
	EventCoveredByDebt   = "payout-covered-by-debt"
)

// Locked is the total of a pool's payouts that lock shares.
type Locked struct {
	Shares fixed.Int `cbor:"1,keyasint"` // They are not among the pool's SupplyShares.
	Amount fixed.Int `cbor:"2,keyasint"` // the part of Reserved that the shares will pay for, and Host.HeldForCollections
}

func (l *Locked) add(c *fixed.Calc, o core.Outflow) {
	l.Shares, l.Amount = c.Add(l.Shares, o.Shares), c.Add(l.Amount, o.FromSupply())
}

func (l *Locked) remove(c *fixed.Calc, o core.Outflow) {
	l.Shares, l.Amount = c.Sub(l.Shares, o.Shares), c.Sub(l.Amount, o.FromSupply())
}

// lock gives a new payout the shares that its acceptance has taken from the account.
func (s *State) lock(o *core.Outflow, shares fixed.Int) core.Code {
	if !s.Has(core.LockedWithdrawals) || shares.IsZero() {
		return core.OK
	}
	var c fixed.Calc
	p := s.Pools.At(o.Asset)
	o.Shares = shares
	p.Locked.add(&c, *o)
	s.Pools.Put(o.Asset, p)
	return core.CodeOf(&c)
}

// AcceptWithdrawal withdraws the amount of a new payout, or with all the whole supply, and locks the shares.
func (s *State) AcceptWithdrawal(o *core.Outflow, all bool) (code core.Code) {
	held := s.SupplyShares(o.Account, o.Asset)
	if o.Gross, code = s.Withdraw(o.Account, o.Asset, o.Gross, all); code != core.OK {
		return code
	}
	return s.lock(o, excessOver(held, s.SupplyShares(o.Account, o.Asset)))
}

// repayableBySupply returns the part of a debt that supply may repay. That leaves out the account's queued borrows,
// apart from one payout, because canceling them would return the supply without the losses in between.
func (s *State) repayableBySupply(id core.AccountID, pool string, debt fixed.Int, except uint64) fixed.Int {
	if !s.Has(core.LockedWithdrawals) {
		return debt
	}
	return excessOver(debt, s.Host.QueuedLoans(id, pool, except))
}

// Shortfall returns by how much losses have taken the value of a payout's shares below what they were to pay for.
// From protocol version 6 on it is zero once the payout has been planned, because the other lenders bear later losses.
func (s *State) Shortfall(o core.Outflow) fixed.Int {
	if o.Shares.IsZero() || s.Has(core.ExitAtPlan) && exited(o) {
		return fixed.Int{}
	}
	return excessOver(o.FromSupply(), sharesWorth(o.Shares, s.Pools.Row(o.Asset)))
}

// exited reports whether a payout has ever left the queue other than by a refund.
func exited(o core.Outflow) bool {
	return o.Binding != 0 || o.State != core.Queued && (o.State != core.Refunded || o.Batch != 0)
}

// Cover charges an account for the Shortfall of a payout that locks shares. It locks further shares of the account, and
// lends it the value of those that it lacks, which it reports. The caller stores the payout and checks the gates.
func (x *Execution) Cover(o *core.Outflow) (borrowed bool, code core.Code) {
	s := x.State
	s.Sync()
	if s.Shortfall(*o).IsZero() {
		return false, core.OK
	}
	a, p, _ := s.Book(o.Account, o.Asset)
	at := a.Position(o.Asset)
	var c fixed.Calc
	missing := c.Sub(c.MulDivCeil(o.FromSupply(), fixed.Ray, p.SupplyIndex), o.Shares)
	own := missing.Min(at.Supply)
	lent := c.MulDivCeil(c.Sub(missing, own), p.SupplyIndex, fixed.Ray)
	at.Supply, p.SupplyShares = c.Sub(at.Supply, own), c.Sub(p.SupplyShares, own)
	s.AddDebt(&c, a.ID, &at, &p, lent)
	o.Shares, p.Locked.Shares = c.Add(o.Shares, missing), c.Add(p.Locked.Shares, missing)
	if !own.IsZero() {
		x.Emit(core.Event{Name: EventCoveredBySupply, Account: a.ID, Asset: o.Asset, Outflow: o.ID, Amount: sharesWorth(own, &p).String()})
	}
	if !lent.IsZero() {
		x.Emit(core.Event{Name: EventCoveredByDebt, Account: a.ID, Asset: o.Asset, Outflow: o.ID, Amount: lent.String()})
	}
	code = s.Store(&c, a, at, p)
	s.RefreshRates()
	return !lent.IsZero(), code
}

// BurnLocked burns the shares of a payout that leaves the queue to be paid. The caller stores the payout.
func (x *Execution) BurnLocked(o *core.Outflow) core.Code {
	if _, code := x.Cover(o); code != core.OK { // Only a payout that a lost history has made can still be short.
		return code
	}
	s := x.State
	var c fixed.Calc
	p := s.Pools.At(o.Asset)
	p.Locked.remove(&c, *o)
	s.forfeitInterest(&c, o, &p)
	s.Pools.Put(o.Asset, p)
	s.RefreshRates()
	return core.CodeOf(&c)
}

// forfeitInterest gives the treasury what a payout's shares have earned in the queue. A withdrawal of everything
// therefore leaves no dust, and nobody earns interest on cash that they keep from borrowers.
func (s *State) forfeitInterest(c *fixed.Calc, o *core.Outflow, p *Pool) {
	earned := excessOver(o.Shares, c.MulDivCeil(o.FromSupply(), fixed.Ray, p.SupplyIndex))
	o.Shares, p.TreasuryShares = c.Sub(o.Shares, earned), c.Add(p.TreasuryShares, earned)
	s.recordShares(&p.Treasury.Interest, earned, p)
}

// unlock returns the shares of a refunded payout to its account, and their coins to the pool's cash.
func (s *State) unlock(o core.Outflow) core.Code {
	a, p, _ := s.Book(o.Account, o.Asset)
	at := a.Position(o.Asset)
	var c fixed.Calc
	p.Locked.remove(&c, o)
	if s.Has(core.ExitAtPlan) {
		s.forfeitInterest(&c, &o, &p)
	}
	at.Supply, p.SupplyShares = c.Add(at.Supply, o.Shares), c.Add(p.SupplyShares, o.Shares)
	p.Cash, p.Reserved = c.Add(p.Cash, o.FromSupply()), c.Sub(p.Reserved, o.FromSupply())
	if o.ID < p.Impaired.First {
		a, p = heldAtFreeze(&c, a, p, o.Shares)
	}
	code := s.Store(&c, a, at, p)
	s.returned(o, o.FromSupply())
	return code
}
