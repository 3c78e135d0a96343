package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// From protocol version 5 on, an escrow loan has a borrow index of its own, which is linear in Bitcoin's height. Its
// debt shares are therefore its principal, and a repayment reduces principal and interest in proportion. A sum of
// linear functions is linear, so a block updates one total per pool and writes no loan.

// FixedRate is the borrow index of one loan. The zero value stands for the pool's variable index.
type FixedRate struct {
	Since    uint64    `cbor:"1,keyasint"` // Bitcoin height
	Index    fixed.Int `cbor:"2,keyasint"` // at that height, RAY
	PerBlock fixed.Int `cbor:"3,keyasint"` // RAY
}

// IsZero reports whether the loan has no index of its own.
func (r FixedRate) IsZero() bool { return r == FixedRate{} }

// At returns the index at a Bitcoin height.
func (r FixedRate) At(height uint64) fixed.Int {
	grown, err := fixed.Mul(r.PerBlock, fixed.New(max(height, r.Since)-r.Since))
	if err != nil {
		return fixed.Max
	}
	return saturatingSum(r.Index, grown)
}

// NewFixedRate returns an index that is 1 at a height. Its growth is rounded down, so that a debt at the rate of the
// terms never exceeds their ceiling.
func NewFixedRate(bps, since uint64) FixedRate {
	return FixedRate{Since: since, Index: fixed.Ray, PerBlock: storage.Must(fixed.MulDivFloor(fixed.New(bps), RayPerBps, fixed.New(core.BlocksPerYear)))}
}

// FixedDebt is the total of a pool's loans at fixed rates.
type FixedDebt struct {
	Height   uint64     `cbor:"1,keyasint"` // up to which they have accrued; it never falls, and is 0 before the first loan
	Shares   fixed.Int  `cbor:"2,keyasint"`
	Owed     fixed.Wide `cbor:"3,keyasint"` // base units · RAY
	PerBlock fixed.Wide `cbor:"4,keyasint"` // the interest of one block, base units · RAY
}

func (d *FixedDebt) add(c *fixed.Calc, r FixedRate, shares fixed.Int) {
	d.Shares, d.Owed, d.PerBlock = c.Add(d.Shares, shares), c.AddMul(d.Owed, shares, r.At(d.Height)), c.AddMul(d.PerBlock, shares, r.PerBlock)
}

func (d *FixedDebt) remove(c *fixed.Calc, r FixedRate, shares fixed.Int) {
	part := FixedDebt{Height: d.Height}
	part.add(c, r, shares)
	d.Shares, d.Owed, d.PerBlock = c.Sub(d.Shares, shares), c.Wide(d.Owed.Sub(part.Owed)), c.Wide(d.PerBlock.Sub(part.PerBlock))
}

// amount returns the debt in base units, rounded up.
func (d *FixedDebt) amount(c *fixed.Calc) fixed.Int {
	return c.Narrow(fixed.WideCeil(d.Owed, fixed.New(1).Wide(), fixed.Ray.Wide()))
}

// DebtIndex returns the value of one of an account's debt shares in a pool, in RAY.
func (s *State) DebtIndex(id core.AccountID, p *Pool) fixed.Int {
	if r := s.Host.FixedRateOf(id, p.Param.Asset); !r.IsZero() {
		return r.At(p.Fixed.Height)
	}
	return p.BorrowIndex
}

// hasFixedRate reports whether an account's debt in a pool has an index of its own. Supply cannot settle such a debt,
// because a settlement is computed and recorded at the pool's index. The caller must call ReleaseRate first.
func (s *State) hasFixedRate(id core.AccountID, pool string) bool {
	return !s.Host.FixedRateOf(id, pool).IsZero()
}

// AddDebt adds an amount to the debt of an account's position and of its pool, and returns the new shares.
func (s *State) AddDebt(c *fixed.Calc, id core.AccountID, at *accounts.Position, p *Pool, amount fixed.Int) fixed.Int {
	shares := c.MulDivCeil(amount, fixed.Ray, s.DebtIndex(id, p))
	at.Debt = c.Add(at.Debt, shares)
	if r := s.Host.FixedRateOf(id, at.Pool); r.IsZero() {
		p.DebtShares = c.Add(p.DebtShares, shares)
	} else {
		p.Fixed.add(c, r, shares)
	}
	return shares
}

// burnDebt removes debt shares from an account's position and from its pool.
func (s *State) burnDebt(c *fixed.Calc, id core.AccountID, at *accounts.Position, p *Pool, shares fixed.Int) {
	at.Debt = c.Sub(at.Debt, shares)
	if r := s.Host.FixedRateOf(id, at.Pool); r.IsZero() {
		p.DebtShares = c.Sub(p.DebtShares, shares)
	} else {
		p.Fixed.remove(c, r, shares)
	}
}

// FixRate converts an account's variable debt in a pool, which may be zero, to a fixed rate. The caller must make
// Host.FixedRateOf return the result. Whatever the debt has above the principal is interest, and bears none. advanced
// is the debt that returns if an open liquidation is undone.
func (s *State) FixRate(id core.AccountID, pool string, bps uint64, principal, advanced fixed.Int) (FixedRate, core.Code) {
	s.Sync()
	a, p, _ := s.Book(id, pool)
	at := a.Position(pool)
	if p.Fixed.Height == 0 {
		p.Fixed.Height = s.escrowHeight()
	}
	var c fixed.Calc
	r, owed := NewFixedRate(bps, p.Fixed.Height), c.AddMul(fixed.Product(at.Debt, p.BorrowIndex), advanced, fixed.Ray)
	r.Index = r.Index.Max(c.Narrow(fixed.WideCeil(owed, fixed.New(1).Wide(), principal.Wide())))
	p.DebtShares, at.Debt = c.Sub(p.DebtShares, at.Debt), c.MulDivCeil(at.Debt, p.BorrowIndex, r.Index)
	p.Fixed.add(&c, r, at.Debt)
	return r, s.Store(&c, a, at, p)
}

// ReleaseRate converts an account's fixed-rate debt in a pool to the variable rate. Afterward, the caller must make
// Host.FixedRateOf return the zero value.
func (s *State) ReleaseRate(id core.AccountID, pool string) core.Code {
	s.Sync()
	a, p, _ := s.Book(id, pool)
	at := a.Position(pool)
	var c fixed.Calc
	shares := c.MulDivCeil(at.Debt, s.DebtIndex(id, &p), p.BorrowIndex)
	s.burnDebt(&c, id, &at, &p, at.Debt)
	at.Debt, p.DebtShares = shares, c.Add(p.DebtShares, shares)
	return s.Store(&c, a, at, p)
}

// StartRate returns the index of a fixed-rate debt whose own has not grown yet, and that bears interest from now on.
// The caller must make Host.FixedRateOf return the result.
func (s *State) StartRate(id core.AccountID, pool string, bps uint64) FixedRate {
	s.Sync()
	var c fixed.Calc
	p, shares := s.Pools.At(pool), s.Accounts.At(id).Position(pool).Debt
	r := NewFixedRate(bps, p.Fixed.Height)
	p.Fixed.remove(&c, s.Host.FixedRateOf(id, pool), shares)
	p.Fixed.add(&c, r, shares)
	s.Pools.Put(pool, p)
	return storage.Must(r, c.Err())
}

// behindTip reports whether a pool's fixed-rate loans have blocks to accrue.
func (s *State) behindTip(p *Pool) bool {
	return p.Fixed.Height != 0 && p.Fixed.Height < s.escrowHeight()
}

// accrueBlocks returns the pool with the interest of its fixed-rate loans up to a later height. Lenders are credited
// as the borrowers are charged, so slow or fast blocks leave no difference. An overflow is treated as in accrue.
func (p Pool) accrueBlocks(height uint64) Pool {
	var c fixed.Calc
	n := p
	interest := c.Wide(p.Fixed.PerBlock.Mul(fixed.New(height - p.Fixed.Height).Wide()))
	n.Fixed.Height, n.Fixed.Owed = height, c.Wide(p.Fixed.Owed.Add(interest))
	n.SupplyIndex = c.Add(p.SupplyIndex, p.perShare(&c, interest))
	reserve := c.Narrow(fixed.WideFloor(interest, fixed.New(p.Param.RF).Wide(), fixed.Product(n.SupplyIndex, fixed.Bps)))
	n.TreasuryShares, n.Uninsured = c.Add(p.TreasuryShares, reserve), c.Add(p.Uninsured, reserve)
	var err error
	// The old supply rate would credit the larger claims with more than the variable debt pays.
	if n.BorrowRate, n.SupplyRate, err = n.rates(); err != nil || c.Err() != nil {
		p.Frozen = true
		return p
	}
	return n
}

// perShare returns the lenders' part of an amount of interest, in base units · RAY, as a rise of the supply index.
func (p *Pool) perShare(c *fixed.Calc, interest fixed.Wide) fixed.Int {
	shares := p.allShares(c)
	if shares.IsZero() {
		return fixed.Int{}
	}
	return c.Narrow(fixed.WideFloor(interest, fixed.New(core.BpsScale-p.Param.RF).Wide(), fixed.Product(shares, fixed.Bps)))
}

// fixedSupplyRate returns what lenders earn from fixed-rate loans at ten minutes a block, in RAY per year.
func (p *Pool) fixedSupplyRate(c *fixed.Calc) fixed.Int {
	yearly := c.Wide(p.Fixed.PerBlock.Mul(fixed.New(core.BlocksPerYear).Wide()))
	return c.MulDivFloor(p.perShare(c, yearly), fixed.Ray, p.SupplyIndex)
}

// RoomForFixedLoans returns the most that the pool can lend without exceeding its optimal utilization. A fixed rate
// does not rise to bring cash back, so queued withdrawals count as paid.
func (p Pool) RoomForFixedLoans() fixed.Int { return excessOver(DebtAt(p, p.Param.Opt), p.Borrowed()) }

// DebtAt returns the debt at which a pool has a given utilization, if queued withdrawals count as paid.
func DebtAt(p Pool, utilizationBps uint64) fixed.Int {
	return storage.Must(fixed.MulDivFloor(saturatingSum(p.Cash, p.Borrowed()), fixed.New(utilizationBps), fixed.Bps))
}

// mostBlocksIn returns a number of blocks that Bitcoin exceeds in a period less than once in 1,000 times.
func mostBlocksIn(seconds uint64) uint64 {
	if seconds == 0 {
		return 0
	}
	return seconds/300 + 6
}
