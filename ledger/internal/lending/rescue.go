package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// This file applies the coins that Coffer holds for a borrower to a loan that needs them
// (ledger/protection.go).

// EventSuspenseApplied is emitted when a suspended balance is applied to a loan. Its Note is "repay" or "supply".
const EventSuspenseApplied = "suspense-applied"

// maxReleased is how many pledges and ceilings of a pool are ended at one accrual.
const maxReleased = 512

// Seizable reports whether a liquidation could take supply in a pool now. Supply that it cannot
// take would keep a loan from being liquidated for longer than MaxDelayMillis.
func (s *State) Seizable(pool string) bool {
	return !s.Pools.Row(pool).Paused && s.liquidationPriceCode(pool) == core.OK
}

// NetsSupply reports whether supply in a pool can repay its owner's debt there without a limit.
func (s *State) NetsSupply(pool string) bool {
	p := s.Pools.Row(pool)
	return !p.Paused && !p.Impaired.Open
}

// Pledge commits an account's suspended balance in a pool to its loan. It repays debt in that pool, and the rest is
// supplied regardless of the pool's freeze, cap or minimum. While the pool's supply cannot be seized, the rest waits,
// and cannot be claimed. The coins reinstate the write-offs since the given time, or since their earlier pledge.
func (x *Execution) Pledge(id core.AccountID, pool string, since uint64) {
	s := x.State
	if earlier, ok := s.Pledges.Get(pool + "/" + id); ok {
		since = min(since, earlier)
	}
	s.Pledges.Delete(pool + "/" + id)
	x.try(func(x *Execution) core.Code { return x.applySuspense(id, pool, since) })
	if s.Suspense.Has(id+"/"+pool) && !s.Seizable(pool) {
		s.Pledges.Put(pool+"/"+id, since)
	}
}

func (x *Execution) applySuspense(id core.AccountID, pool string, since uint64) core.Code {
	s, key := x.State, id+"/"+pool
	s.Sync()
	var c fixed.Calc
	entry := s.Suspense.At(key)
	if reinstated := x.ReinstateAtPar(id, pool, entry.Amount, since); s.Seizable(pool) {
		x.ReinstateByValue(id, pool, c.Sub(entry.Amount, reinstated), since)
	}
	repaid, code := s.payOwnDebt(id, pool, entry.Amount)
	if code != core.OK {
		return code
	}
	var supplied fixed.Int
	if p := s.Pools.At(pool); s.Seizable(pool) && !s.Host.SuspendsSupply(id) {
		// In a pool with a deficit, new supply shares the loss and cannot be withdrawn. Beyond the cover
		// limit, a tiny loan would turn any amount of suspense into claims on the external bonds. In both
		// cases the loan gets only what it needs. Coins that were all used to reinstate debt are
		// supplied even so, or they would count again with the next deposit.
		supplied = c.Sub(entry.Amount, repaid)
		if (p.Impaired.Open || s.Has(core.CoverLimit) && s.coverRefuses(p, supplied) != core.OK) && !s.leftToReinstate(id, since) {
			supplied = supplied.Min(s.missingCollateral(&c, id, pool))
		}
		if !supplied.IsZero() && !s.admitsSupply(p, supplied) {
			s.limitBorrowingPower(id, pool)
		}
		minted, code := s.Mint(id, pool, supplied)
		if code != core.OK {
			return code
		}
		s.Host.KeepUnfinal(&c, id, pool, minted)
	}
	p, applied := s.Pools.At(pool), c.Add(repaid, supplied)
	p.Suspended, entry.Amount = c.Sub(p.Suspended, applied), c.Sub(entry.Amount, applied)
	s.Pools.Put(pool, p)
	if s.Suspense.Put(key, entry); entry.Amount.IsZero() {
		s.Suspense.Delete(key)
	}
	s.RefreshRates()
	if !repaid.IsZero() {
		x.Emit(core.Event{Name: EventSuspenseApplied, Account: id, Asset: pool, Amount: repaid.String(), Note: "repay"})
	}
	if !supplied.IsZero() {
		x.Emit(core.Event{Name: EventSuspenseApplied, Account: id, Asset: pool, Amount: supplied.String(), Note: "supply"})
	}
	return core.CodeOf(&c)
}

// missingCollateral is the supply in a pool that would bring an account's health factor to 1.01.
// The rest of the suspense can be claimed, so unreliable prices get no benefit of the doubt.
func (s *State) missingCollateral(c *fixed.Calc, id core.AccountID, pool string) fixed.Int {
	a := s.Accounts.At(id)
	a.Unfinal = nil // Supply that is not final yet will count, so no more is needed in its place.
	h, code := s.WeighAccount(a, AsClosed)
	l := s.EmptyLeg(pool, AsClosed)
	wanted := fixed.Product(h.DebtValue, fixed.New(core.BpsScale+100))
	if code == core.OK && l.LT == 0 && s.Has(core.BookedLosses) && !s.HasSeizableSupply(a) {
		// It raises no health factor, but a liquidator can take it for the debt.
		return l.UnitsWorth(c, c.MulDivCeil(h.DebtValue, fixed.New(s.Pools.Row(pool).Param.Bonus), fixed.Bps))
	}
	if code != core.OK || l.LT == 0 || !h.SumLT.Less(wanted) {
		return fixed.Int{}
	}
	return c.Narrow(fixed.WideCeil(c.Wide(wanted.Sub(h.SumLT)), c.Pow10(l.Decimals).Wide(), fixed.Product(l.Low, fixed.New(l.LT))))
}

// Pledged reports whether an account's suspense in a pool is committed to its loan.
func (s *State) Pledged(id core.AccountID, pool string) bool {
	since, pledged := s.Pledges.Get(pool + "/" + id)
	return pledged && (s.Accounts.At(id).Indebted() || s.OwesWrittenOff(id, since))
}

// admitsSupply reports whether a pool's flags and limits let its supply grow by an amount.
func (s *State) admitsSupply(p Pool, amount fixed.Int) bool {
	why, code := s.supplyRefusal(accounts.Position{}, p, amount, true)
	return code == core.OK && why == "" && s.coverRefuses(p, amount) == core.OK
}

// limitBorrowingPower is called before an account receives supply that its pool would refuse. That
// supply counts for the health factor, but not in the gates of borrows and withdrawals, until the
// pool admits supply again. A ceiling on the shares that count is kept instead of the number that
// do not, so that neither withdrawing them nor cancelling that withdrawal changes anything.
func (s *State) limitBorrowingPower(id core.AccountID, pool string) {
	if key := pool + "/" + id; !s.Ceilings.Has(key) {
		s.Ceilings.Put(key, s.SupplyShares(id, pool))
	}
}

// ReleaseRescued applies the pledges of pools whose supply can be seized again, and removes the ceilings
// in those that admit supply again.
func (x *Execution) ReleaseRescued() {
	s := x.State
	for _, pool := range s.Pools.Keys() {
		if !s.Seizable(pool) {
			continue
		}
		for _, id := range storage.KeysBelow(s.Pledges, pool+"/", maxReleased) {
			if s.Pledged(id, pool) {
				x.Pledge(id, pool, s.Millis)
			}
			s.Pledges.Delete(pool + "/" + id)
			s.EndReinstatement(id)
		}
		// A withdrawal that is not paid yet can come back as supply, so it makes no room below the cap.
		if ids := storage.KeysBelow(s.Ceilings, pool+"/", maxReleased); len(ids) > 0 && s.admitsSupply(s.Pools.At(pool), excessOver(s.Pools.Row(pool).Reserved, s.ReturningSupply(pool))) {
			for _, id := range ids {
				s.Ceilings.Delete(pool + "/" + id)
			}
		}
	}
}
