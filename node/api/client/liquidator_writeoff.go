package client

import "math/big"

// maxClearingLoss is one cent, in USD · 10⁸. Seizing worthless collateral repays one base unit,
// and a cent covers that and the rounding for a satoshi at several times today's price.
var maxClearingLoss = big.NewInt(1_000_000)

// totals returns the value of all supply, whether or not it counts as collateral, and of all debt.
func totals(positions []Position) (supply, debt *big.Int) {
	supply, debt = new(big.Int), new(big.Int)
	for _, p := range positions {
		supply.Add(supply, number(p.SuppliedValue))
		debt.Add(debt, number(p.OwedValue))
	}
	return supply, debt
}

func insolvent(positions []Position) bool {
	supply, debt := totals(positions)
	return debt.Cmp(supply) > 0
}

// clears reports whether a liquidation is worth making below the minimum profit, because it takes
// a small remainder of collateral that keeps a loss from being booked. Each position gets one
// such liquidation in a round, so that a round ends even if the position does not go away.
func (r *round) clears(borrower []Position, p pair, o offer) bool {
	return insolvent(borrower) && !r.cleared[[2]string{o.Borrower, o.Collateral}] &&
		number(p.coll.SuppliedValue).Cmp(leftover) < 0 && new(big.Int).Neg(o.profit).Cmp(maxClearingLoss) <= 0
}
