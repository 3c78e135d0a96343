package lending

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// EventLossRecovered is emitted when funds that were in transit at a booking move to the treasury.
// Its Note is the balance that they left: RecoveredSupply or RecoveredSuspense.
const EventLossRecovered = "loss-recovered"

// The notes of EventLossRecovered.
const (
	RecoveredSupply   = "supply"
	RecoveredSuspense = "suspense"
)

// Recovery is the record of an account that had funds in transit when its debt was assessed
// (docs/protocol/losses.md, section 4).
type Recovery struct {
	Millis      uint64          `cbor:"1,keyasint"` // deposits that were attested by this ledger time were in transit
	NextOutflow uint64          `cbor:"2,keyasint"` // payouts below this ID were in transit
	Entries     []RecoveryEntry `cbor:"3,keyasint"` // ascending by pool
}

// RecoveryEntry is one pool's part of a Recovery. Amounts are base units.
type RecoveryEntry struct {
	Pool string    `cbor:"1,keyasint"`
	Lost fixed.Int `cbor:"2,keyasint"` // booked and not recovered

	// Arrived is the part of Held that came from funds in transit. Whatever leaves the account is
	// taken from that part first, so that later deposits are never recovered.
	Arrived fixed.Int `cbor:"3,keyasint"`
	Held    fixed.Int `cbor:"4,keyasint"` // the account's supply and suspended balance at its last change

	// The prices of the first assessment, USD · 10⁸. A later low does not book more of the covered debt.
	Low  fixed.Int `cbor:"5,keyasint"`
	High fixed.Int `cbor:"6,keyasint"`
}

// recoveryOf returns a copy of an account's record that can be changed.
func (s *State) recoveryOf(id core.AccountID) Recovery {
	r := s.Recoveries.At(id)
	r.Entries = slices.Clone(r.Entries)
	return r
}

// entry returns a pool's entry, which it adds if necessary. The pointer is valid until the next call.
func (r *Recovery) entry(pool string) *RecoveryEntry {
	i, found := slices.BinarySearchFunc(r.Entries, pool, func(e RecoveryEntry, pool string) int { return strings.Compare(e.Pool, pool) })
	if !found {
		r.Entries = slices.Insert(r.Entries, i, RecoveryEntry{Pool: pool})
	}
	return &r.Entries[i]
}

func (r Recovery) hasLoss() bool {
	return slices.ContainsFunc(r.Entries, func(e RecoveryEntry) bool { return !e.Lost.IsZero() })
}

// heldIn is an account's supply and suspended balance of one asset.
func (s *State) heldIn(id core.AccountID, pool string) fixed.Int {
	return saturatingSum(sharesWorth(s.SupplyShares(id, pool), s.Pools.Row(pool)), s.Suspense.At(id+"/"+pool).Amount)
}

// coverPresentFunds extends a record to everything that the account holds or awaits now.
func (s *State) coverPresentFunds(id core.AccountID, r *Recovery) {
	r.Millis, r.NextOutflow = s.Millis, *s.NextOutflow
	for pool := range s.Pools.Rows() {
		if held := s.heldIn(id, pool); !held.IsZero() {
			e := r.entry(pool)
			e.Arrived, e.Held = held, held
		}
	}
	s.noteHoldings(id, r)
}

// noteHoldings brings Held and Arrived up to date.
func (s *State) noteHoldings(id core.AccountID, r *Recovery) {
	for i := range r.Entries {
		e := &r.Entries[i]
		held := s.heldIn(id, e.Pool)
		e.Arrived, e.Held = excessOver(e.Arrived, excessOver(e.Held, held)), held
	}
}

// ExpectArrival is called before funds that were in transit are credited or refunded to an account
// with a Recovery. The function that it returns is called afterwards.
func (s *State) ExpectArrival(id core.AccountID, pool string) (arrived func()) {
	s.Sync()
	r := s.recoveryOf(id)
	r.entry(pool)
	s.noteHoldings(id, &r)
	return func() {
		e := r.entry(pool)
		held := s.heldIn(id, pool)
		e.Arrived, e.Held = saturatingSum(e.Arrived, excessOver(held, e.Held)), held
		s.Recoveries.Put(id, r)
	}
}

// HoldsRecoverable reports whether an account holds funds that a booked loss has a claim on.
func (s *State) HoldsRecoverable(id core.AccountID) bool {
	r := s.Recoveries.Row(id)
	return r != nil && r.hasLoss() && slices.ContainsFunc(r.Entries, func(e RecoveryEntry) bool { return !e.Arrived.IsZero() })
}

// AwaitsRecovery reports whether funds may still arrive for a booked loss of an account. It must not
// borrow meanwhile, because they would repay the new loan instead.
func (s *State) AwaitsRecovery(id core.AccountID) bool { return s.Recoveries.At(id).hasLoss() }

// BarsClaims reports whether an account owes more than all of its supply is worth, even at generous
// prices. Its suspended balances must then stay, whatever caused the debt, or lenders would pay for them.
func (s *State) BarsClaims(id core.AccountID) bool {
	a := s.Accounts.At(id)
	if !s.Has(core.BookedLosses) || !a.Indebted() {
		return false
	}
	legs, code := s.Legs(a, Generous)
	b, err := BackingOf(legs)
	return code == core.OK && err == nil && b.Supply.Less(b.Debt) || s.owesBesideEscrow(a)
}

// Recalls reports whether a payout should come back, because it covers debt or a booked loss.
func (s *State) Recalls(o core.Outflow) bool {
	if o.Kind == core.OutflowRefund && s.BarsClaims(o.Account) {
		return true
	}
	r := s.Recoveries.Row(o.Account)
	return r != nil && o.ID < r.NextOutflow && (r.hasLoss() || !s.HasSeizableSupply(s.Accounts.At(o.Account)))
}

// Recover updates the record of an account that may have changed, and collects what is due once the
// account has no debt. It deletes the record when nothing more can be recovered. awaited indicates whether
// some of the funds are still in transit.
func (x *Execution) Recover(id core.AccountID, awaited bool) {
	s := x.State
	r, indebted := s.recoveryOf(id), s.Accounts.At(id).Indebted()
	s.noteHoldings(id, &r)
	if h, code := s.WeighAccount(s.Accounts.At(id), AsClosed); code == core.OK && h.Healthy() {
		for i := range r.Entries { // The next assessment is a first one again.
			r.Entries[i].Low, r.Entries[i].High = fixed.Int{}, fixed.Int{}
		}
	}
	if s.Recoveries.Put(id, r); !indebted && s.HoldsRecoverable(id) {
		s.Sync()
		r = s.recoveryOf(id)
		x.collect(id, &r)
		s.Recoveries.Put(id, r)
		s.RefreshRates()
	}
	if !indebted && !r.hasLoss() || !awaited && !s.HoldsRecoverable(id) {
		s.Recoveries.Delete(id)
	}
}

// collect moves the arrived funds to the treasuries, up to the loss: first those in the lost asset
// itself, and then the others if a liquidation could rely on their prices.
func (x *Execution) collect(id core.AccountID, r *Recovery) {
	s := x.State
	var c fixed.Calc
	for i := range r.Entries {
		e := &r.Entries[i]
		amount := e.Arrived.Min(e.Lost)
		e.Lost = c.Sub(e.Lost, amount)
		x.forfeit(&c, id, e, amount)
	}
	for i := range r.Entries {
		for j := range r.Entries {
			funds, loss := &r.Entries[i], &r.Entries[j]
			if funds.Arrived.IsZero() || loss.Lost.IsZero() || !s.Seizable(funds.Pool) || !s.Seizable(loss.Pool) {
				continue
			}
			from, to := s.EmptyLeg(funds.Pool, AsClosed), s.EmptyLeg(loss.Pool, AsClosed)
			unitOfFunds, unitOfLoss := fixed.Product(from.High, c.Pow10(to.Decimals)), fixed.Product(to.Low, c.Pow10(from.Decimals))
			amount := c.Narrow(fixed.WideFloor(loss.Lost.Wide(), unitOfLoss, unitOfFunds))
			paid := loss.Lost
			if funds.Arrived.Less(amount) {
				amount = funds.Arrived
				paid = c.Narrow(fixed.WideCeil(amount.Wide(), unitOfFunds, unitOfLoss))
			}
			loss.Lost = excessOver(loss.Lost, paid)
			x.forfeit(&c, id, funds, amount)
		}
	}
	if err := c.Err(); err != nil {
		panic(fmt.Sprintf("recover the loss of account %s: %v", id, err))
	}
}

// forfeit moves an amount of the arrived funds to their pool's treasury. The treasury's statement does
// not record it, so it never becomes payable.
func (x *Execution) forfeit(c *fixed.Calc, id core.AccountID, e *RecoveryEntry, amount fixed.Int) {
	s, key := x.State, id+"/"+e.Pool
	if amount.IsZero() {
		return
	}
	a, p, _ := s.Book(id, e.Pool)
	at, suspense := a.Position(e.Pool), s.Suspense.At(key)
	suspended := amount.Min(suspense.Amount)
	if !suspended.IsZero() {
		p.Suspended, p.Cash = c.Sub(p.Suspended, suspended), c.Add(p.Cash, suspended)
		p.TreasuryShares = c.Add(p.TreasuryShares, c.MulDivFloor(suspended, fixed.Ray, p.SupplyIndex))
		if suspense.Amount = c.Sub(suspense.Amount, suspended); suspense.Amount.IsZero() {
			s.Suspense.Delete(key)
		} else {
			s.Suspense.Put(key, suspense)
		}
		x.Emit(core.Event{Name: EventLossRecovered, Account: id, Asset: e.Pool, Amount: suspended.String(), Note: RecoveredSuspense})
	}
	if supplied := c.Sub(amount, suspended); !supplied.IsZero() {
		shares := c.MulDivCeil(supplied, fixed.Ray, p.SupplyIndex).Min(at.Supply)
		at.Supply, p.SupplyShares, p.TreasuryShares = c.Sub(at.Supply, shares), c.Sub(p.SupplyShares, shares), c.Add(p.TreasuryShares, shares)
		x.Emit(core.Event{Name: EventLossRecovered, Account: id, Asset: e.Pool, Amount: supplied.String(), Note: RecoveredSupply})
	}
	s.Store(c, a, at, p)
	e.Arrived, e.Held = c.Sub(e.Arrived, amount), s.heldIn(id, e.Pool)
}

// CheckRecoveries verifies the form of the records.
func (s *State) CheckRecoveries() error {
	for id, r := range s.Recoveries.All() {
		for i, e := range r.Entries {
			if !s.Has(core.BookedLosses) || !s.Pools.Has(e.Pool) || i > 0 && r.Entries[i-1].Pool >= e.Pool {
				return fmt.Errorf("%w: account %s: invalid recovery %+v under protocol version %d", errLending, id, r, s.Version)
			}
		}
	}
	return nil
}
