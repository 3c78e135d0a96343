package lending

import (
	"encoding/json"
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// EventOfferFilled is emitted twice for each fill, and the Note of both is the OfferFill. In
// the borrower's event, Asset is the debt and Amount what was repaid. In the filler's, Asset
// is the collateral and Amount what was sold.
const EventOfferFilled = "offer-filled"

// OfferFill records one fill of an offer. Amounts are base units, health factors WAD.
type OfferFill struct {
	Offer    uint64         `json:"offer"`
	Borrower core.AccountID `json:"borrower"`
	Filler   core.AccountID `json:"filler"`
	DebtPool string         `json:"debtPool"`
	CollPool string         `json:"collateralPool"`
	Repaid   fixed.Int      `json:"repaid"`
	Sold     fixed.Int      `json:"sold"`
	HFBefore *fixed.Int     `json:"hfBefore"`
	HFAfter  *fixed.Int     `json:"hfAfter"` // nil if the borrower has no debt left
}

// ParseOfferFill reads the Note of an EventOfferFilled.
func ParseOfferFill(note string) (OfferFill, error) {
	var f OfferFill
	if err := json.Unmarshal([]byte(note), &f); err != nil {
		return f, fmt.Errorf("offer fill: %w", err)
	}
	return f, nil
}

// MinPartialFillUSD is the value that a partial fill must repay, and must leave for the next
// filler. It keeps rounding from adding up, and keeps the rest worth filling. A fill of
// everything that is possible has no minimum, so a small loan can be protected. The larger
// dust limit of liquidations does not apply: a borrower may make a loan small anyway.
const MinPartialFillUSD = 10

// sale is an offer at the present prices and indices, which must be synced.
type sale struct {
	s          *State
	offer      Offer
	Borrower   accounts.Account
	Coll, Debt Leg
	Before     Health // at generous prices, so that an unreliable price of a third asset sells nothing

	// One base unit of the debt buys gives/takes base units of the collateral.
	gives, takes fixed.Wide
}

// SaleOf prices an offer. The code is the reason why it cannot be filled now, whatever the amount. The
// sale has its prices with TIMELOCK, NOT_TRIGGERED and PRICE_LIMIT as well.
func (s *State) SaleOf(a accounts.Account, o Offer) (z sale, code core.Code) {
	z = sale{s: s, offer: o, Borrower: a}
	if code := s.Tradable(o.Pool, o.CollateralPool); code != core.OK {
		return z, code
	}
	if z.Before, code = s.WeighAccount(a, Generous); code != core.OK {
		return z, code
	}
	var errColl, errDebt error
	z.Coll, errColl = s.Leg(a, a.Position(o.CollateralPool), s.Prices.At(o.CollateralPool), AsClosed)
	z.Debt, errDebt = s.Leg(a, a.Position(o.Pool), s.Prices.At(o.Pool), AsClosed)

	// A discount of 5% would take 5.26% more collateral than it repays, and the bonus may have
	// been lowered since the offer was signed. No fill costs more than a liquidation does now.
	more, less := uint64(core.BpsScale), core.BpsScale-o.DiscountBps
	if bonus := s.Pools.At(o.CollateralPool).Param.Bonus; more*core.BpsScale > bonus*less {
		more, less = bonus, core.BpsScale
	}
	var c fixed.Calc
	z.gives = c.Wide(fixed.Product(z.Debt.High, c.Pow10(z.Coll.Decimals)).Mul(fixed.New(more).Wide()))
	z.takes = c.Wide(fixed.Product(z.Coll.Low, c.Pow10(z.Debt.Decimals)).Mul(fixed.New(less).Wide()))
	price := z.price(&c)
	switch {
	case errColl != nil || errDebt != nil || c.Err() != nil:
		return z, core.Arith
	case s.Payouts.At(a.ID).Requires(s.Millis) && s.Millis < o.Opens:
		return z, core.Timelock // The discount pays a stranger, so it waits as a new payout address does.
	case o.Trigger != 0 && z.Before.compare(o.Trigger) >= 0:
		return z, core.NotTriggered
	case price.Less(o.MinPrice):
		return z, core.PriceLimit
	case z.Coll.Collateral.IsZero():
		return z, core.NoCollateral
	}
	return z, core.OK
}

// Tradable returns the reason why the supply of two pools cannot be exchanged now, or OK. A fill is a way
// out of both pools, so what stops withdrawals from one of them stops it too. Prices must be as fresh as
// for a loan, because a discount covers less of a price move than a bonus does.
func (s *State) Tradable(pools ...string) core.Code {
	for _, id := range pools {
		switch p := s.Pools.Row(id); {
		case p.Paused:
			return core.Paused
		case p.WithdrawOff || s.Host.HaltOf(id) != "":
			return core.Halted
		}
	}
	if code := s.Fresh(accounts.Account{}, s.Params.PriceMaxAge, pools...); code != core.OK {
		return code
	}
	return s.liquidationPriceCode(pools...)
}

// compare is -1, 0 or 1 as the health factor is below, at or above so many hundredths.
func (h Health) compare(hundredths uint64) int {
	if h.DebtValue.IsZero() {
		return 1
	}
	return h.SumLT.Cmp(fixed.Product(h.DebtValue, fixed.New(hundredths*(core.BpsScale/100))))
}

// price is the debt that one whole coin of the collateral repays, rounded down.
func (z sale) price(c *fixed.Calc) fixed.Int {
	return c.Narrow(fixed.WideFloor(c.Pow10(z.Coll.Decimals).Wide(), z.takes, z.gives))
}

// trade returns the settlement that repays an amount, and the borrower's account after it.
// It sells at most available, and rounds in the borrower's favor.
func (z sale) trade(c *fixed.Calc, repaid, available fixed.Int) (Liquidation, accounts.Account) {
	a := z.Borrower
	has, owes := a.Position(z.Coll.Pool), a.Position(z.Debt.Pool)
	dp, cp := z.s.Pools.Row(z.Debt.Pool), z.s.Pools.Row(z.Coll.Pool)
	var l Liquidation
	l.Repaid, l.Seized = repaid, c.Narrow(fixed.WideFloor(repaid.Wide(), z.gives, z.takes)).Min(available)
	c.Int(fixed.Int{}, l.convert(z.Coll, z.Debt, z.s.Collateral(a, has), owes.Debt, dp.SupplyIndex, z.s.DebtIndex(a.ID, dp), cp.SupplyIndex))
	has.Supply, owes.Debt = c.Sub(has.Supply, l.SharesSeized), c.Sub(owes.Debt, l.DebtBurnt)
	return l, a.WithPosition(has).WithPosition(owes)
}

// Fill returns the largest fill that repays at most requested, and the borrower's account after it.
func (z sale) Fill(requested fixed.Int) (l Liquidation, after accounts.Account, code core.Code) {
	s, o := z.s, z.offer
	available := z.Coll.Collateral
	if left, limited := s.MayWithdraw(z.Borrower, s.Pools.At(o.CollateralPool)); limited {
		if available = available.Min(left); available.IsZero() {
			return l, after, core.DeficitLimit
		}
	}
	var c fixed.Calc
	withinTarget := func(repaid fixed.Int) bool {
		if o.Target == 0 {
			return true
		}
		_, a := z.trade(&c, repaid, available)
		h, code := s.WeighAccount(a, Generous)
		return code == core.OK && h.compare(o.Target) <= 0
	}
	worth := c.Narrow(fixed.WideCeil(available.Wide(), z.takes, z.gives))
	most := largest(s.repayableBySupply(o.Account, o.Pool, z.Debt.Debt, 0).Min(o.Left).Min(worth), withinTarget)
	repaid := requested.Min(most)
	smaller := c.Int(z.Debt.DebtValue(repaid.Min(c.Sub(most, repaid))))
	dust := repaid.IsZero() || repaid != most && smaller.Less(c.Mul(OneUSD, fixed.New(MinPartialFillUSD))) || !withinTarget(repaid)
	l, after = z.trade(&c, repaid, available)
	lowers := z.lowers(&c, after, Generous) || z.lowers(&c, after, AsClosed)
	switch {
	case c.Err() != nil:
		return l, after, core.Arith
	case dust:
		return l, after, core.Dust
	case lowers:
		return l, after, core.LowersHealth
	}
	return l, after, core.OK
}

// lowers reports, exactly, whether the borrower's health factor would be lower afterwards.
func (z sale) lowers(c *fixed.Calc, after accounts.Account, how pricing) bool {
	was, code := z.s.WeighAccount(z.Borrower, how)
	is, codeAfter := z.s.WeighAccount(after, how)
	return code != core.OK || codeAfter != core.OK || c.Wide(is.SumLT.Mul(was.DebtValue.Wide())).Less(c.Wide(was.SumLT.Mul(is.DebtValue.Wide())))
}

// RecordFill emits a fill, and stores or ends the offer as the fill left it.
func (x *Execution) RecordFill(o Offer, f OfferFill) {
	note := string(storage.Must(json.Marshal(f)))
	x.Emit(core.Event{Name: EventOfferFilled, Account: f.Borrower, Asset: f.DebtPool, Amount: f.Repaid.String(), Note: note})
	x.Emit(core.Event{Name: EventOfferFilled, Account: f.Filler, Asset: f.CollPool, Amount: f.Sold.String(), Note: note})
	if o.Left.IsZero() || x.State.Accounts.At(o.Account).Position(o.Pool).Debt.IsZero() {
		x.EndOffer(o, "filled")
	} else {
		x.State.Offers.Put(o.Key(), o)
	}
	x.EndLapsedOffers(o.Account)
}
