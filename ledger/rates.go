package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// yearSeconds is the year of all rates.
const yearSeconds = 31_536_000

var year = fixed.New(yearSeconds)

var rayPerBps = must(fixed.DivFloor(fixed.Ray, fixed.Bps)) // without remainder

// utilisation is what share of the liquidity is lent out, in RAY.
func (p *Pool) utilisation() (fixed.Int, error) {
	var c fixed.Calc
	debt := c.MulDivCeil(p.DebtShares, p.BorrowIndex, fixed.Ray)
	if debt.IsZero() {
		return fixed.Int{}, c.Err()
	}
	u := c.RayDiv(debt, c.Add(p.Cash, debt))
	return u, c.Err()
}

// rates returns the yearly borrow and supply rate that follow from the book
// (spec: lending §4). Deficit lowers only what suppliers get.
func (p *Pool) rates() (borrow, supply fixed.Int, err error) {
	u, err := p.utilisation()
	if err != nil {
		return fixed.Int{}, fixed.Int{}, err
	}
	var c fixed.Calc
	ray := func(bps uint64) fixed.Int { return c.Mul(fixed.New(bps), rayPerBps) }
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
	us := c.MulDivFloor(debt, fixed.Ray, c.Add(c.Add(p.Cash, debt), p.Deficit))
	supply = c.MulDivFloor(borrow, us, fixed.Ray)
	supply = c.MulDivFloor(supply, fixed.New(core.BpsScale-p.Param.RF), fixed.Bps)
	return borrow, supply, c.Err()
}

// refreshRates stores the rates that follow from the new state, and freezes a
// pool whose Deficit has grown too large; the last step of every accepted
// operation. A pool whose rates do not fit keeps its old ones and the answer is
// ARITH.
//
// A pool that nobody has written to since it was rated needs nothing: what is
// stored follows from the pool and bps alone.
func (s *State) refreshRates() (code Code) {
	code = OK
	t, bps := &s.Pools, s.Params.FreezeDeficitBps
	for i := range t.list {
		if t.list[i].rated && t.bps == bps {
			continue
		}
		was := t.list[i].pool
		p := *was
		if !p.Missing.IsZero() || !p.Deficit.IsZero() {
			p = p.settleMissing().impair(bps, s.NextOutflow)
		}
		borrow, supply, err := p.rates()
		if err == nil {
			p.BorrowRate, p.SupplyRate = borrow, supply
		} else {
			code = Arith
		}
		if p != *was {
			t.put(t.list[i].id, p)
		}
		t.part()
		t.list[i].rated = err == nil
	}
	t.bps = bps
	return code
}

// yearlyYield turns a rate that compounds every interval seconds into what a
// year yields. For showing only: it rounds half up throughout.
func yearlyYield(rate fixed.Int, interval uint64) (fixed.Int, error) {
	var c fixed.Calc
	x := c.Add(fixed.Ray, c.MulDivHalfUp(rate, fixed.New(interval), year))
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
