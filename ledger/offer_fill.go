package ledger

import (
	"encoding/json"
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// EventOfferFilled is emitted twice for each fill, and the Note of both is the OfferFill. In
// the borrower's event, Asset is the debt and Amount what was repaid. In the filler's, Asset
// is the collateral and Amount what was sold.
const EventOfferFilled = "offer-filled"

// OfferFill records one fill of an offer. Amounts are base units, health factors WAD.
type OfferFill struct {
	Offer    uint64     `json:"offer"`
	Borrower AccountID  `json:"borrower"`
	Filler   AccountID  `json:"filler"`
	DebtPool string     `json:"debtPool"`
	CollPool string     `json:"collateralPool"`
	Repaid   fixed.Int  `json:"repaid"`
	Sold     fixed.Int  `json:"sold"`
	HFBefore *fixed.Int `json:"hfBefore"`
	HFAfter  *fixed.Int `json:"hfAfter"` // null: the borrower owes nothing any more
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
	borrower   Account
	coll, debt leg
	before     Health // at generous prices, so that an unreliable price of a third asset sells nothing

	// One base unit of the debt buys gives/takes base units of the collateral.
	gives, takes fixed.Wide
}

// saleOf prices an offer. The code says why it cannot be filled now, whatever the amount.
// The sale has its prices with TIMELOCK, NOT_TRIGGERED and PRICE_LIMIT as well.
func (s *State) saleOf(a Account, o Offer) (z sale, code Code) {
	z = sale{s: s, offer: o, borrower: a}
	if code := s.tradable(o.Pool, o.CollateralPool); code != OK {
		return z, code
	}
	if z.before, code = s.weighAccount(a, generous); code != OK {
		return z, code
	}
	var errColl, errDebt error
	z.coll, errColl = s.leg(a, a.Position(o.CollateralPool), s.Prices.at(o.CollateralPool), asClosed)
	z.debt, errDebt = s.leg(a, a.Position(o.Pool), s.Prices.at(o.Pool), asClosed)

	// A discount of 5% would take 5.26% more collateral than it repays, and the bonus may have
	// been lowered since the offer was signed. No fill costs more than a liquidation does now.
	more, less := uint64(core.BpsScale), core.BpsScale-o.DiscountBps
	if bonus := s.Pools.at(o.CollateralPool).Param.Bonus; more*core.BpsScale > bonus*less {
		more, less = bonus, core.BpsScale
	}
	var c fixed.Calc
	z.gives = c.Wide(fixed.Product(z.debt.High, c.Pow10(z.coll.Decimals)).Mul(fixed.New(more).Wide()))
	z.takes = c.Wide(fixed.Product(z.coll.Low, c.Pow10(z.debt.Decimals)).Mul(fixed.New(less).Wide()))
	price := z.price(&c)
	switch {
	case errColl != nil || errDebt != nil || c.Err() != nil:
		return z, Arith
	case s.Payouts.at(a.ID).Requires(s.Millis) && s.Millis < o.Opens:
		return z, Timelock // The discount pays a stranger, so it waits as a new payout address does.
	case o.Trigger != 0 && z.before.compare(o.Trigger) >= 0:
		return z, NotTriggered
	case price.Less(o.MinPrice):
		return z, PriceLimit
	case z.coll.Collateral.IsZero():
		return z, NoCollateral
	}
	return z, OK
}

// tradable says why the supply of two pools cannot be exchanged now. A fill is a way out of
// both pools, so what stops withdrawals from one of them stops it too. Prices must be as
// fresh as for a loan, because a discount covers less of a price move than a bonus does.
func (s *State) tradable(pools ...string) Code {
	for _, id := range pools {
		switch p := s.Pools.row(id); {
		case p.Paused:
			return Paused
		case p.WithdrawOff || s.HaltOf(id) != "":
			return Halted
		}
	}
	if code := s.fresh(Account{}, s.Params.PriceMaxAge, pools...); code != OK {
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
	return c.Narrow(fixed.WideFloor(c.Pow10(z.coll.Decimals).Wide(), z.takes, z.gives))
}

// trade returns the settlement that repays an amount, and the borrower's account after it.
// It sells at most available, and rounds in the borrower's favor.
func (z sale) trade(c *fixed.Calc, repaid, available fixed.Int) (liquidation, Account) {
	a := z.borrower
	has, owes := a.Position(z.coll.Pool), a.Position(z.debt.Pool)
	dp, cp := z.s.Pools.row(z.debt.Pool), z.s.Pools.row(z.coll.Pool)
	var l liquidation
	l.Repaid, l.Seized = repaid, c.Narrow(fixed.WideFloor(repaid.Wide(), z.gives, z.takes)).Min(available)
	c.Int(fixed.Int{}, l.convert(z.coll, z.debt, z.s.collateral(a, has), owes.Debt, dp.SupplyIndex, dp.BorrowIndex, cp.SupplyIndex))
	has.Supply, owes.Debt = c.Sub(has.Supply, l.SharesSeized), c.Sub(owes.Debt, l.DebtBurnt)
	return l, a.WithPosition(has).WithPosition(owes)
}

// fill returns the largest fill that repays at most requested, and the borrower's account after it.
func (z sale) fill(requested fixed.Int) (l liquidation, after Account, code Code) {
	s, o := z.s, z.offer
	available := z.coll.Collateral
	if left, limited := s.mayWithdraw(z.borrower, s.Pools.at(o.CollateralPool)); limited {
		if available = available.Min(left); available.IsZero() {
			return l, after, DeficitLimit
		}
	}
	var c fixed.Calc
	withinTarget := func(repaid fixed.Int) bool {
		if o.Target == 0 {
			return true
		}
		_, a := z.trade(&c, repaid, available)
		h, code := s.weighAccount(a, generous)
		return code == OK && h.compare(o.Target) <= 0
	}
	worth := c.Narrow(fixed.WideCeil(available.Wide(), z.takes, z.gives))
	most := largest(z.debt.Debt.Min(o.Left).Min(worth), withinTarget)
	repaid := requested.Min(most)
	smaller := c.Int(z.debt.debtValue(repaid.Min(c.Sub(most, repaid))))
	dust := repaid.IsZero() || repaid != most && smaller.Less(c.Mul(oneUSD, fixed.New(MinPartialFillUSD))) || !withinTarget(repaid)
	l, after = z.trade(&c, repaid, available)
	lowers := z.lowers(&c, after, generous) || z.lowers(&c, after, asClosed)
	switch {
	case c.Err() != nil:
		return l, after, Arith
	case dust:
		return l, after, Dust
	case lowers:
		return l, after, LowersHealth
	}
	return l, after, OK
}

// lowers reports, exactly, whether the borrower's health factor would be lower afterwards.
func (z sale) lowers(c *fixed.Calc, after Account, how pricing) bool {
	was, code := z.s.weighAccount(z.borrower, how)
	is, codeAfter := z.s.weighAccount(after, how)
	return code != OK || codeAfter != OK || c.Wide(is.SumLT.Mul(was.DebtValue.Wide())).Less(c.Wide(was.SumLT.Mul(is.DebtValue.Wide())))
}

// fillOffer repays a borrower's debt from the filler's supply, in exchange for collateral.
// It settles as a liquidation does, but the treasury takes no fee and no debt is written off.
func (x *execution) fillOffer(r Request) Code {
	s, borrower := x.s, core.Hex16(r.Borrower)
	o, ok := s.openOffer(borrower, r.Offer)
	switch {
	case !ok || o.Pool != r.Pool || o.CollateralPool != r.CollateralPool:
		return UnknownOffer
	case r.account == borrower:
		return SelfLiquidation
	}
	s.sync()
	z, code := s.saleOf(s.Accounts.at(borrower), o)
	if code != OK {
		return code
	}
	l, _, code := z.fill(requestedFill(r))
	if code != OK {
		return code
	}
	if s.lockable(r.account, o.Pool).Less(l.LiquidatorBurnt) {
		return InsufficientBalance // A deposit that can still be undone must not buy another asset.
	}
	seller, err := withdrew(z.borrower, s.Pools.at(o.CollateralPool), l.Seized) // It is sold at par, as in a withdrawal.
	if err != nil {
		return Arith
	}
	if code := s.settleClaims(&l, r.account, seller, z.coll, z.debt); code != OK {
		return code
	}
	if code := s.gates(r.account); code != OK {
		return code
	}
	if code := s.backedWithoutBrokenChains(r.account); code != OK {
		return code
	}
	if o.Left != fixed.Max {
		o.Left = must(fixed.Sub(o.Left, l.Repaid))
	}
	after, code := s.weighAccount(s.Accounts.at(borrower), generous)
	if code != OK {
		return code
	}
	filler := s.Accounts.at(r.account)
	filler.Liquidated = s.Millis
	s.Accounts.put(filler.ID, filler)
	s.refreshRates()
	x.recordFill(o, OfferFill{
		Offer: o.ID, Borrower: borrower, Filler: r.account, DebtPool: o.Pool, CollPool: o.CollateralPool,
		Repaid: l.Repaid, Sold: l.Seized, HFBefore: z.before.HF, HFAfter: after.HF,
	})
	return OK
}

// requestedFill is the most that a Fill offer request may repay.
func requestedFill(r Request) fixed.Int {
	if r.Amount.Max {
		return fixed.Max
	}
	return must(fixed.Parse(r.Amount.Units)) // The grammar admits nothing else.
}

// recordFill emits a fill, and stores or ends the offer as the fill left it.
func (x *execution) recordFill(o Offer, f OfferFill) {
	note := string(must(json.Marshal(f)))
	x.emit(Event{Name: EventOfferFilled, Account: f.Borrower, Asset: f.DebtPool, Amount: f.Repaid.String(), Note: note})
	x.emit(Event{Name: EventOfferFilled, Account: f.Filler, Asset: f.CollPool, Amount: f.Sold.String(), Note: note})
	if o.Left.IsZero() || x.s.Accounts.at(o.Account).Position(o.Pool).Debt.IsZero() {
		x.endOffer(o, "filled")
	} else {
		x.s.Offers.put(o.key(), o)
	}
	x.endLapsedOffers(o.Account)
}
