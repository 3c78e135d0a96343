package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Pool is the lending state of one asset (spec: lending §3).
type Pool struct {
	Param          core.PoolParam `cbor:"1,keyasint"`
	Chain          string         `cbor:"2,keyasint"`
	Decimals       uint8          `cbor:"3,keyasint"`
	Cash           fixed.Int      `cbor:"4,keyasint"` // recorded liquidity; balances on the chain are never read
	Reserved       fixed.Int      `cbor:"5,keyasint"` // pending outflows, refunds included, and Host.HeldForCollections
	Deficit        fixed.Int      `cbor:"6,keyasint"` // losses that nobody has borne yet
	SupplyShares   fixed.Int      `cbor:"7,keyasint"` // of users
	TreasuryShares fixed.Int      `cbor:"8,keyasint"`
	DebtShares     fixed.Int      `cbor:"9,keyasint"`
	SupplyIndex    fixed.Int      `cbor:"10,keyasint"` // RAY
	BorrowIndex    fixed.Int      `cbor:"11,keyasint"` // RAY
	SupplyRate     fixed.Int      `cbor:"12,keyasint"` // RAY per year
	BorrowRate     fixed.Int      `cbor:"13,keyasint"` // RAY per year
	LastSync       uint64         `cbor:"14,keyasint"` // ledger time, s
	Active         bool           `cbor:"15,keyasint"`
	Paused         bool           `cbor:"16,keyasint"`
	Frozen         bool           `cbor:"17,keyasint"`
	BorrowEnabled  bool           `cbor:"18,keyasint"`
	LiqGraceUntil  uint64         `cbor:"19,keyasint"` // ledger time, s

	// Totals since the genesis, which make invariant I7 exact: Credited + FeeGains + Missing = Cash
	// + Reserved + Suspended + PaidOut + FeeLosses.
	Credited  fixed.Int `cbor:"20,keyasint"` // credited and suspended deposits, less reversed ones
	PaidOut   fixed.Int `cbor:"21,keyasint"` // gross amount of paid payouts
	FeeGains  fixed.Int `cbor:"22,keyasint"` // users' fees in excess of the network fees
	FeeLosses fixed.Int `cbor:"23,keyasint"` // network fees in excess of users' fees
	Suspended fixed.Int `cbor:"24,keyasint"` // sum of the suspended balances

	Impaired  Impairment `cbor:"25,keyasint"` // the freeze that a deficit causes
	Missing   fixed.Int  `cbor:"27,keyasint"` // lost coins that Cash has yet to bear (see SettleMissing)
	Unswept   fixed.Int  `cbor:"28,keyasint"` // credited ether that is still at deposit addresses
	Uninsured fixed.Int  `cbor:"26,keyasint"` // TreasuryShares from the reserve factor since the last insurance sweep

	WithdrawOff bool `cbor:"40,keyasint,omitempty"` // withdrawals are stopped until a vote (FlagWithdrawOff)
	WasStopped  bool `cbor:"41,keyasint,omitempty"` // paused or halted at the last tick (ledger/protection.go)

	Treasury Treasury `cbor:"42,keyasint,omitzero"` // from protocol version 4 on

	// From protocol version 5 on. DebtShares, BorrowIndex and the two rates cover only the variable debt.
	Locked Locked    `cbor:"43,keyasint,omitzero"`
	Fixed  FixedDebt `cbor:"44,keyasint,omitzero"`
}

// Borrowed returns the debt at variable and fixed rates, rounded up.
func (p Pool) Borrowed() fixed.Int {
	var c fixed.Calc
	if debt := p.borrowed(&c); c.Err() == nil {
		return debt
	}
	return fixed.Max
}

func (p *Pool) borrowed(c *fixed.Calc) fixed.Int {
	return c.Add(c.MulDivCeil(p.DebtShares, p.BorrowIndex, fixed.Ray), p.Fixed.amount(c))
}

// allShares returns the supply shares that earn interest and bear losses.
func (p *Pool) allShares(c *fixed.Calc) fixed.Int {
	return c.Add(c.Add(p.SupplyShares, p.TreasuryShares), p.Locked.Shares)
}

// assets returns the coins and the debt that back those shares, in base units · RAY.
func (p *Pool) assets(c *fixed.Calc) fixed.Wide {
	coins := c.AddMul(fixed.Product(p.Cash, fixed.Ray), p.Locked.Amount, fixed.Ray)
	return c.AddMul(c.Wide(coins.Add(p.Fixed.Owed)), p.DebtShares, p.BorrowIndex)
}

// Suspended is the amount that an account may claim of one asset.
type Suspended struct {
	Amount fixed.Int `cbor:"1,keyasint"`
	Reason string    `cbor:"2,keyasint"`
}

// custodyOf returns the base units that custody holds for the pool's users: cash, reserved and suspended amounts.
func (p Pool) custodyOf() fixed.Int {
	var c fixed.Calc
	v := c.Add(c.Add(p.Cash, p.Reserved), p.Suspended)
	if c.Err() != nil {
		return fixed.Max
	}
	return v
}

// Capacity is FlooredCapacity without a floor.
func (p Pool) Capacity(bps uint64, most fixed.Int, divisor uint64) fixed.Int {
	return p.FlooredCapacity(bps, fixed.Int{}, most, divisor)
}

// FlooredCapacity returns a share of custody, raised to floor, limited to most and divided by
// divisor. The result is at least one minimum withdrawal, or 0 if there is no cap.
func (p Pool) FlooredCapacity(bps uint64, floor, most fixed.Int, divisor uint64) fixed.Int {
	if bps == 0 && most.IsZero() {
		return fixed.Int{}
	}
	v := fixed.Max
	if bps != 0 {
		if part, err := fixed.MulDivFloor(p.custodyOf(), fixed.New(bps), fixed.Bps); err == nil {
			v = part.Max(floor)
		}
	}
	if !most.IsZero() {
		v = v.Min(most)
	}
	v = storage.Must(fixed.DivFloor(v, fixed.New(divisor)))
	return v.Max(p.Param.MinWithdraw).Max(fixed.New(1))
}

// SettleMissing deducts Missing, the coins lost to reversals and fees, from the pool's cash as far as
// possible. The rest had already been reserved for payouts. Its loss is booked as debt, against the treasury
// or as Deficit, and it is deducted from the next cash that arrives, typically a refund of those payouts.
func (p Pool) SettleMissing() Pool {
	part := core.Lesser(p.Missing, p.Cash)
	if part.IsZero() {
		return p
	}
	var c fixed.Calc
	p.Cash, p.Missing = c.Sub(p.Cash, part), c.Sub(p.Missing, part)
	if c.Err() != nil {
		panic("missing coins of pool " + p.Param.Asset + ": " + c.Err().Error())
	}
	return p
}
