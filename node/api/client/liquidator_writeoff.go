package client

import (
	"context"
	"errors"
	"math/big"
	"slices"
)

// leastWriteOff is 1 USD. Interest adds a little bad debt at every accrual, and each
// write-off costs a place in the log.
var leastWriteOff = big.NewInt(100_000_000)

// maxKeptSupply is 1 USD. A write-off is permanent, so a borrower who kept more supply would profit
// from a brief fall in its price. Such supply has to be liquidated first.
var maxKeptSupply = big.NewInt(100_000_000)

// writeOffAll requests a write-off of the bad debt of borrowers for whom no liquidation is possible. It gains nothing,
// but it keeps other lenders from withdrawing ahead of the loss. Only clusters below lossBookingRules report such debt.
func (r *round) writeOffAll(ctx context.Context, list []AtRiskAccount, offers []offer, took func(Liquidated), skipped func(Skipped)) error {
	for _, a := range list {
		_, resting := r.resting[a.ID]
		if number(a.BadDebt).Cmp(leastWriteOff) < 0 || a.ID == r.Account || resting || slices.ContainsFunc(offers, func(o offer) bool { return o.Borrower == a.ID }) {
			continue
		}
		ask, ok, err := r.writeOffRequest(ctx, a.ID)
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		done, err := r.submitLiquidation(ctx, ask)
		var refused *Problem
		switch {
		case errors.As(err, &refused) && refused.LogIndex != 0:
			r.rest(Skipped{Borrower: a.ID}, refused, skipped)
		case err != nil:
			return err
		default:
			took(Liquidated{
				Borrower: a.ID, Debt: ask.Debt, Collateral: ask.Collateral, Repaid: "0", Gained: "0", Profit: "0",
				Request: done.ID, LogIndex: done.LogIndex, WrittenOff: a.BadDebt,
			})
		}
	}
	return nil
}

// writeOffRequest finds a request that the node previews as accepted. It offers one base
// unit, so a node that lies about the borrower cannot make it spend more than that.
func (r *round) writeOffRequest(ctx context.Context, borrower string) (ask Liquidation, ok bool, err error) {
	account, err := r.Client.Account(ctx, borrower)
	if err != nil {
		return ask, false, err
	}
	positions := account.Health.Positions
	if supply, _ := totals(positions); supply.Cmp(maxKeptSupply) > 0 {
		return ask, false, nil
	}
	empty := slices.IndexFunc(r.pools, func(pool Pool) bool {
		return !slices.ContainsFunc(positions, func(p Position) bool { return p.Pool == pool.ID && number(p.Collateral).Sign() > 0 })
	})
	for _, debt := range positions {
		if number(debt.Owed).Sign() == 0 {
			continue
		}
		ask = Liquidation{Borrower: borrower, Debt: debt.Pool, Collateral: debt.Pool, Amount: "1"}
		if number(debt.Collateral).Sign() > 0 && empty >= 0 {
			ask.Collateral = r.pools[empty].ID
		}
		if p, err := r.preview(ctx, ask); err != nil || p.Code == "OK" {
			return ask, err == nil, err
		}
	}
	return ask, false, nil
}

// lossBookingRules is the protocol version from which all supply can be seized, and the ledger
// books a loss only when the borrower has no supply left.
const lossBookingRules = 4

// maxClearingLoss is one cent, in USD · 10⁸. Seizing worthless collateral repays one base unit,
// and a cent covers that and the rounding for a satoshi at several times today's price.
var maxClearingLoss = big.NewInt(1_000_000)

func (r *round) booksLosses() bool { return r.cluster.Version >= lossBookingRules }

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
	return r.booksLosses() && insolvent(borrower) && !r.cleared[[2]string{o.Borrower, o.Collateral}] &&
		number(p.coll.SuppliedValue).Cmp(leftover) < 0 && new(big.Int).Neg(o.profit).Cmp(maxClearingLoss) <= 0
}
