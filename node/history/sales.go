package history

import (
	"math/big"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// Sale is a liquidation, a fill of the borrower's own offer, the settlement of a remainder, or a write-off. Amounts are base units.
type Sale struct {
	Cause          Cause // CauseLiquidated, CauseSold or CauseWrittenOff
	Height, Millis uint64
	DebtPool       string
	Debt           string // repaid or written off

	// These fields are empty for a write-off.
	CollateralPool string
	Collateral     string
	Price          string // of the collateral, USD · 10⁸ per whole token
	Penalty        string // the part of Collateral that exceeds the value of Debt
}

// sales returns the sales of an account in a record, newest first. The state supplies the decimals of the assets.
func (r Record) sales(v *ledger.State, account ledger.AccountID) (out []Sale) {
	for _, e := range r.Entries {
		if e.Event.Account != account {
			continue
		}
		sale := Sale{Cause: CauseWrittenOff, Height: r.Height, Millis: r.Millis, DebtPool: e.Event.Asset, Debt: e.Event.Amount}
		switch e.Event.Name {
		case ledger.EventWrittenOff:
			out = append(out, sale)
		case ledger.EventOfferFilled, ledger.EventRemainderSettled:
			if f, err := ledger.ParseOfferFill(e.Event.Note); err == nil && f.Borrower == account {
				h, _ := r.holding(account, f.CollPool)
				sale.Cause, sale.CollateralPool, sale.Collateral, sale.Price = CauseSold, f.CollPool, f.Sold.String(), h.Price
				out = append(out, sale.withPenalty(v, e.High))
			}
		case ledger.EventLiquidated:
			l, seizure := r.Liquidation(), sale
			seizure.Cause, seizure.CollateralPool = CauseLiquidated, l.CollPool
			seizure.Collateral, seizure.Price = l.Seizure.Seized.String(), legPrice(l, l.CollPool)
			for _, leg := range l.Legs {
				if leg.Pool == l.DebtPool {
					seizure = seizure.withPenalty(v, leg.High.String())
				}
			}
			out = slices.Insert(out, 0, seizure) // Its event follows those of the write-offs that it caused.
			for _, b := range l.BadDebt {
				sale.DebtPool, sale.Debt = b.Pool, b.Debt.String()
				out = append(out, sale)
			}
		}
	}
	slices.Reverse(out)
	return out
}

// withPenalty fills in the penalty, if both prices are known.
func (s Sale) withPenalty(v *ledger.State, debtPrice string) Sale {
	scaled := func(price, asset string) *big.Int {
		a, _ := v.Asset(asset)
		unit := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(a.Decimals)), nil)
		return unit.Mul(unit, number(price))
	}
	worth, divisor := scaled(debtPrice, s.CollateralPool), scaled(s.Price, s.DebtPool)
	if worth.Sign() == 0 || divisor.Sign() == 0 {
		return s
	}
	worth.Mul(worth, number(s.Debt)).Div(worth, divisor)
	if s.Penalty = "0"; worth.Cmp(number(s.Collateral)) < 0 {
		s.Penalty = worth.Sub(number(s.Collateral), worth).String()
	}
	return s
}
