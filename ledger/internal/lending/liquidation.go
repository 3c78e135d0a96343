package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Constants of liquidation (spec: lending §13). A remainder below minLeftover would not be worth a
// further liquidation, and positions below closeFully may be closed in full for the same reason.
var (
	closeFactor   = fixed.New(5_000)                   // bps of the total debt value
	closeFactorHF = fixed.New(950_000_000_000_000_000) // WAD; at or below it, all debt may be repaid
	closeFully    = fixed.New(2_000 * 100_000_000)     // USD · 10⁸
	minLeftover   = fixed.New(1_000 * 100_000_000)     // USD · 10⁸
)

// seizure holds the amounts that one liquidation repays and takes, in base units.
type seizure struct {
	CloseFactor uint64    // bps
	MaxDebt     fixed.Int // the most that may be repaid
	Repaid      fixed.Int
	Seized      fixed.Int // fee included
	Fee         fixed.Int
	HF          fixed.Int // before the liquidation, WAD
}

// SeizeRules holds the parameters of a seizure other than the legs and the amount. The fields after the
// first two belong to the policy layer (spec: lending §8.4), and their zero values disable them.
type SeizeRules struct {
	Bonus   uint64    `json:"bonusBps"`            // of the collateral pool
	Fee     uint64    `json:"feeBps"`              // of the collateral pool
	Target  fixed.Int `json:"targetHf"`            // WAD; Target HF
	Covered fixed.Int `json:"covered"`             // base units of the debt that pending repayments protect
	Closing bool      `json:"notClosing,omitzero"` // enables the rejection NOT_CLOSING

	// AllSupply allows the seizure of supply whose threshold is 0, or that is worth less than one
	// base unit of the debt. It is set from protocol version 4 on.
	AllSupply bool `json:"allSupply,omitzero"`
}

// seize computes a liquidation of an account's debt leg against its collateral leg (spec: lending §8.2). It
// can return HEALTHY, NO_COLLATERAL, NO_DEBT, GRACE, DUST or NOT_CLOSING. The target health factor only
// reduces a liquidation and never prevents one: it is ignored if the reduced amount would leave dust.
func seize(legs []Leg, coll, debt int, requested fixed.Int, rules SeizeRules) (seizure, core.Code) {
	if rules.Target.IsZero() {
		return seizeUpTo(legs, coll, debt, requested, rules)
	}
	h, err := weigh(legs)
	if err != nil {
		return seizure{}, core.Arith
	}
	limited := requested
	if coll >= 0 && debt >= 0 && !legs[debt].Debt.IsZero() {
		var c fixed.Calc
		value, ok, err := targetRepay(h.DebtValue, h.SumLT, legs[coll].LT, rules.Bonus, rules.Target)
		if err != nil {
			return seizure{}, core.Arith
		}
		if ok {
			limited = requested.Min(c.MulDivCeil(value, c.Pow10(legs[debt].Decimals), legs[debt].High))
		}
		if c.Err() != nil {
			return seizure{}, core.Arith
		}
	}
	r, code := seizeUpTo(legs, coll, debt, limited, rules)
	if code == core.Dust && limited.Less(requested) {
		return seizeUpTo(legs, coll, debt, requested, rules)
	}
	return r, code
}

func seizeUpTo(legs []Leg, coll, debt int, requested fixed.Int, rules SeizeRules) (seizure, core.Code) {
	h, err := weigh(legs)
	if err != nil {
		return seizure{}, core.Arith
	}
	if h.Healthy() {
		return seizure{}, core.Healthy
	}
	if coll < 0 || legs[coll].Collateral.IsZero() || legs[coll].LT == 0 && !rules.AllSupply {
		return seizure{}, core.NoCollateral
	}
	if debt < 0 || legs[debt].Debt.IsZero() {
		return seizure{}, core.NoDebt
	}
	var c fixed.Calc
	col, deb := legs[coll], legs[debt]
	cb, db := col.Collateral, deb.Debt
	cp, dp := col.Low, deb.High
	cu, du := c.Pow10(col.Decimals), c.Pow10(deb.Decimals)
	cv, dv := c.Int(col.CollValue(cb)), c.Int(deb.DebtValue(db))
	bonus := fixed.New(rules.Bonus)

	r := seizure{CloseFactor: core.BpsScale, MaxDebt: db, HF: *h.HF}
	if !cv.Less(closeFully) && !dv.Less(closeFully) && closeFactorHF.Less(*h.HF) {
		r.CloseFactor, _ = closeFactor.Uint64()
		if limit := c.MulDivFloor(h.DebtValue, closeFactor, fixed.Bps); limit.Less(dv) {
			r.MaxDebt = c.MulDivFloor(limit, du, dp)
		}
	}
	if rules.protects(c.Int(deb.DebtValue(rules.Covered)), *h.HF) {
		open := fixed.Int{}
		if rules.Covered.Less(db) {
			open = c.Sub(db, rules.Covered)
		}
		if r.MaxDebt = r.MaxDebt.Min(open); open.IsZero() {
			return seizure{}, core.Grace
		}
	}
	r.Repaid = requested.Min(r.MaxDebt)
	base := c.Narrow(fixed.WideFloor(fixed.Product(dp, r.Repaid), cu.Wide(), fixed.Product(cp, du)))
	r.Seized = c.MulDivFloor(base, bonus, fixed.Bps)
	if cb.Less(r.Seized) {
		r.Seized = cb
		worth := c.Narrow(fixed.WideFloor(fixed.Product(cp, cb), du.Wide(), fixed.Product(dp, cu)))
		r.Repaid = c.MulDivCeil(worth, fixed.Bps, bonus)
		if rules.AllSupply && r.Repaid.IsZero() {
			r.Repaid = fixed.New(1)
		}
	}
	part := c.Sub(r.Seized, c.MulDivFloor(r.Seized, fixed.Bps, bonus))
	r.Fee = c.MulDivCeil(part, fixed.New(rules.Fee), fixed.Bps)

	if r.Repaid != db && r.Seized != cb {
		left := c.Int(deb.DebtValue(c.Sub(db, r.Repaid)))
		rest := c.Int(col.CollValue(c.Sub(cb, r.Seized)))
		if left.Less(minLeftover) || rest.Less(minLeftover) {
			return r, core.Dust // r describes the rejected seizure.
		}
		if rules.Closing && h.below(fixed.New(col.LT*rules.Bonus)) {
			return seizure{}, core.NotClosing
		}
	}
	if c.Err() != nil {
		return seizure{}, core.Arith
	}
	return r, core.OK
}

// protects reports whether pending repayments of the given value exempt as much debt from liquidation. They do not
// below a health factor of 0.95, or if their value is dust, since a tiny repayment could then block a liquidation.
func (r SeizeRules) protects(value, hf fixed.Int) bool {
	return !r.Covered.IsZero() && !value.Less(minLeftover) && !hf.Less(closeFactorHF)
}

// below reports whether HF < ratio/10⁸, exactly: Σ v·LT·10⁴ < D·ratio. With a ratio of LT·bonus, this is the
// range in which a partial liquidation lowers HF. It returns false if the left side exceeds 512 bits.
func (h Health) below(ratio fixed.Int) bool {
	has, err := h.SumLT.Mul(fixed.Bps.Wide())
	if err != nil {
		return false
	}
	return has.Less(fixed.Product(h.DebtValue, ratio))
}

// targetRepay returns the least debt value to repay so that HF reaches target (WAD) when one collateral is seized
// for it. The result is 0 if HF is there already, and at most the whole debt. ok is false if seizing lowers HF
// faster than repaying raises it (spec: lending §8.4, Target HF). It is enforced only if Params.TargetHF is set.
func targetRepay(debtValue fixed.Int, sumLT fixed.Wide, ltBps, bonusBps uint64, target fixed.Int) (value fixed.Int, ok bool, err error) {
	var c fixed.Calc
	scale := c.Mul(fixed.Bps, fixed.Bps)
	has := c.Wide(sumLT.Mul(fixed.Product(fixed.Bps, fixed.Wad)))
	wants := c.Wide(fixed.Product(target, debtValue).Mul(scale.Wide()))
	gain := fixed.Product(target, scale)
	loss := fixed.Product(fixed.New(ltBps*bonusBps), fixed.Wad)
	switch {
	case c.Err() != nil || !has.Less(wants):
		return fixed.Int{}, c.Err() == nil, c.Err()
	case !loss.Less(gain):
		return fixed.Int{}, false, nil
	}
	value = c.Narrow(fixed.WideCeil(c.Wide(wants.Sub(has)), fixed.New(1).Wide(), c.Wide(gain.Sub(loss))))
	return value.Min(debtValue), true, c.Err()
}

// Liquidation is the result of Liquidate.
type Liquidation struct {
	seizure
	FromSuspended   fixed.Int // the part of Repaid that the liquidator's suspended balance pays
	LiquidatorBurnt fixed.Int // SupplyShares in the debt pool
	DebtBurnt       fixed.Int // DebtShares of the borrower
	SharesSeized    fixed.Int // SupplyShares of the borrower
	SharesToActor   fixed.Int // SupplyShares to the liquidator; the rest is the treasury's
	BadDebt         []BadDebt // ascending by pool

	rules      SeizeRules
	legs       []Leg // the borrower's legs before the liquidation
	coll, debt int   // their indices

	WriteOffOnly bool // nothing was repaid or seized, and only BadDebt is filled
}

// BadDebt is one pool's loss from a liquidation, in base units.
type BadDebt struct {
	Pool    string    `json:"pool"`
	Debt    fixed.Int `json:"debt"`
	Covered fixed.Int `json:"coveredByTreasury"`

	Shares fixed.Int `json:"debtShares,omitzero"` // DebtShares that were written off, or 0 if all of them were
}

// Liquidate repays a borrower's debt from the liquidator's supply and suspended balance, in exchange for the
// borrower's collateral (spec: lending §6.6, §8.3). It needs no cash, so it works at full utilization.
func (s *State) Liquidate(actor, borrower core.AccountID, debtPool, collPool string, amount fixed.Int) (l Liquidation, code core.Code) {
	debtor, ok := s.Accounts.Get(borrower)
	if !ok {
		return l, core.UnknownAccount
	}
	s.Sync() // The checks below value positions. A rejection rolls the sync back.
	dp, okDebt := s.Pools.Get(debtPool)
	cp, okColl := s.Pools.Get(collPool)
	switch {
	case !okDebt || !okColl:
		return l, core.UnknownPool
	case actor == borrower:
		return l, core.SelfLiquidation
	case dp.Paused || cp.Paused:
		return l, core.Paused
	case s.Version < 3 && s.Time() < max(dp.LiqGraceUntil, cp.LiqGraceUntil):
		return l, core.Grace
	}
	if code := s.spared(debtor, debtPool, collPool, &QueuedPayouts{}); code != core.OK {
		return l, code
	}
	legs, code := s.Legs(debtor, Generous)
	if code != core.OK {
		return l, code
	}
	coll, debt := -1, -1
	for i, g := range legs {
		if g.Pool == collPool {
			coll = i
		}
		if g.Pool == debtPool {
			debt = i
		}
	}
	l.legs, l.coll, l.debt = legs, coll, debt
	l.rules = SeizeRules{
		Bonus: cp.Param.Bonus, Fee: cp.Param.LiqFee, Target: s.Params.TargetHF, Closing: s.Params.NotClosing,
		Covered: s.OnTheWay(borrower, debtPool), AllSupply: s.Has(core.BookedLosses),
	}
	l.seizure, code = seize(legs, coll, debt, amount, l.rules)
	if s.Version >= 3 && !s.Has(core.BookedLosses) && (code == core.NoCollateral || code == core.OK && l.Repaid.IsZero()) {
		return s.writeOffAlone(borrower, debtPool)
	}
	if code != core.OK {
		return l, code
	}
	l.FromSuspended = s.spendSuspended(actor, debtPool, l.Repaid).Amount
	if code := s.SettleClaims(&l, actor, debtor, legs[coll], legs[debt]); code != core.OK {
		return l, code
	}
	if code := s.ActorGates(actor); code != core.OK {
		return l, code
	}
	if !s.Has(core.BookedLosses) { // From then on the caller books the loss, after it has applied the borrower's held funds.
		l.BadDebt, code = s.writeOff(borrower)
	}
	return l, code
}

// spared returns the first reason why no liquidation of a borrower is possible, for any liquidator
// and amount: HALTED, GRACE, PRICE_STALE or PRICE_SUSPECT (spec: lending §6.6, steps 4 and 5).
//
// From protocol version 3 on, only the prices of the repaid and seized assets must be reliable, if
// the health factor is below 1 even with generous values for the other positions.
func (s *State) spared(debtor accounts.Account, debtPool, collPool string, queued *QueuedPayouts) core.Code {
	if s.Host.OnHaltedChain(debtPool) {
		return core.Halted
	}
	h, weighed := s.WeighAccount(debtor, Generous)
	if weighed == core.OK && s.graced(debtor, h) {
		return core.Grace
	}
	decisive := s.Version < 3 || weighed != core.OK || h.Healthy()
	var assets []string
	for _, at := range debtor.Positions {
		if decisive || at.Pool == debtPool || at.Pool == collPool {
			assets = append(assets, at.Pool)
		}
	}
	if code := s.liquidationPriceCode(assets...); code != core.OK {
		return code
	}
	if why, _ := s.Host.DelayOfLoan(debtor, queued); why != "" {
		return core.Grace
	}
	return core.OK
}

// SettleClaims moves the claims of a liquidation: first those of the debt, then
// those of the collateral, since both may be in one pool.
func (s *State) SettleClaims(l *Liquidation, actor core.AccountID, debtor accounts.Account, coll, debt Leg) core.Code {
	var c fixed.Calc
	liquidator, p, code := s.Book(actor, debt.Pool)
	if code != core.OK {
		return code
	}
	if s.hasFixedRate(debtor.ID, debt.Pool) {
		return core.NotAllowed
	}
	own, owed := liquidator.Position(debt.Pool), debtor.Position(debt.Pool)
	counted := s.Collateral(debtor, debtor.Position(coll.Pool))
	if err := l.convert(coll, debt, counted, owed.Debt, p.SupplyIndex, p.BorrowIndex, s.Pools.At(coll.Pool).SupplyIndex); err != nil {
		return core.Arith
	}
	if own.Supply.Less(l.LiquidatorBurnt) {
		return core.InsufficientBalance
	}
	if s.Version >= 3 { // Supply that repays a debt leaves the pool at par, as in a withdrawal.
		fromSupply := c.Sub(l.Repaid, l.FromSuspended)
		if left, limited := s.MayWithdraw(liquidator, p); limited && left.Less(fromSupply) {
			return core.DeficitLimit
		}
		var err error
		if liquidator, err = Withdrew(liquidator, p, fromSupply); err != nil {
			return core.Arith
		}
	}
	own.Supply = c.Sub(own.Supply, l.LiquidatorBurnt)
	owed.Debt = c.Sub(owed.Debt, l.DebtBurnt)
	p.SupplyShares = c.Sub(p.SupplyShares, l.LiquidatorBurnt)
	p.DebtShares = c.Sub(p.DebtShares, l.DebtBurnt)
	s.Accounts.Put(debtor.ID, debtor.WithPosition(owed))
	if code := s.Store(&c, liquidator, own, p); code != core.OK {
		return code
	}

	if s.Ceilings.Has(coll.Pool + "/" + debtor.ID) { // Changing hands gives such supply no borrowing power.
		s.limitBorrowingPower(actor, coll.Pool)
	}
	p = s.Pools.At(coll.Pool)
	debtor, liquidator = s.Accounts.At(debtor.ID), s.Accounts.At(actor)
	has, gets := debtor.Position(coll.Pool), liquidator.Position(coll.Pool)
	treasury := c.Sub(l.SharesSeized, l.SharesToActor)
	has.Supply = c.Sub(has.Supply, l.SharesSeized)
	gets.Supply = c.Add(gets.Supply, l.SharesToActor)
	p.SupplyShares = c.Sub(p.SupplyShares, treasury)
	p.TreasuryShares = c.Add(p.TreasuryShares, treasury)
	s.recordShares(&p.Treasury.Fees, treasury, &p)
	s.Accounts.Put(debtor.ID, noteHeld(debtor, p, has.Supply).WithPosition(has))
	return s.Store(&c, liquidator, gets, p)
}

// convert turns the amounts of a seizure into shares (spec: lending §8.3). If the whole debt is
// repaid or all collateral is seized, it uses all of the corresponding shares.
func (l *Liquidation) convert(coll, debt Leg, counted, owed, debtSupplyIndex, debtBorrowIndex, collIndex fixed.Int) error {
	var c fixed.Calc
	l.LiquidatorBurnt = c.MulDivCeil(c.Sub(l.Repaid, l.FromSuspended), fixed.Ray, debtSupplyIndex)
	if l.DebtBurnt = owed; l.Repaid != debt.Debt {
		l.DebtBurnt = c.MulDivFloor(l.Repaid, fixed.Ray, debtBorrowIndex)
	}
	if l.SharesSeized = counted; l.Seized != coll.Collateral {
		l.SharesSeized = c.MulDivCeil(l.Seized, fixed.Ray, collIndex)
	}
	l.SharesToActor = c.MulDivFloor(c.Sub(l.Seized, l.Fee), fixed.Ray, collIndex)
	return c.Err()
}

// ActorGates checks the gates of a liquidator who has debt of their own.
func (s *State) ActorGates(id core.AccountID) core.Code {
	if a := s.Accounts.At(id); a.Indebted() {
		if code := s.PassGates(a, s.Params.LiquidationAge, Health.Gate); code != core.OK {
			return code
		}
	}
	return s.Host.BackedWithoutBrokenChains(id)
}

// writeOff writes off the debt of an account whose collateral is worthless. The treasury bears it
// first, and the rest becomes Deficit (spec: lending §9). Supply that is not final counts here, or
// debt that a pending deposit covers would be forgiven. From protocol version 3 on, a small supply
// no longer prevents the write-off of the debt that exceeds it (see Insolvent).
func (s *State) writeOff(id core.AccountID) (lost []BadDebt, code core.Code) {
	a := s.Accounts.At(id)
	legs, code := s.Legs(a, Generous)
	if code != core.OK {
		return nil, code
	}
	var c fixed.Calc
	var backed Backing
	if s.Version >= 3 {
		var err error
		if backed, err = BackingOf(legs); err != nil {
			return nil, core.Arith
		}
		if !s.Insolvent(id, legs, backed) {
			return nil, core.OK
		}
	} else {
		for _, l := range legs {
			if l.LT > 0 && !c.Int(l.CollValue(l.Supply)).IsZero() {
				return nil, core.OK
			}
		}
	}
	for _, at := range a.Positions {
		if at.Debt.IsZero() {
			continue
		}
		p := s.Pools.At(at.Pool)
		shares := backed.excess(&c, at.Debt)
		left := c.MulDivCeil(shares, p.BorrowIndex, fixed.Ray)
		covered := left.Min(c.MulDivFloor(p.TreasuryShares, p.SupplyIndex, fixed.Ray))
		burn := p.TreasuryShares.Min(c.MulDivCeil(covered, fixed.Ray, p.SupplyIndex))
		p.DebtShares = c.Sub(p.DebtShares, shares)
		p.TreasuryShares = c.Sub(p.TreasuryShares, burn)
		p.Deficit = c.Add(p.Deficit, c.Sub(left, covered))
		s.Record(&p.Treasury.Losses, left)
		at.Debt = c.Sub(at.Debt, shares)
		s.noteReinstatable(&c, id, at.Pool, s.noteWrittenOff(&c, id, at.Pool, left))
		if code := s.Store(&c, s.Accounts.At(id), at, p); code != core.OK {
			return nil, code
		}
		bad := BadDebt{Pool: at.Pool, Debt: left, Covered: covered}
		if !at.Debt.IsZero() {
			bad.Shares = shares
		}
		lost = append(lost, bad)
	}
	if c.Err() != nil {
		return nil, core.Arith
	}
	return lost, core.OK
}

// CoverDeficit burns SupplyShares of an insurance account against a pool's
// Deficit (spec: lending §6.7).
func (s *State) CoverDeficit(id core.AccountID, pool string, amount fixed.Int) (covered fixed.Int, code core.Code) {
	s.Sync()
	a, p, code := s.Book(id, pool)
	switch {
	case code != core.OK:
		return covered, code
	case p.Deficit.IsZero():
		return covered, core.NoDeficit
	case a.Indebted() && (!s.Has(core.IndebtedBonds) || !s.Bonds.Has(id)): // A bond is asked only for its SpareShares.
		return covered, core.HasDebt
	}
	return s.burnForDeficit(id, pool, amount)
}

// burnForDeficit is CoverDeficit whatever the account owes.
func (s *State) burnForDeficit(id core.AccountID, pool string, amount fixed.Int) (covered fixed.Int, code core.Code) {
	s.Sync()
	a, p, _ := s.Book(id, pool)
	at := a.Position(pool)
	var c fixed.Calc
	covered = amount.Min(p.Deficit)
	burn := c.MulDivCeil(covered, fixed.Ray, p.SupplyIndex)
	if at.Supply.Less(burn) {
		return covered, core.InsufficientBalance
	}
	at.Supply = c.Sub(at.Supply, burn)
	p.SupplyShares = c.Sub(p.SupplyShares, burn)
	p.Deficit = c.Sub(p.Deficit, covered)
	return covered, s.Store(&c, a, at, p.mend(s.Params.FreezeDeficitBps))
}

// Socialise spreads a pool's Deficit over all claims in it by lowering the SupplyIndex (spec: lending §9). The index is
// also bounded by assets/shares, which keeps invariant I1 exact where rounding claims up would exceed the assets.
func (s *State) Socialise(pool string) core.Code {
	s.Sync()
	p, ok := s.Pools.Get(pool)
	if !ok {
		return core.UnknownPool
	}
	if p.Deficit.IsZero() {
		return core.NoDeficit
	}
	var c fixed.Calc
	shares := p.allShares(&c)
	claims := c.MulDivCeil(shares, p.SupplyIndex, fixed.Ray)
	if c.Err() != nil {
		return core.Arith
	}
	if !p.Deficit.Less(claims) {
		return core.Insolvent
	}
	index := c.MulDivFloor(p.SupplyIndex, c.Sub(claims, p.Deficit), claims)
	assets := p.assets(&c)
	if bound, err := fixed.WideFloor(assets, fixed.New(1).Wide(), shares.Wide()); err != nil {
		return core.Arith
	} else if bound.Less(index.Wide()) {
		index = c.Narrow(bound, nil)
	}
	p.SupplyIndex, p.Deficit, p.Impaired.Open = index, fixed.Int{}, false
	if c.Err() != nil || index.IsZero() {
		return core.Arith
	}
	s.Accounts.Unmark()
	s.Pools.Put(pool, p)
	return core.OK
}
