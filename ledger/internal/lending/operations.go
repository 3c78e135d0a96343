package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// This file has the lending operations (spec: lending §6). Each runs its checks in the order of its
// table in the specification, syncs where the table says, and then changes shares and cash.
//
// A code other than OK may leave s partly changed, so the caller must be able to roll the operation
// back (see core.Trier). After OK the caller refreshes the rates, once per log entry.

// Book returns an account, which need not exist yet, and a pool, which must.
func (s *State) Book(id core.AccountID, pool string) (accounts.Account, Pool, core.Code) {
	p, ok := s.Pools.Get(pool)
	if !ok {
		return accounts.Account{}, Pool{}, core.UnknownPool
	}
	a := s.Accounts.At(id)
	a.ID = id
	return a, p, core.OK
}

// Store writes a pool, and the account with at as its position in that pool. If c holds an
// arithmetic error, it writes nothing and returns Arith.
func (s *State) Store(c *fixed.Calc, a accounts.Account, at accounts.Position, p Pool) core.Code {
	if c.Err() != nil {
		return core.Arith
	}
	s.Accounts.Put(a.ID, noteHeld(a, p, at.Supply).WithPosition(at))
	s.Pools.Put(at.Pool, p)
	return core.OK
}

// SupplyShares returns an account's SupplyShares in a pool.
func (s *State) SupplyShares(id core.AccountID, pool string) fixed.Int {
	return s.Accounts.At(id).Position(pool).Supply
}

// Supply credits a deposit (spec: lending §6.1). A deposit that has arrived cannot be rejected, so
// if the pool does not accept it, the whole amount is suspended for the reason that is returned.
func (s *State) Supply(id core.AccountID, pool string, amount fixed.Int) (reason string, code core.Code) {
	s.Sync()
	return s.CreditSupply(id, pool, amount, false)
}

// CreditSupply supplies a deposit or, if left is set, the excess of a repayment. From protocol version 2 on, an
// excess has no minimum, because claiming it could cost more. A remainder below one share stays with the pool.
func (s *State) CreditSupply(id core.AccountID, pool string, amount fixed.Int, left bool) (reason string, code core.Code) {
	left = left && s.Version >= 2
	a, p, code := s.Book(id, pool)
	if code != core.OK {
		return "", code
	}
	at := a.Position(pool)
	var c fixed.Calc
	minted := c.MulDivFloor(amount, fixed.Ray, p.SupplyIndex)
	why, code := s.supplyRefusal(at, p, amount, left)
	if code != core.OK {
		return "", code
	}
	if s.Host.SuspendsSupply(id) {
		why = core.NotAllowed
	}
	if why != "" {
		s.Accounts.Put(id, a)
		if p.Credited = c.Add(p.Credited, amount); c.Err() != nil {
			return "", core.Arith
		}
		s.Pools.Put(pool, p)
		return string(why), s.Suspend(id, pool, amount, string(why))
	}
	p.Credited = c.Add(p.Credited, amount)
	at.Supply = c.Add(at.Supply, minted)
	p.SupplyShares = c.Add(p.SupplyShares, minted)
	p.Cash = c.Add(p.Cash, amount)
	return "", s.Store(&c, a, at, p)
}

// supplyRefusal returns the reason why an amount cannot be added to a position's supply, or empty if it can.
func (s *State) supplyRefusal(at accounts.Position, p Pool, amount fixed.Int, left bool) (why, code core.Code) {
	var c fixed.Calc
	minted := c.MulDivFloor(amount, fixed.Ray, p.SupplyIndex)
	total := c.MulDivFloor(c.Add(c.Add(p.SupplyShares, p.TreasuryShares), minted), p.SupplyIndex, fixed.Ray)
	total = c.Add(total, s.ReturningSupply(p.Param.Asset))
	switch {
	case c.Err() != nil:
		return "", core.Arith
	case p.Paused:
		why = core.Paused
	case p.Frozen:
		why = core.Frozen
	case !left && (amount.Less(p.Param.MinSupply) || minted.IsZero()):
		why = core.BelowMin
	case !p.Param.SupplyCap.IsZero() && p.Param.SupplyCap.Less(total):
		why = core.SupplyCap
	case !p.Param.SameAsset && !at.Debt.IsZero():
		why = core.SameAsset
	case (!left || s.Has(core.CoverLimit)) && s.coverRefuses(p, amount) != core.OK:
		why = core.Uncovered
	}
	return why, core.OK
}

// ReturningSupply returns the amount that counts toward a pool's supply cap besides its supply: from
// protocol version 4 on, the open withdrawals, which become supply again if they are canceled or fail.
func (s *State) ReturningSupply(pool string) fixed.Int {
	if !s.Has(core.ReturningSupply) {
		return fixed.Int{}
	}
	return storage.Must(s.Host.WithdrawalsIn(pool).Int()) // It is a part of the pool's Reserved.
}

// coverRefuses is COVERAGE if bonds would not cover enough of the pool with the amount added.
func (s *State) coverRefuses(p Pool, amount fixed.Int) core.Code {
	return s.uncovered(s.Params.TheftCoverBps, func() uint64 { return s.Host.TheftCoverWith(p.Param.Asset, amount) })
}

// RepaysInstead reports whether a deposit to a supply address repays debt. From protocol version 3
// on it does if the account owes the asset and the deposit would otherwise be set aside.
func (s *State) RepaysInstead(in core.Inflow, anySize bool) bool {
	at := s.Accounts.At(in.Account).Position(in.Asset)
	if s.Version < 3 || at.Debt.IsZero() {
		return false
	}
	s.Sync()
	why, _ := s.supplyRefusal(at, s.Pools.At(in.Asset), in.Amount, anySize)
	return why != "" || s.Host.SuspendsSupply(in.Account)
}

// Suspend adds an amount to an account's suspended balance, which the account can claim.
func (s *State) Suspend(id core.AccountID, asset string, amount fixed.Int, reason string) core.Code {
	if amount.IsZero() {
		return core.OK
	}
	key := id + "/" + asset
	p := s.Pools.At(asset)
	var c fixed.Calc
	sum := c.Add(s.Suspense.At(key).Amount, amount)
	p.Suspended = c.Add(p.Suspended, amount)
	if c.Err() != nil {
		return core.Arith
	}
	if s.Has(core.CoverLimit) && s.Suspense.At(key).Reason == string(core.Uncovered) {
		reason = string(core.Uncovered) // It protects a loan (ledger/rescue.go), and anybody can add dust.
	}
	s.Suspense.Put(key, Suspended{Amount: sum, Reason: s.legacyReason(key, reason)})
	s.Pools.Put(asset, p)
	return core.OK
}

// Repay applies a deposit to the account's debt and supplies the excess, left (spec: lending §6.2).
// Neither a pause nor a freeze blocks it. If the excess was suspended, reason indicates why.
func (s *State) Repay(id core.AccountID, pool string, amount fixed.Int) (left fixed.Int, reason string, code core.Code) {
	s.Sync()
	paid, code := s.payOwnDebt(id, pool, amount)
	if code != core.OK {
		return left, "", code
	}
	p := s.Pools.At(pool)
	var c fixed.Calc
	p.Credited = c.Add(p.Credited, paid)
	left = c.Sub(amount, paid)
	if c.Err() != nil {
		return left, "", core.Arith
	}
	s.Pools.Put(pool, p)
	if left.IsZero() {
		return left, "", core.OK
	}
	reason, code = s.CreditSupply(id, pool, left, !paid.IsZero())
	return left, reason, code
}

// payDebt burns DebtShares for at most amount, which becomes cash.
func (s *State) payDebt(id core.AccountID, pool string, amount fixed.Int) (burnt, paid fixed.Int, code core.Code) {
	a, p, code := s.Book(id, pool)
	if code != core.OK {
		return fixed.Int{}, fixed.Int{}, code
	}
	at := a.Position(pool)
	var c fixed.Calc
	index := s.DebtIndex(id, &p)
	debt := c.MulDivCeil(at.Debt, index, fixed.Ray)
	paid, burnt = debt, at.Debt
	if amount.Less(debt) {
		paid, burnt = amount, c.MulDivFloor(amount, fixed.Ray, index)
	}
	s.burnDebt(&c, id, &at, &p, burnt)
	p.Cash = c.Add(p.Cash, paid)
	return burnt, paid, s.Store(&c, a, at, p)
}

// ClaimUpTo reserves at most an amount of an account's suspended balance for a payout (spec: lending §6.3). The rest
// remains claimable.
func (s *State) ClaimUpTo(id core.AccountID, asset string, most fixed.Int) (amount fixed.Int, code core.Code) {
	s.Sync()
	p, ok := s.Pools.Get(asset)
	if !ok {
		return fixed.Int{}, core.UnknownPool
	}
	key := id + "/" + asset
	entry, ok := s.Suspense.Get(key)
	if !ok {
		return fixed.Int{}, core.InsufficientBalance
	}
	if s.Pledged(id, asset) {
		return fixed.Int{}, core.HasDebt
	}
	var c fixed.Calc
	amount = entry.Amount.Min(most)
	p.Reserved = c.Add(p.Reserved, amount)
	p.Suspended = c.Sub(p.Suspended, amount)
	entry.Amount = c.Sub(entry.Amount, amount)
	if c.Err() != nil {
		return fixed.Int{}, core.Arith
	}
	if entry.Amount.IsZero() {
		s.Suspense.Delete(key)
	} else {
		s.Suspense.Put(key, entry)
	}
	s.Pools.Put(asset, p)
	return amount, core.OK
}

// Withdraw burns SupplyShares and reserves their value, gross, for a payout (spec: lending §6.4). If max is set,
// it withdraws everything. An account without debt needs no price, so lenders can leave during an oracle outage.
func (s *State) Withdraw(id core.AccountID, pool string, amount fixed.Int, max bool) (gross fixed.Int, code core.Code) {
	a, p, code := s.Book(id, pool)
	if code != core.OK {
		return gross, code
	}
	if code := Withdrawable(p, amount, max); code != core.OK {
		return gross, code
	}
	if gross, code = s.withdraw(a, p, pool, amount, max); code != core.OK {
		return gross, code
	}
	return gross, s.keepsLeastCollateral(id)
}

// PayFromSupply takes a fee out of an account's supply and out of the pool. It passes the checks of a
// withdrawal, except for the minimum amount and the minimum collateral.
func (s *State) PayFromSupply(id core.AccountID, pool string, fee fixed.Int) core.Code {
	a, p, code := s.Book(id, pool)
	switch {
	case code != core.OK:
		return code
	case p.Paused:
		return core.Paused
	case s.Host.Escrowed(id).Account:
		return s.payFromSuspense(id, pool, fee)
	}
	if _, code := s.withdraw(a, p, pool, fee, false); code != core.OK {
		return code
	}
	return s.OutflowDone(pool, fee)
}

func (s *State) withdraw(a accounts.Account, p Pool, pool string, amount fixed.Int, max bool) (gross fixed.Int, code core.Code) {
	if p.WithdrawOff {
		return gross, core.Halted
	}
	if a.Indebted() {
		if code := s.Fresh(s.WithoutStaleSupply(a, s.Params.PriceMaxAge), s.Params.PriceMaxAge); code != core.OK {
			return gross, code
		}
	}
	s.Sync()
	p = s.Pools.At(pool)
	at := a.Position(pool)
	var c fixed.Calc
	burn := c.MulDivCeil(amount, fixed.Ray, p.SupplyIndex)
	if max {
		burn = at.Supply
		amount = c.MulDivFloor(burn, p.SupplyIndex, fixed.Ray)
	}
	switch {
	case c.Err() != nil:
		return gross, core.Arith
	case at.Supply.Less(burn) || burn.IsZero():
		return gross, core.InsufficientBalance
	}
	if left, limited := s.MayWithdraw(a, p); limited && left.Less(amount) {
		return gross, core.DeficitLimit
	}
	if p.Cash.Less(amount) {
		return gross, core.NoLiquidity
	}
	a, err := Withdrew(a, p, amount)
	if err != nil {
		return gross, core.Arith
	}
	at.Supply = c.Sub(at.Supply, burn)
	p.SupplyShares = c.Sub(p.SupplyShares, burn)
	p.Cash = c.Sub(p.Cash, amount)
	p.Reserved = c.Add(p.Reserved, amount)
	if code := s.Store(&c, a, at, p); code != core.OK {
		return gross, code
	}
	if code := s.Gates(a.ID); code != core.OK {
		return gross, code
	}
	return amount, s.Host.BackedWithoutBrokenChains(a.ID)
}

// Withdrawable runs checks 2 and 3 of a withdrawal (spec: lending §6.4).
func Withdrawable(p Pool, amount fixed.Int, max bool) core.Code {
	switch {
	case p.Paused:
		return core.Paused
	case !max && amount.Less(p.Param.MinWithdraw):
		return core.BelowMin
	}
	return core.OK
}

// Borrowable runs checks 2 to 4 of a borrow (spec: lending §6.5).
func (s *State) Borrowable(p Pool, amount fixed.Int) core.Code {
	switch {
	case p.Paused:
		return core.Paused
	case p.Frozen:
		return core.Frozen
	case !p.BorrowEnabled || s.BorrowOff:
		return core.BorrowDisabled
	case amount.Less(p.Param.MinBorrow):
		return core.BelowMin
	}
	return s.uncovered(s.Params.LossCoverBps, s.CoverBps)
}

// Borrow mints DebtShares and reserves the amount for an outflow (spec: lending
// §6.5).
func (s *State) Borrow(id core.AccountID, pool string, amount fixed.Int) (minted fixed.Int, code core.Code) {
	if s.Host.Escrowed(id).Account {
		return minted, core.NotAllowed
	}
	return s.BorrowBeside(id, pool, amount, false)
}

// BorrowBeside is Borrow, except that with ownSupply the account may have supply of the asset that it borrows.
func (s *State) BorrowBeside(id core.AccountID, pool string, amount fixed.Int, ownSupply bool) (minted fixed.Int, code core.Code) {
	a, p, code := s.Book(id, pool)
	if code != core.OK {
		return minted, code
	}
	if code := s.Borrowable(p, amount); code != core.OK {
		return minted, code
	}
	if code := s.Fresh(s.WithoutStaleSupply(a, s.Params.PriceMaxAge), s.Params.PriceMaxAge, pool); code != core.OK {
		return minted, code
	}
	s.Sync()
	p = s.Pools.At(pool)
	at := a.Position(pool)
	var c fixed.Calc
	sameAsset := !ownSupply && p.barsOwnSupply(&c, at)
	mint := s.AddDebt(&c, id, &at, &p, amount)
	total := p.borrowed(&c)
	switch {
	case sameAsset && (!s.Has(core.NettedBorrow) || p.StopsNetting(sharesWorth(at.Supply, &p))):
		return minted, core.SameAsset
	case p.Cash.Less(amount):
		return minted, core.NoLiquidity
	case c.Err() != nil:
		return minted, core.Arith
	case !p.Param.BorrowCap.IsZero() && p.Param.BorrowCap.Less(total):
		return minted, core.BorrowCap
	}
	if s.Delays.Has(id) && !a.Indebted() { // A new loan begins.
		s.Delays.Delete(id)
	}
	p.Cash = c.Sub(p.Cash, amount)
	p.Reserved = c.Add(p.Reserved, amount)
	if code := s.Store(&c, a, at, p); code != core.OK {
		return minted, code
	}
	a = s.Accounts.At(id)
	if sameAsset { // Other collateral must carry the whole loan, so a borrow is no way around the checks of a withdrawal.
		at.Supply = fixed.Int{}
		a = a.WithPosition(at)
	}
	code = s.PassGates(a, s.Params.PriceMaxAge, func(h Health) core.Code {
		switch {
		case !h.SumLTV.IsZero():
			return h.Gate()
		case sameAsset:
			return core.SameAsset
		}
		return core.NoCollateral
	})
	if code == core.OK && sameAsset {
		code = s.Gates(id) // The whole account must be possible to value.
	}
	if code != core.OK {
		return minted, code
	}
	return mint, s.Host.BackedWithoutBrokenChains(id)
}

// barsOwnSupply reports whether a position has supply that the pool does not allow beside a debt.
func (p Pool) barsOwnSupply(c *fixed.Calc, at accounts.Position) bool {
	own := c.MulDivFloor(at.Supply, p.SupplyIndex, fixed.Ray)
	return !p.Param.SameAsset && !at.Supply.IsZero() && !own.Less(p.Param.SameAssetDust)
}

// StopsNetting reports whether a stop of withdrawals applies to a borrow that uses this much supply.
// Repeated, such borrows would withdraw any balance with the same small collateral.
func (p *Pool) StopsNetting(supply fixed.Int) bool {
	return p.WithdrawOff && !supply.Less(p.Param.MinWithdraw)
}

// NetOwnSupply repays a new borrow with the account's own supply of the asset, and returns
// the updated payout. The supply may be the excess of a repayment or a stranger's gift, so it
// must not block a loan. If it cannot repay the debt, the account keeps both.
func (x *Execution) NetOwnSupply(o core.Outflow) core.Outflow {
	s := x.State
	before := s.Accounts.At(o.Account).Position(o.Asset)
	if !s.Has(core.NettedBorrow) || !s.Pools.At(o.Asset).barsOwnSupply(new(fixed.Calc), before) {
		return o
	}
	x.try(func(x *Execution) core.Code {
		paid, code := s.repayFromSupply(o.Account, o.Asset, fixed.Int{}, true, o.ID)
		if code != core.OK {
			return code
		}
		n, after := o, s.Accounts.At(o.Account).Position(o.Asset)
		n.Netted, n.Minted = paid.Min(o.Gross), excessOver(o.Minted, excessOver(before.Debt, after.Debt))
		x.Emit(core.Event{Name: "repaid-from-supply", Account: o.Account, Asset: o.Asset, Amount: paid.String()})
		forOlderDebt := storage.Must(fixed.MulDivCeil(excessOver(paid, n.Netted), fixed.Ray, s.Pools.Row(o.Asset).SupplyIndex))
		if code = s.lock(&n, excessOver(before.Supply, saturatingSum(after.Supply, forOlderDebt))); code != core.OK {
			return code
		}
		// Rounding can leave the payout one share short, which must not be reported as a loss.
		silent := Execution{Emitter: core.Emitter{Events: new([]core.Event)}, State: s}
		if _, code = silent.Cover(&n); code == core.OK {
			o = n
		}
		return code
	})
	return o
}

// RepayFromSupply repays debt with the account's own supply in the same pool (spec: lending F14).
// It combines a withdrawal and a repayment, so the cash is unchanged and it works at full
// utilization. If max is set, it repays as much as possible, and it never takes more than the debt.
// It needs no price, because it cannot make an account fail its gates.
//
// It rejects, in this order, with UNKNOWN_POOL, PAUSED and BELOW_MIN as for a withdrawal, NO_DEBT,
// INSUFFICIENT_BALANCE, and DEFICIT_LIMIT, since the supply leaves the pool as in a withdrawal.
func (s *State) RepayFromSupply(id core.AccountID, pool string, amount fixed.Int, max bool) (paid fixed.Int, code core.Code) {
	return s.repayFromSupply(id, pool, amount, max, 0)
}

// repayFromSupply is RepayFromSupply while a payout is being accepted or refunded, which does not count as queued.
func (s *State) repayFromSupply(id core.AccountID, pool string, amount fixed.Int, max bool, payout uint64) (paid fixed.Int, code core.Code) {
	_, p, code := s.Book(id, pool)
	if code != core.OK {
		return paid, code
	}
	if code := Withdrawable(p, amount, max); code != core.OK {
		return paid, code
	}
	s.Sync()
	a, p, _ := s.Book(id, pool)
	at := a.Position(pool)
	if at.Debt.IsZero() {
		return paid, core.NoDebt
	}
	var c fixed.Calc
	own := c.MulDivFloor(at.Supply, p.SupplyIndex, fixed.Ray)
	paid = c.MulDivCeil(at.Debt, p.BorrowIndex, fixed.Ray)
	if paid = s.repayableBySupply(id, pool, paid, payout); paid.IsZero() && c.Err() == nil {
		return paid, core.NoDebt
	}
	if max {
		paid = paid.Min(own)
	} else {
		paid = paid.Min(amount)
	}
	burn := c.MulDivCeil(paid, fixed.Ray, p.SupplyIndex)
	if max && paid == own {
		burn = at.Supply
	}
	switch {
	case c.Err() != nil:
		return paid, core.Arith
	case at.Supply.Less(burn) || burn.IsZero() || paid.IsZero():
		return paid, core.InsufficientBalance
	case s.hasFixedRate(id, pool):
		return paid, core.NotAllowed
	}
	if left, limited := s.MayWithdraw(a, p); limited && left.Less(paid) {
		return paid, core.DeficitLimit
	}
	a, err := Withdrew(a, p, paid)
	if err != nil {
		return paid, core.Arith
	}
	at.Supply = c.Sub(at.Supply, burn)
	p.SupplyShares = c.Sub(p.SupplyShares, burn)
	if code := s.Store(&c, a, at, p); code != core.OK {
		return paid, code
	}
	if _, code := s.payOwnDebt(id, pool, paid); code != core.OK {
		return paid, code
	}
	p = s.Pools.At(pool)
	p.Cash = c.Sub(p.Cash, paid) // payDebt added cash, but none has arrived.
	s.Pools.Put(pool, p)
	if c.Err() != nil {
		return paid, core.Arith
	}
	return paid, core.OK
}

// OutflowDone closes the reservation of a paid outflow.
func (s *State) OutflowDone(pool string, gross fixed.Int) core.Code {
	s.Sync()
	p, ok := s.Pools.Get(pool)
	if !ok {
		return core.UnknownPool
	}
	var c fixed.Calc
	p.Reserved = c.Sub(p.Reserved, gross)
	p.PaidOut = c.Add(p.PaidOut, gross)
	if c.Err() != nil {
		return core.Arith
	}
	s.Pools.Put(pool, p)
	return core.OK
}

// Mint supplies an amount regardless of caps and flags, for funds that already belong to the account. For an escrow
// loan it suspends them.
func (s *State) Mint(id core.AccountID, pool string, amount fixed.Int) (minted fixed.Int, code core.Code) {
	a, p, code := s.Book(id, pool)
	if code != core.OK {
		return minted, code
	}
	if s.Host.SuspendsSupply(id) {
		return minted, s.Suspend(id, pool, amount, string(core.NotAllowed))
	}
	at := a.Position(pool)
	var c fixed.Calc
	minted = c.MulDivFloor(amount, fixed.Ray, p.SupplyIndex)
	at.Supply = c.Add(at.Supply, minted)
	p.SupplyShares = c.Add(p.SupplyShares, minted)
	p.Cash = c.Add(p.Cash, amount)
	return minted, s.Store(&c, a, at, p)
}

// PoolChange is a vote's change to a pool. Nil fields are left unchanged.
type PoolChange struct {
	Param         *core.PoolParam
	Paused        *bool
	Frozen        *bool
	BorrowEnabled *bool
}

// SetPool accrues interest at the old parameters and then applies a change (spec: lending §6.7).
func (s *State) SetPool(pool string, n PoolChange) core.Code {
	p, ok := s.Pools.Get(pool)
	if !ok {
		return core.UnknownPool
	}
	if n.Param != nil && (n.Param.Asset != p.Param.Asset || n.Param.Validate() != nil) {
		return core.BadParam
	}
	s.Sync()
	p = s.Pools.At(pool)
	if n.Param != nil {
		p.Param = *n.Param
	}
	for _, f := range []struct {
		to   *bool
		flag *bool
	}{{n.Paused, &p.Paused}, {n.Frozen, &p.Frozen}, {n.BorrowEnabled, &p.BorrowEnabled}} {
		if f.to != nil {
			*f.flag = *f.to
		}
	}
	s.Pools.Put(pool, p)
	return core.OK
}
