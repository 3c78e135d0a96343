package lending

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// PositionView is an account's position in one pool, in base units.
type PositionView struct {
	Pool             string
	Decimals         uint8
	Supplied         fixed.Int  // rounded down
	Collateral       fixed.Int  // the part from final deposits
	Owed             fixed.Int  // rounded up
	SuppliedValue    fixed.Int  // USD · 10⁸, at the lower price
	OwedValue        fixed.Int  // USD · 10⁸, at the upper price
	LiquidationPrice *fixed.Int // USD · 10⁸ per whole token; nil if this asset's price alone cannot decide
	Priced           bool       // false if the asset has no price yet; the values are then 0
}

// HealthView is an account's health for display. The gates use exact fractions instead.
type HealthView struct {
	Code           core.Code // unless it is OK, no other field is set; PRICE_STALE means a missing price
	CollValue      fixed.Int
	DebtValue      fixed.Int
	Borrowable     fixed.Int  // USD · 10⁸ that remains under the LTV limit
	HF             *fixed.Int // WAD; nil without debt
	LTV            *fixed.Int // bps, rounded up; nil for debt without collateral
	MaxLTV         fixed.Int  // bps, mean weighted by collateral
	LiquidationLTV fixed.Int  // bps, likewise
	Healthy        bool
	WithinLTV      bool
}

// View derives the displayed figures from h.
func (h Health) View() (HealthView, error) {
	v := HealthView{
		Code: core.OK, CollValue: h.CollValue, DebtValue: h.DebtValue, HF: h.HF,
		Healthy: h.Healthy(), WithinLTV: h.WithinLTV(),
	}
	var c fixed.Calc
	one := fixed.New(1).Wide()
	if limit := c.Narrow(fixed.WideFloor(h.SumLTV, one, fixed.Bps.Wide())); h.DebtValue.Less(limit) {
		v.Borrowable = c.Sub(limit, h.DebtValue)
	}
	switch {
	case !h.CollValue.IsZero():
		v.MaxLTV = c.Narrow(fixed.WideFloor(h.SumLTV, one, h.CollValue.Wide()))
		v.LiquidationLTV = c.Narrow(fixed.WideFloor(h.SumLT, one, h.CollValue.Wide()))
		ltv := c.MulDivCeil(h.DebtValue, fixed.Bps, h.CollValue)
		v.LTV = &ltv
	case h.DebtValue.IsZero():
		v.LTV = &fixed.Int{}
	}
	return v, c.Err()
}

// Health values an account at ledger time and the newest closed prices.
func (s *State) Health(id core.AccountID) (Health, core.Code) {
	v := s.Host.Synced(id)
	a, ok := v.Accounts.Get(id)
	if !ok {
		return Health{}, core.UnknownAccount
	}
	return v.WeighAccount(a, AsClosed)
}

// HealthFactorOf returns the health factor of a loan with these amounts, or nil if it cannot be valued.
func (s *State) HealthFactorOf(collateralPool string, collateral fixed.Int, debtPool string, debt fixed.Int) *fixed.Int {
	legs := []Leg{s.EmptyLeg(collateralPool, AsClosed), s.EmptyLeg(debtPool, AsClosed)}
	legs[0].Collateral, legs[1].Debt = collateral, debt
	h, _ := weigh(legs) // HF is nil after an error.
	return h.HF
}

// PositionOf returns an account's positions, ascending by pool, and its health.
func (s *State) PositionOf(id core.AccountID) ([]PositionView, HealthView) {
	v := s.Host.Synced(id)
	a, ok := v.Accounts.Get(id)
	if !ok {
		return nil, HealthView{Code: core.UnknownAccount}
	}
	legs := make([]Leg, 0, len(a.Positions))
	views := make([]PositionView, 0, len(a.Positions))
	all := true
	for _, at := range a.Positions {
		price, priced := v.Prices.Get(at.Pool)
		l, err := v.Leg(a, at, price, AsClosed)
		if err != nil {
			return nil, HealthView{Code: core.Arith}
		}
		all = all && (priced || v.worthlessUnpriced(at))
		legs = append(legs, l)
		p := PositionView{
			Pool: l.Pool, Decimals: l.Decimals, Supplied: l.Supply, Collateral: l.Collateral, Owed: l.Debt, Priced: priced,
		}
		var c fixed.Calc
		p.SuppliedValue, p.OwedValue = c.Int(l.CollValue(l.Supply)), c.Int(l.DebtValue(l.Debt))
		if c.Err() != nil {
			return nil, HealthView{Code: core.Arith}
		}
		views = append(views, p)
	}
	if !all {
		return views, HealthView{Code: core.PriceStale}
	}
	legs = v.withEscrow(id, legs, AsClosed)
	for i := range views {
		views[i].LiquidationPrice = liquidationPrice(legs, i)
	}
	h, err := weigh(legs)
	if err != nil {
		return views, HealthView{Code: core.Arith}
	}
	shown, err := h.View()
	if err != nil {
		return views, HealthView{Code: core.Arith}
	}
	return views, shown
}

// largest returns the largest n ≤ limit for which ok holds, given that ok holds
// up to some number and not beyond; 0 if it holds for none.
func largest(limit fixed.Int, ok func(fixed.Int) bool) fixed.Int {
	if ok(limit) {
		return limit
	}
	low, high := fixed.Int{}, limit // ok(high) is false; ok(low) true or low 0
	one, two := fixed.New(1), fixed.New(2)
	for {
		var c fixed.Calc
		half := c.DivFloor(c.Sub(high, low), two)
		if c.Err() != nil || half.IsZero() {
			return low
		}
		if mid := c.Add(low, half); ok(mid) {
			low = mid
		} else {
			high = mid
		}
		if next := c.Add(low, one); next == high {
			return low
		}
	}
}

// with returns a copy of the legs with one replaced.
func with(legs []Leg, i int, change func(*Leg)) []Leg {
	n := append([]Leg(nil), legs...)
	change(&n[i])
	return n
}

// liquidationPrice returns the price of one leg's asset at which the account becomes liquidatable,
// with other prices fixed: the highest such price for collateral, and the lowest for debt. It
// returns nil if that price alone cannot decide.
func liquidationPrice(legs []Leg, i int) *fixed.Int {
	liquidatable := func(price fixed.Int) bool {
		h, err := weigh(with(legs, i, func(l *Leg) { l.Low, l.High = price, price }))
		return err == nil && !h.Healthy()
	}
	var c fixed.Calc
	l := legs[i]
	gain := c.Mul(l.Collateral, fixed.New(l.LT))
	cost := c.Mul(l.Debt, fixed.Bps)
	switch {
	case c.Err() != nil || gain == cost:
		return nil
	case cost.Less(gain): // A falling price leads to liquidation.
		if !liquidatable(fixed.Int{}) {
			return nil
		}
		p := largest(fixed.Max, liquidatable)
		return &p
	}
	if liquidatable(fixed.Int{}) {
		return nil
	}
	// Prices that overflow the valuation count as liquidatable, since they only raise the debt.
	sound := func(price fixed.Int) bool {
		h, err := weigh(with(legs, i, func(l *Leg) { l.Low, l.High = price, price }))
		return err == nil && h.Healthy()
	}
	p, err := fixed.Add(largest(fixed.Max, sound), fixed.New(1))
	if err != nil {
		return nil
	}
	return &p
}

// MaxBorrow returns the largest amount that Borrow would accept now, or 0. The payout's fee is deducted from it.
func (s *State) MaxBorrow(id core.AccountID, pool string) fixed.Int {
	v := s.Host.Synced(id)
	accepts := func(x fixed.Int) bool {
		_, code := v.Host.View().Borrow(id, pool, x)
		return code == core.OK
	}
	return largestAccepted(v.Pools.At(pool).Cash, v.Pools.At(pool).Param.MinBorrow, accepts)
}

// MaxWithdraw returns the largest amount that Withdraw would accept now. If that is the whole
// supply, withdrawing with max leaves no dust.
func (s *State) MaxWithdraw(id core.AccountID, pool string) fixed.Int {
	v := s.Host.Synced(id)
	p := v.Pools.At(pool)
	held, err := fixed.MulDivFloor(v.SupplyShares(id, pool), p.SupplyIndex, fixed.Ray)
	if err != nil {
		return fixed.Int{}
	}
	if gross, code := v.Host.View().Withdraw(id, pool, fixed.Int{}, true); code == core.OK {
		return gross
	}
	accepts := func(x fixed.Int) bool {
		_, code := v.Host.View().Withdraw(id, pool, x, false)
		return code == core.OK
	}
	return largestAccepted(held.Min(p.Cash), p.Param.MinWithdraw, accepts)
}

// largestAccepted is largest for an operation that also has a minimum.
func largestAccepted(limit, least fixed.Int, accepts func(fixed.Int) bool) fixed.Int {
	if limit.Less(least) || !accepts(least) {
		return fixed.Int{}
	}
	return largest(limit, func(x fixed.Int) bool { return x.Less(least) || accepts(x) })
}

// maxRepaySteps bounds the accruals that FullRepay simulates. It equals one hour of ticks.
const maxRepaySteps = 240

// FullRepay returns the amount that repays an account's whole debt in a pool if it is credited secondsAhead from now.
// It simulates the ledger's accruals, assuming no other activity. Any excess becomes supply, so a payer may round up.
func (s *State) FullRepay(id core.AccountID, pool string, secondsAhead uint64) (fixed.Int, core.Code) {
	a, p, code := s.Book(id, pool)
	if code != core.OK {
		return fixed.Int{}, code
	}
	shares := a.Position(pool).Debt
	if shares.IsZero() {
		return fixed.Int{}, core.NoDebt
	}
	v := s.Host.Scratch(id)
	*v.Pools = Pools{} // Pools accrue independently.
	v.Pools.Put(pool, p)
	blocksAhead := mostBlocksIn(secondsAhead)
	step := max(AccrualSeconds, secondsAhead/maxRepaySteps+1)
	for {
		v.Sync()
		v.RefreshRates()
		if secondsAhead == 0 {
			break
		}
		n := min(step, secondsAhead)
		secondsAhead -= n
		v.Millis += n * 1000
	}
	p = v.Pools.At(pool)
	p.Fixed.Height += blocksAhead
	debt, err := fixed.MulDivCeil(shares, v.DebtIndex(id, &p), fixed.Ray)
	if err != nil {
		return fixed.Int{}, core.Arith
	}
	return debt, core.OK
}

// MarketView is one pool at ledger time. Rates in RAY per year, amounts in base
// units.
type MarketView struct {
	Pool        Pool       // as synced: parameters, cash, shares, indices, rates, flags; SupplyRate includes fixed-rate loans
	Supplied    fixed.Int  // claims of suppliers and treasury, rounded down
	Capped      fixed.Int  // what counts toward the supply cap: Supplied and ReturningSupply
	Borrowed    fixed.Int  // rounded up
	Utilisation fixed.Int  // RAY
	SupplyAPY   fixed.Int  // RAY
	BorrowAPY   fixed.Int  // RAY
	Price       core.Price // newest closed round; Millis is 0 if there is none
	Covers      fixed.Int  // the first-loss cover: treasury, insurance accounts and bonds
	Bears       fixed.Int  // the depositors' supply and locked shares, without that cover
	CoverBps    uint64     // Covers as a share of Bears
}

// Market returns a pool's figures.
func (s *State) Market(pool string) (MarketView, core.Code) {
	v := s.Host.Synced("")
	p, ok := v.Pools.Get(pool)
	if !ok {
		return MarketView{}, core.UnknownPool
	}
	var c fixed.Calc
	p.SupplyRate = c.Add(p.SupplyRate, p.fixedSupplyRate(&c))
	covers := s.covers(pool)
	m := MarketView{
		Covers:      c.MulDivFloor(c.Add(p.TreasuryShares, covers), p.SupplyIndex, fixed.Ray),
		Bears:       c.MulDivFloor(c.Add(c.Sub(p.SupplyShares, covers), p.Locked.Shares), p.SupplyIndex, fixed.Ray),
		Pool:        p,
		Supplied:    c.MulDivFloor(c.Add(p.SupplyShares, p.TreasuryShares), p.SupplyIndex, fixed.Ray),
		Borrowed:    p.borrowed(&c),
		Utilisation: c.Int(p.utilisation()),
		SupplyAPY:   c.Int(yearlyYield(p.SupplyRate, AccrualSeconds)),
		BorrowAPY:   c.Int(yearlyYield(p.BorrowRate, AccrualSeconds)),
		Price:       v.Prices.At(pool),
	}
	m.Capped = c.Add(m.Supplied, s.ReturningSupply(pool))
	m.CoverBps = PartBps(&c, m.Covers, m.Bears)
	if c.Err() != nil {
		return MarketView{}, core.Arith
	}
	return m, core.OK
}

// DisplayHF formats a health factor with two decimals, rounded half up. Below 1 it rounds down, so
// that 0.996 is never shown as 1.00 (spec: requests §6).
func DisplayHF(hf *fixed.Int) string {
	if hf == nil {
		return "∞"
	}
	const cent = 10_000_000_000_000_000 // WAD/100
	var c fixed.Calc
	n := c.DivFloor(*hf, fixed.New(cent))
	if !hf.Less(fixed.Wad) {
		n = c.MulDivHalfUp(*hf, fixed.New(1), fixed.New(cent))
	}
	whole := c.DivFloor(n, fixed.New(100))
	rest, _ := c.Sub(n, c.Mul(whole, fixed.New(100))).Uint64()
	return fmt.Sprintf("%s.%02d", whole, rest)
}

// ShareRounding bounds what a few deposits lose when they are rounded down to shares.
func ShareRounding(p Pool) fixed.Int {
	return storage.Must(fixed.MulDivCeil(fixed.New(4), p.SupplyIndex, fixed.Ray))
}

// EmptyLeg returns the prices and weights of a pool.
func (s *State) EmptyLeg(pool string, how pricing) Leg {
	p := s.Pools.At(pool)
	return s.Quote(&p, s.Prices.At(pool), how).Empty
}

// UnitsWorth returns the smallest amount whose CollValue is at least value.
func (l *Leg) UnitsWorth(c *fixed.Calc, value fixed.Int) fixed.Int {
	return c.MulDivCeil(value, c.Pow10(l.Decimals), l.Low)
}
