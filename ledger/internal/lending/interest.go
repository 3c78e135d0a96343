package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// NewPool returns an empty pool for an asset at ledger time now, in seconds.
func NewPool(p core.PoolParam, a core.AssetParam, now uint64) Pool {
	return Pool{
		Param: p, Chain: a.Chain, Decimals: a.Decimals,
		SupplyIndex: fixed.Ray, BorrowIndex: fixed.Ray,
		BorrowRate: storage.Must(fixed.MulDivFloor(fixed.New(p.Base), fixed.Ray, fixed.Bps)),
		LastSync:   now, Active: true, BorrowEnabled: true,
	}
}

// linearFactor returns RAY + ⌊rate·dt/YEAR⌋. Supply accrues linearly between syncs, so that
// suppliers never earn compound interest that no borrower was charged.
func linearFactor(rate fixed.Int, dt uint64) (fixed.Int, error) {
	var c fixed.Calc
	f := c.Add(fixed.Ray, c.MulDivFloor(rate, fixed.New(dt), Year))
	return f, c.Err()
}

// compoundFactor approximates e^(rate·dt/YEAR) by three terms of its series, in RAY. The first term is
// rounded up and the others half up. The result is Wide because only its product with an index must fit.
func compoundFactor(rate fixed.Int, dt uint64) (fixed.Wide, error) {
	var c fixed.Calc
	x := c.MulDivCeil(rate, fixed.New(dt), Year)
	half, sixth := c.DivFloor(x, fixed.New(2)), c.DivFloor(x, fixed.New(6))
	ray := fixed.Ray.Wide()
	third := c.Wide(fixed.WideHalfUp(x.Wide(), sixth.Wide(), ray))
	sum := c.Wide(half.Wide().Add(third))
	second := c.Wide(fixed.WideHalfUp(x.Wide(), sum, ray))
	f := c.Wide(ray.Add(x.Wide()))
	f = c.Wide(f.Add(second))
	return f, c.Err()
}

// accrue returns the pool with interest accrued up to ledger time now (spec: lending §4, Sync). The passing of
// time cannot be rejected, so if an index or a claim would overflow, the pool is frozen and accrues nothing.
func (p Pool) accrue(now uint64) Pool {
	if now <= p.LastSync {
		return p
	}
	dt := now - p.LastSync
	p.LastSync = now

	var c fixed.Calc
	grown := c.Int(linearFactor(p.SupplyRate, dt))
	supplyIndex := c.MulDivFloor(grown, p.SupplyIndex, fixed.Ray)
	borrowIndex := p.BorrowIndex
	if !p.DebtShares.IsZero() { // Without debt the index stays unchanged, even at a base rate above 0.
		f := c.Wide(compoundFactor(p.BorrowRate, dt))
		borrowIndex = c.Narrow(fixed.WideCeil(f, p.BorrowIndex.Wide(), fixed.Ray.Wide()))
	}
	interest := c.MulDivFloor(p.DebtShares, c.Sub(borrowIndex, p.BorrowIndex), fixed.Ray)
	reserve := c.MulDivFloor(interest, fixed.New(p.Param.RF), fixed.Bps)
	treasury := c.Add(p.TreasuryShares, c.MulDivFloor(reserve, fixed.Ray, supplyIndex))
	if c.Err() != nil {
		p.Frozen = true
		return p
	}
	p.Uninsured = c.Add(p.Uninsured, c.Sub(treasury, p.TreasuryShares))
	p.SupplyIndex, p.BorrowIndex, p.TreasuryShares = supplyIndex, borrowIndex, treasury
	return p
}

// Sync accrues the interest of all pools up to ledger time and Bitcoin's height, in ascending order.
func (s *State) Sync() {
	now := s.Time()
	behind := func() bool { // Usually no pool is, because most log entries follow another within a second.
		for _, p := range s.Pools.Rows() {
			if p.LastSync < now || s.behindTip(p) {
				return true
			}
		}
		return false
	}
	if !behind() {
		return
	}
	for _, id := range s.Pools.Keys() {
		if p := s.Pools.At(id); p.LastSync < now || s.behindTip(&p) {
			accrued := p.accrue(now)
			if s.behindTip(&p) {
				accrued = accrued.accrueBlocks(s.escrowHeight())
			}
			s.recordShares(&accrued.Treasury.Interest, excessOver(accrued.TreasuryShares, p.TreasuryShares), &accrued)
			s.Pools.Put(id, accrued)
		}
	}
}

// yearSeconds is the year of all rates.
const yearSeconds = 31_536_000

var Year = fixed.New(yearSeconds)

var RayPerBps = storage.Must(fixed.DivFloor(fixed.Ray, fixed.Bps)) // exact

// utilisation returns the share of the pool's liquidity that is lent out, in RAY. Locked coins count as cash.
func (p *Pool) utilisation() (fixed.Int, error) {
	var c fixed.Calc
	debt := p.borrowed(&c)
	if debt.IsZero() {
		return fixed.Int{}, c.Err()
	}
	u := c.RayDiv(debt, c.Add(c.Add(p.Cash, p.Locked.Amount), debt))
	return u, c.Err()
}

// rates computes the pool's annual borrow and supply rates (spec: lending §4). A Deficit lowers only the supply rate.
func (p *Pool) rates() (borrow, supply fixed.Int, err error) {
	u, err := p.utilisation()
	if err != nil {
		return fixed.Int{}, fixed.Int{}, err
	}
	var c fixed.Calc
	ray := func(bps uint64) fixed.Int { return c.Mul(fixed.New(bps), RayPerBps) }
	base, opt, s1, s2 := ray(p.Param.Base), ray(p.Param.Opt), ray(p.Param.S1), ray(p.Param.S2)
	if opt.Less(u) {
		over := c.RayDiv(c.Sub(u, opt), c.Sub(fixed.Ray, opt))
		borrow = c.Add(c.Add(base, s1), c.RayMul(s2, over))
	} else {
		borrow = c.Add(base, c.RayDiv(c.RayMul(s1, u), opt))
	}
	debt := c.MulDivFloor(p.DebtShares, p.BorrowIndex, fixed.Ray)
	if debt.IsZero() {
		return borrow, fixed.Int{}, c.Err()
	}
	otherAssets := c.Add(c.Add(p.Cash, p.Locked.Amount), c.Add(p.Fixed.amount(&c), p.Deficit))
	us := c.MulDivFloor(debt, fixed.Ray, c.Add(debt, otherAssets))
	supply = c.MulDivFloor(borrow, us, fixed.Ray)
	supply = c.MulDivFloor(supply, fixed.New(core.BpsScale-p.Param.RF), fixed.Bps)
	return borrow, supply, c.Err()
}

// RefreshRates recomputes the interest rates and freezes any pool whose Deficit has grown too large. It is the last
// step of every accepted operation. If a pool's rates overflow, it keeps its old ones and the result is ARITH.
//
// A pool that has not been written since the last refresh is skipped, because the result depends
// only on the pool and on FreezeDeficitBps.
func (s *State) RefreshRates() (code core.Code) {
	code = core.OK
	t, bps := s.Pools, s.Params.FreezeDeficitBps
	for i := range t.list {
		if t.list[i].rated && t.bps == bps {
			continue
		}
		was := t.list[i].pool
		p := *was
		if !p.Missing.IsZero() || !p.Deficit.IsZero() {
			if p = p.SettleMissing(); !s.negligibleDeficit(&p) {
				p = p.impair(bps, *s.NextOutflow)
			}
		}
		borrow, supply, err := p.rates()
		if err == nil {
			p.BorrowRate, p.SupplyRate = borrow, supply
		} else {
			code = core.Arith
		}
		if p != *was {
			t.Put(t.list[i].id, p)
		}
		t.part()
		// Whether a small Deficit freezes the pool also depends on its price, so such a pool is never
		// skipped. Otherwise a replica that has just loaded a snapshot could freeze it before the others.
		t.list[i].rated = err == nil && (p.Deficit.IsZero() || !s.negligibleDeficit(&p))
	}
	t.bps = bps
	return code
}

// yearlyYield returns the APY of a rate that compounds every interval seconds. It rounds half up
// throughout, and is for display only.
func yearlyYield(rate fixed.Int, interval uint64) (fixed.Int, error) {
	var c fixed.Calc
	x := c.Add(fixed.Ray, c.MulDivHalfUp(rate, fixed.New(interval), Year))
	y := fixed.Ray
	for n := yearSeconds / interval; n > 0 && c.Err() == nil; n /= 2 {
		if n%2 == 1 {
			y = c.RayMul(y, x)
		}
		if n > 1 {
			x = c.RayMul(x, x)
		}
	}
	y = c.Sub(y, fixed.Ray)
	return y, c.Err()
}

// AccrualSeconds is the interval of ledger time at which the tick accrues interest (spec: lending §4).
const AccrualSeconds = 15
