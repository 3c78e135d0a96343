package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// This file states what each kind of deposit has to achieve. quoteDeposit turns that into the
// amount to send. Values are at the current prices.

// QuoteMinimumDeposit returns the smallest transfer that gets a deposit credited at an account's
// address, together with what waits there. The account "" stands for a new one.
func (s *State) QuoteMinimumDeposit(id AccountID, asset string, purpose Purpose, sighted []Sighted) DepositQuote {
	q := s.quoteDeposit(id, asset, purpose, depositGoal{}, depositGoal{}, sighted)
	q.Send = q.Minimum
	return q
}

// QuoteRepayment returns what ends an account's debt in a pool.
func (s *State) QuoteRepayment(id AccountID, pool string, sighted []Sighted) DepositQuote {
	debt, code := s.FullRepay(id, pool, 0)
	if code != OK {
		return DepositQuote{Code: code}
	}
	a, _ := s.Asset(pool)
	later := s.withMostInterest(pool, debt, a.Chain)
	var elsewhere pendingDeposits
	if s.Version >= 3 && !s.Pools.at(pool).Param.SameAsset { // Deposits to the supply address repay too.
		at, _ := s.AddressOf(id, a.Chain, PurposeSupply)
		now, worst, _ := s.depositTermsAt(a, at.Address, PurposeRepay)
		elsewhere = s.pendingDeposits(id, a, PurposeSupply, sighted)
		expected, _ := elsewhere.outcome(now)
		certain, _ := elsewhere.outcome(worst)
		debt, later = subFloored(debt, expected.net), subFloored(later, certain.net)
	}
	q := s.quoteDeposit(id, pool, PurposeRepay, depositGoal{net: debt}, depositGoal{net: later}, sighted)
	q.Incoming = addCapped(q.Incoming, elsewhere.total)
	return q
}

// withMostInterest bounds a debt at the moment when a quoted deposit on a chain is credited. It
// uses the pool's highest rate, because other borrowers can raise the rate at any time.
func (s *State) withMostInterest(pool string, debt fixed.Int, chain string) fixed.Int {
	p := s.Pools.at(pool).Param
	var c fixed.Calc
	x := c.MulDivCeil(fixed.New(p.Base+p.S1+p.S2), c.Mul(lending.RayPerBps, fixed.New(quoteSeconds+creditSeconds(chain))), lending.Year)
	growth := c.Add(x, c.MulDivCeil(x, x, fixed.Ray)) // e^x − 1 ≤ x + x² for x ≤ 1
	if later := c.Add(debt, c.MulDivCeil(debt, growth, fixed.Ray)); c.Err() == nil {
		return later
	}
	return debt
}

// QuoteLoanCollateral returns what gets a waiting simple loan granted. That is the signed
// collateral, and more if fees or prices would leave the loan above its loan-to-value limits.
func (s *State) QuoteLoanCollateral(id AccountID, sighted []Sighted) DepositQuote {
	v, l := s.synced(id), s.Loans.at(id)
	p := v.Pools.at(l.CollateralPool)
	goal := depositGoal{net: s.LoanMissing(id)}
	if s.Version >= 3 { // Fees count towards the signed collateral.
		goal = depositGoal{gross: goal.net}
	}
	goalNow := goal
	collateral, debt := v.lending().EmptyLeg(l.CollateralPool, lending.Cautious), v.lending().EmptyLeg(l.Pool, lending.Cautious)
	var c fixed.Calc
	// Shares are rounded against the account twice on each side, by less than one share each time.
	held := c.MulDivFloor(v.lending().SupplyShares(id, l.CollateralPool), p.SupplyIndex, fixed.Ray)
	value := c.Int(debt.DebtValue(c.Add(l.Amount, c.MulDivCeil(fixed.New(1), v.Pools.at(l.Pool).BorrowIndex, fixed.Ray))))
	needed := collateral.UnitsWorth(&c, c.MulDivCeil(value, fixed.Bps, fixed.New(min(collateral.LTV, l.LTV+s.Params.LoanSlippageBps))))
	if c.Err() == nil && held.Less(needed) { // The calculation fails without a price.
		goalNow.net = goalNow.net.Max(c.Sub(needed, held))
		goal.net = goal.net.Max(addCapped(c.Sub(needed, held), lending.ShareRounding(p)))
	}
	q := s.quoteSupply(id, l.CollateralPool, goalNow, goal, sighted)
	last := l.Until - min(l.Until, creditSeconds(p.Chain)*1000)
	q.Until = max(min(q.Until, last), s.Millis)
	return q
}

// QuoteTopUp returns the deposit of an asset that raises an account's health factor to a target,
// in basis points, once all its deposits are final. It returns false if the account is there
// already, or if the asset cannot get it there.
func (s *State) QuoteTopUp(id AccountID, pool string, targetBps uint64, sighted []Sighted) (DepositQuote, bool) {
	v := s.synced(id)
	a, p := v.Accounts.at(id), v.Pools.at(pool)
	a.Unfinal = nil
	legs, code := v.lending().Legs(a, lending.AsClosed)
	if code != OK {
		return DepositQuote{}, false
	}
	var c fixed.Calc
	collateral := v.lending().EmptyLeg(pool, lending.AsClosed)
	missing := func() fixed.Int {
		h, err := lending.SumUp(legs)
		target := fixed.Product(h.DebtValue, fixed.New(targetBps))
		if err != nil || !h.SumLT.Less(target) {
			return fixed.Int{}
		}
		gap := c.Narrow(target.Sub(h.SumLT))
		return collateral.UnitsWorth(&c, c.MulDivCeil(gap, fixed.New(1), fixed.New(collateral.LT)))
	}
	now := missing()
	for i := range legs {
		legs[i].Debt = v.withMostInterest(legs[i].Pool, legs[i].Debt, p.Chain)
	}
	later := addCapped(missing(), lending.ShareRounding(p))
	if c.Err() != nil || now.IsZero() {
		return DepositQuote{}, false
	}
	return s.quoteSupply(id, pool, depositGoal{net: now}, depositGoal{net: later}, sighted), true
}

// quoteSupply is quoteDeposit for a supply address. It also tries whether the pool accepts the deposit.
func (s *State) quoteSupply(id AccountID, pool string, goalNow, goal depositGoal, sighted []Sighted) DepositQuote {
	q := s.quoteDeposit(id, pool, PurposeSupply, goalNow, goal, sighted)
	if q.Code == OK && !q.Send.IsZero() {
		var reason string
		amount := subFloored(addCapped(q.Send, q.Incoming), q.Fee).Max(s.leastSupply(pool))
		if reason, q.Code = s.scratch(id).View().lending().Supply(id, pool, amount); reason != "" {
			q.Code = Code(reason)
		}
	}
	return q
}
