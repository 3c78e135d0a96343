package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Pool is the lending book of one asset (spec: lending §3).
type Pool struct {
	Param          core.PoolParam `cbor:"1,keyasint"`
	Chain          string         `cbor:"2,keyasint"`
	Decimals       uint8          `cbor:"3,keyasint"`
	Cash           fixed.Int      `cbor:"4,keyasint"` // liquidity by the books; native balances are never read
	Reserved       fixed.Int      `cbor:"5,keyasint"` // pending outflows, refunds included
	Deficit        fixed.Int      `cbor:"6,keyasint"` // recognised bad debt not yet covered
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

	// Where the asset's coins are, since genesis, so that I7 is exact:
	// Credited + FeeGains + Missing = Cash + Reserved + Suspended + PaidOut + FeeLosses.
	Credited  fixed.Int `cbor:"20,keyasint"` // inflows booked, suspense included, less those undone
	PaidOut   fixed.Int `cbor:"21,keyasint"` // gross of paid outflows
	FeeGains  fixed.Int `cbor:"22,keyasint"` // cash won because clients paid more fee than the chain took
	FeeLosses fixed.Int `cbor:"23,keyasint"` // cash lost because the chain took more
	Suspended fixed.Int `cbor:"24,keyasint"` // sum of the asset's suspense

	Impaired  Impairment `cbor:"25,keyasint"` // freeze on deficit
	Missing   fixed.Int  `cbor:"27,keyasint"` // coins that a chain took and cash could not bear yet: taken from it as it comes (ledger/reverse.go)
	Unswept   fixed.Int  `cbor:"28,keyasint"` // native coin of Ethereum: of the books, what lies at deposit addresses and cannot be paid out yet (payouts/ethereum_native.go)
	Uninsured fixed.Int  `cbor:"26,keyasint"` // TreasuryShares from the reserve factor since the last insurance sweep

	WithdrawOff bool `cbor:"40,keyasint,omitempty"` // withdrawals are stopped until a vote (FlagWithdrawOff)
	WasStopped  bool `cbor:"41,keyasint,omitempty"` // paused or halted at the last tick, from rules version 3 on (ledger/protection.go)

	Treasury Treasury `cbor:"42,keyasint,omitzero"` // from protocol version 4 on
}

// Suspended is what an account may claim of one asset.
type Suspended struct {
	Amount fixed.Int `cbor:"1,keyasint"`
	Reason string    `cbor:"2,keyasint"`
}

// custodyOf is what custody holds of an asset for clients, base units: what is
// there to be paid out, to be claimed, and promised already.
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

// FlooredCapacity is a share of custody, raised to a floor and then limited to an amount. It is at
// least one minimum withdrawal. 0: there is no cap.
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

// SettleMissing takes out of cash what a chain took, back or as a fee. What cash
// cannot bear was promised to payouts meanwhile: who bears it is booked already,
// as somebody's debt, treasury or deficit, and it is taken from the next cash that
// comes, a refund of those payouts above all.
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
