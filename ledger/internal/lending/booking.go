package lending

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// This file books bad debt from protocol version 4 on (docs/protocol/losses.md). writeoff.go has
// the rules of the earlier versions.

// EventBadDebtShared is emitted when a pool's lenders bear bad debt. Its Amount is their part of the
// loss, and its Note is the new supply index.
const EventBadDebtShared = "bad-debt-shared"

const (
	// toleratedBps is the part of a debt that may stay uncovered while funds are in transit.
	// Otherwise the interest on the covered debt would be booked at every accrual.
	toleratedBps = 10

	// dustBps is the part of a debt below which supply without a reliable price defers no booking.
	dustBps = 100

	// A deposit gets amount/index shares, which must fit into 128 bits. At the lowest index, that
	// allows 3·10²⁹ base units. One booking takes only part of the way there, so that the lenders
	// who refill an emptied pool can bear losses too.
	maxIndexFall        = 1_000_000
	minSupplyIndexInRay = 1_000_000_000_000_000_000 // 10⁻⁹
)

// HasSeizableSupply reports whether a booking has to wait for a liquidator: the account has final supply
// of at least one base unit. Dust without a reliable price does not count, because nobody can seize it
// and anybody can send it. The coins of an escrow count for as long as they can be collected.
func (s *State) HasSeizableSupply(a accounts.Account) bool {
	return s.Host.Escrowed(a.ID).Secures || slices.ContainsFunc(a.Positions, func(at accounts.Position) bool {
		p := s.Pools.Row(at.Pool)
		if sharesWorth(s.Collateral(a, at), p).IsZero() {
			return false
		}
		if p.Paused || s.liquidationPriceCode(at.Pool) == core.OK { // A pause may mean that the price is wrong.
			return true
		}
		h, code := s.WeighAccount(a, Generous)
		l := s.EmptyLeg(at.Pool, Generous)
		value, err := l.CollValue(sharesWorth(at.Supply, p))
		return code != core.OK || err != nil || !fixed.Product(value, fixed.Bps).Less(fixed.Product(h.DebtValue, fixed.New(dustBps)))
	})
}

// HasFinalSupply is HasSeizableSupply without the exception for dust.
func (s *State) HasFinalSupply(id core.AccountID) bool {
	a := s.Accounts.At(id)
	return slices.ContainsFunc(a.Positions, func(at accounts.Position) bool {
		return !sharesWorth(s.Collateral(a, at), s.Pools.Row(at.Pool)).IsZero()
	})
}

// BookLoss books the part of an account's debt that its funds in transit do not cover, and returns
// it by pool. The pools must be synced, and the account must have no seizable supply. Its other supply
// counts as in transit without being listed.
func (x *Execution) BookLoss(id core.AccountID, inTransit map[string]fixed.Int) []BadDebt {
	s := x.State
	var c fixed.Calc
	r := s.recoveryOf(id)
	lost := s.uncoveredDebt(&c, s.Accounts.At(id), inTransit, &r)
	for i := range lost {
		x.writeOffShares(&c, id, &lost[i])
		e := r.entry(lost[i].Pool)
		e.Lost = c.Add(e.Lost, lost[i].Debt)
	}
	if err := c.Err(); err != nil { // These are parts of amounts that the pools hold, and their values.
		panic(fmt.Sprintf("book the loss of account %s: %v", id, err))
	}
	if len(lost) > 0 || !s.Recoveries.Has(id) {
		s.coverPresentFunds(id, &r)
	}
	s.Recoveries.Put(id, r)
	s.DropEmpty(id)
	s.RefreshRates()
	return lost
}

// uncoveredDebt returns the DebtShares to write off in each pool. Funds cover the debt in their own
// asset first, and the same fraction of every other debt with the rest.
func (s *State) uncoveredDebt(c *fixed.Calc, a accounts.Account, inTransit map[string]fixed.Int, r *Recovery) (lost []BadDebt) {
	type debt struct {
		pool        string
		atPar, open fixed.Int
	}
	var debts []debt
	var spareValue, openValue, debtValue fixed.Int
	waiting := false
	for pool, p := range s.Pools.Rows() {
		at := a.Position(pool)
		owed, funds := c.MulDivCeil(at.Debt, s.DebtIndex(a.ID, p), fixed.Ray), c.Add(inTransit[pool], sharesWorth(at.Supply, p))
		if owed.IsZero() && funds.IsZero() {
			continue
		}
		prices := s.assessedPrices(pool, r.entry(pool))
		d := debt{pool: pool, atPar: owed.Min(funds), open: excessOver(owed, funds)}
		spareValue = c.Add(spareValue, c.Int(prices.CollValue(excessOver(funds, owed))))
		openValue, debtValue = c.Add(openValue, c.Int(prices.DebtValue(d.open))), c.Add(debtValue, c.Int(prices.DebtValue(owed)))
		debts, waiting = append(debts, d), waiting || !funds.IsZero()
	}
	short := excessOver(openValue, spareValue)
	if short.IsZero() || waiting && short.Less(c.MulDivCeil(debtValue, fixed.New(toleratedBps), fixed.Bps)) {
		return nil
	}
	for _, d := range debts {
		if !d.open.IsZero() {
			covered := c.Add(d.atPar, c.MulDivFloor(d.open, spareValue, openValue))
			kept := c.MulDivFloor(covered, fixed.Ray, s.DebtIndex(a.ID, s.Pools.Row(d.pool)))
			lost = append(lost, BadDebt{Pool: d.pool, Shares: c.Sub(a.Position(d.pool).Debt, kept)})
		}
	}
	return lost
}

// assessedPrices returns an empty leg with the prices that favor the borrower among the last ones,
// those before a suspect jump, and those of the first assessment, which it records in e.
func (s *State) assessedPrices(pool string, e *RecoveryEntry) Leg {
	p, price := s.Pools.Row(pool), s.Prices.At(pool)
	if s.Suspected(price) {
		price.Low, price.High = price.Low.Max(price.SusLow), price.High.Min(price.SusHigh)
	}
	if e.High.IsZero() {
		e.Low, e.High = price.Low, price.High
	}
	price.Low, price.High = price.Low.Max(e.Low), price.High.Min(e.High)
	return s.Quote(p, price, AsClosed).Empty
}

// WriteOffAbove books the part of an account's debt in a pool that exceeds a limit as a loss, which is never recovered.
func (x *Execution) WriteOffAbove(id core.AccountID, pool string, limit fixed.Int) core.Code {
	s := x.State
	s.Sync()
	var c fixed.Calc
	kept := c.MulDivFloor(limit, fixed.Ray, s.DebtIndex(id, s.Pools.Row(pool)))
	if bad := (BadDebt{Pool: pool, Shares: excessOver(s.Accounts.At(id).Position(pool).Debt, kept)}); !bad.Shares.IsZero() {
		x.writeOffShares(&c, id, &bad)
		x.Emit(core.Event{Name: EventWrittenOff, Account: id, Asset: pool, Amount: bad.Debt.String()})
	}
	return core.CodeOf(&c)
}

// writeOffShares removes bad.Shares from an account's debt, has the loss paid, and completes bad.
func (x *Execution) writeOffShares(c *fixed.Calc, id core.AccountID, bad *BadDebt) {
	s := x.State
	a, p, _ := s.Book(id, bad.Pool)
	at, custodyDeficit := a.Position(bad.Pool), p.Deficit
	bad.Debt = c.MulDivCeil(bad.Shares, s.DebtIndex(id, &p), fixed.Ray)
	s.burnDebt(c, id, &at, &p, bad.Shares)
	if at.Debt.IsZero() {
		bad.Shares = fixed.Int{}
	}
	bad.Covered = p.burnTreasury(c, bad.Debt)
	p.Deficit = c.Add(p.Deficit, c.Sub(bad.Debt, bad.Covered)) // Insurers and bonds pay against the Deficit.
	s.Record(&p.Treasury.Losses, bad.Debt)
	if s.Store(c, a, at, p) != core.OK {
		return
	}
	if rest := c.Sub(bad.Debt, bad.Covered); !rest.IsZero() { // Lenders pay at once, so bonds cannot wait for fresh prices.
		x.takeOver(bad.Pool, x.payInPool(bad.Pool, rest), s.roomForDebt)
	}
	x.shareLoss(c, bad.Pool, excessOver(s.Pools.Row(bad.Pool).Deficit, custodyDeficit))
}

// burnTreasury burns TreasuryShares for at most an amount, and returns what they were worth.
func (p *Pool) burnTreasury(c *fixed.Calc, most fixed.Int) fixed.Int {
	paid := most.Min(p.TreasuryBalance())
	p.TreasuryShares = excessOver(p.TreasuryShares, c.MulDivCeil(paid, fixed.Ray, p.SupplyIndex))
	p.Uninsured = p.Uninsured.Min(p.TreasuryShares) // Otherwise a later recovery would be swept as insurance.
	return paid
}

// shareLoss takes a loss out of a pool's Deficit by lowering the supply index. What the index cannot
// bear stays in the Deficit.
func (x *Execution) shareLoss(c *fixed.Calc, pool string, loss fixed.Int) {
	s := x.State
	p := s.Pools.At(pool)
	shares := p.allShares(c)
	if loss.IsZero() || shares.IsZero() {
		return
	}
	lowest := c.DivFloor(p.SupplyIndex, fixed.New(maxIndexFall)).Max(fixed.New(minSupplyIndexInRay))
	fall := excessOver(p.SupplyIndex, lowest)
	if most := c.MulDivFloor(shares, fall, fixed.Ray); loss.Less(most) {
		fall = c.MulDivCeil(loss, fixed.Ray, shares)
	} else if loss = most; loss.IsZero() {
		return
	}
	index := c.Sub(p.SupplyIndex, fall)
	if p.Impaired.Open { // The deficit limits shrink with the balances, or the first to withdraw would escape.
		p.Impaired.Index = c.MulDivFloor(p.Impaired.Index, index, p.SupplyIndex)
		p.Impaired.Claims = c.MulDivFloor(p.Impaired.Claims, index, p.SupplyIndex)
	}
	p.SupplyIndex, p.Deficit = index, c.Sub(p.Deficit, loss)
	s.Pools.Put(pool, p)
	s.Accounts.Unmark()
	x.Emit(core.Event{Name: EventBadDebtShared, Asset: pool, Amount: loss.String(), Note: index.String()})
}
