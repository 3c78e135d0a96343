package client

import "math/big"

// SkipReserve is the reason for skipping an offer that only the reserve could pay for.
const SkipReserve = "RESERVE"

// roundingUnits is kept in addition to a reserve. The ledger rounds the shares that it burns up and
// the remaining balance down, so a payment can lower the balance by slightly more than its amount.
var roundingUnits = big.NewInt(2)

// aboveReserve returns how much of a position's supply offers may spend, and whether its pool has a reserve.
func (l *Liquidator) aboveReserve(own Position) (spendable *big.Int, reserved bool) {
	supplied, reserve := number(own.Supplied), l.Reserve[own.Pool]
	if reserve == nil || reserve.Sign() <= 0 {
		return supplied, false
	}
	return excess(supplied, new(big.Int).Add(reserve, roundingUnits)), true
}

// excess returns a − b, or 0 if that is negative.
func excess(a, b *big.Int) *big.Int { return new(big.Int).Sub(a, lesser(a, b)) }

// positionIn returns the position in a pool, which is empty if there is none.
func positionIn(positions []Position, pool string) Position {
	for _, p := range positions {
		if p.Pool == pool {
			return p
		}
	}
	return Position{Pool: pool}
}
