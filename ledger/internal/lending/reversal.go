package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Bitcoin is credited before it is final, so that a repayment counts sooner. From protocol version 6 on, that credit pays
// for nothing that leaves its account. The rule looks at the account as a reversal would leave it, and does not trace
// what each deposit has paid for. A stranger's gift therefore changes nothing: it adds as much as its reversal takes.

// unfinalDustBps is the part of a balance up to which a request for all of it leaves out what is not final.
const unfinalDustBps = 1_000

// UnfinalCredit is the total of an account's deposits that a reorganization can still reverse.
type UnfinalCredit struct {
	Pool     string
	Amount   fixed.Int
	Deposits uint64
	Height   uint64 // of the newest one
}

// In returns the amount of the credit in a pool.
func (u UnfinalCredit) In(pool string) fixed.Int {
	if u.Pool != pool {
		return fixed.Int{}
	}
	return u.Amount
}

// beyondRounding returns the credit less what its deposits may have lost when they became shares.
func (s *State) beyondRounding(u UnfinalCredit) fixed.Int {
	var c fixed.Calc
	p := s.Pools.Row(u.Pool)
	share := c.MulDivCeil(p.BorrowIndex.Max(p.SupplyIndex), fixed.New(1), fixed.Ray)
	return excessOver(u.Amount, c.Mul(c.Add(share, fixed.New(1)), fixed.New(u.Deposits)))
}

// Reversed returns an account as the reversal of some credit would leave it, and whether that adds to its debt.
// A reversal takes the suspended balance first, then the supply, and the rest becomes debt.
func (s *State) Reversed(id core.AccountID, u UnfinalCredit) (a accounts.Account, owes bool) {
	if u.Deposits == 0 {
		return s.Accounts.At(id), false
	}
	var c fixed.Calc // These are amounts that the pool has held.
	a, p, _ := s.Book(id, u.Pool)
	at := a.Position(u.Pool)
	taken := excessOver(s.beyondRounding(u), s.Suspense.At(id+"/"+u.Pool).Amount)
	owed := excessOver(taken, sharesWorth(at.Supply, &p))
	at.Supply = excessOver(at.Supply, c.MulDivCeil(taken, fixed.Ray, p.SupplyIndex))
	at.Debt = saturatingSum(at.Debt, c.MulDivCeil(owed, fixed.Ray, s.DebtIndex(id, &p)))
	a = a.WithPosition(at)
	a.Unfinal = nil
	return a, !owed.IsZero()
}

// WithoutUnfinal is Reversed for all of an account's unfinal credit.
func (s *State) WithoutUnfinal(id core.AccountID) (a accounts.Account, owes bool) {
	return s.Reversed(id, s.Host.UnfinalCredit(id))
}

// DependsOnUnfinal reports whether what has just been taken from an account in a pool depends on its unfinal credit.
// It does if it includes those coins, or if the account would fail its checks after their reversal.
//
// claim means that it came from the suspended balance. That secures no new debt, but it rescues an unhealthy loan. Only the
// health factor therefore counts, at the last prices, however old they are.
func (s *State) DependsOnUnfinal(id core.AccountID, pool string, claim bool) bool {
	if !s.Has(core.FinalPayouts) {
		return false
	}
	u := s.Host.UnfinalCredit(id)
	if u.Deposits == 0 {
		return false
	}
	now := s.Accounts.At(id)
	at := now.Position(u.Pool)
	reversed, owes := s.Reversed(id, u)
	switch {
	case owes && pool == u.Pool && at.Debt.IsZero():
		return true
	case !reversed.Indebted():
		return false
	case claim:
		h, code := s.WeighAccount(reversed, AsClosed)
		return code != core.OK || !h.Healthy()
	case !owes && !reversed.Position(u.Pool).Supply.Less(s.Collateral(now, at)):
		return false // The gates have not counted that credit.
	}
	return s.PassGates(reversed, max(s.Params.PriceMaxAge, s.Params.LiquidationAge), Health.Gate) != core.OK
}

// WithoutUnfinalDust returns how much of a whole balance to request, so that a stranger's dust does not make the payout
// wait. unfinal is the part that a reversal would take. A larger part is its owner's deposit, and is requested too.
func WithoutUnfinalDust(p *Pool, balance, unfinal fixed.Int) fixed.Int {
	final := excessOver(balance, unfinal)
	dust := !fixed.Product(balance, fixed.New(unfinalDustBps)).Less(fixed.Product(unfinal, fixed.Bps)) || !p.Param.MinSupply.Less(unfinal)
	if dust && unfinal.Less(final) && !final.Less(p.Param.MinWithdraw) {
		return final
	}
	return balance
}
