package ledger

import (
	"strconv"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// placeOffer stores an offer. It needs no price, so a borrower can place one during an outage.
func (x *execution) placeOffer(r Request) Code {
	s, t := x.s, r.Terms
	coll, ok := s.Pools.get(r.CollateralPool)
	if !ok || !s.Pools.has(r.Pool) {
		return UnknownPool
	}
	var c fixed.Calc
	o := Offer{
		ID: s.Height + 1, Account: r.account, Pool: r.Pool, CollateralPool: r.CollateralPool, Left: fixed.Max,
		DiscountBps: t.DiscountBps, MinPrice: c.Int(fixed.Parse(t.MinPrice.Units)), Trigger: t.Trigger, Target: t.Target,
		Until: uint64(t.Until) * 1000, Opens: s.Millis + s.Params.PayoutDelaySeconds*1000,
	}
	placed := Event{Name: EventOfferPlaced, Account: o.Account, Asset: o.Pool, Note: strconv.FormatUint(o.ID, 10)}
	if !r.Amount.Max {
		o.Left, placed.Amount = c.Int(fixed.Parse(r.Amount.Units)), r.Amount.Units
	}
	x.lending().EndLapsedOffers(r.account)
	switch a := s.Accounts.at(r.account); {
	case c.Err() != nil:
		return Malformed
	case core.BpsScale+o.DiscountBps > coll.Param.Bonus:
		return DiscountTooHigh
	case o.Until <= s.Millis || o.Until > s.Millis+MaxOfferSeconds*1000:
		return OfferExpiry
	case a.Position(o.Pool).Debt.IsZero():
		return NoDebt
	case a.Position(o.CollateralPool).Supply.IsZero():
		return NoCollateral
	case len(lendingOf(s).StoredOffers(o.Account)) >= MaxAccountOffers || s.Offers.len() >= MaxOffers || lendingOf(s).CrowdedOut(o):
		return OfferLimit
	}
	s.Offers.put(o.Key(), o)
	x.emit(placed)
	return OK
}

func (x *execution) cancelOffer(r Request) Code {
	o, ok := lendingOf(x.s).OpenOffer(r.account, r.Offer)
	if !ok {
		return UnknownOffer
	}
	x.lending().EndOffer(o, "cancelled")
	return OK
}

// fillOffer repays a borrower's debt from the filler's supply, in exchange for collateral.
// It settles as a liquidation does, but the treasury takes no fee and no debt is written off.
func (x *execution) fillOffer(r Request) Code {
	s, borrower := x.s, core.Hex16(r.Borrower)
	o, ok := lendingOf(s).OpenOffer(borrower, r.Offer)
	switch {
	case !ok || o.Pool != r.Pool || o.CollateralPool != r.CollateralPool:
		return UnknownOffer
	case r.account == borrower:
		return SelfLiquidation
	}
	if o.Pool == placedPool {
		x.recall(borrower, RecallSettlement)
	}
	lendingOf(s).Sync()
	z, code := lendingOf(s).SaleOf(s.Accounts.at(borrower), o)
	if code != OK {
		return code
	}
	l, _, code := z.Fill(requestedFill(r))
	if code != OK {
		return code
	}
	if lendingOf(s).Lockable(r.account, o.Pool).Less(l.LiquidatorBurnt) {
		return InsufficientBalance // A deposit that can still be reversed must not buy another asset.
	}
	seller, err := lending.Withdrew(z.Borrower, s.Pools.at(o.CollateralPool), l.Seized) // It is sold at par, as in a withdrawal.
	if err != nil {
		return Arith
	}
	if code := lendingOf(s).SettleClaims(&l, r.account, seller, z.Coll, z.Debt); code != OK {
		return code
	}
	if code := lendingOf(s).Gates(r.account); code != OK {
		return code
	}
	if code := s.backedWithoutBrokenChains(r.account); code != OK {
		return code
	}
	if o.Left != fixed.Max {
		o.Left = must(fixed.Sub(o.Left, l.Repaid))
	}
	after, code := lendingOf(s).WeighAccount(s.Accounts.at(borrower), lending.Generous)
	if code != OK {
		return code
	}
	filler := s.Accounts.at(r.account)
	filler.Liquidated = s.Millis
	s.Accounts.put(filler.ID, filler)
	lendingOf(s).RefreshRates()
	x.lending().RecordFill(o, OfferFill{
		Offer: o.ID, Borrower: borrower, Filler: r.account, DebtPool: o.Pool, CollPool: o.CollateralPool,
		Repaid: l.Repaid, Sold: l.Seized, HFBefore: z.Before.HF, HFAfter: after.HF,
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

// offerNumbers are the bound and the value found for a rejected request about an offer.
// Other codes are explained in words, and have no numbers.
func (s *State) offerNumbers(r Request, code Code) (limit, found string) {
	var v OfferView
	for _, open := range s.OffersOf(core.Hex16(r.Borrower)) {
		if open.ID == r.Offer {
			v = open
		}
	}
	now, amount := s.synced(r.account), v.Repaid.Min(requestedFill(r))
	switch code {
	case DiscountTooHigh:
		return strconv.FormatUint(s.Pools.at(r.CollateralPool).Param.Bonus-core.BpsScale, 10), strconv.FormatUint(r.Terms.DiscountBps, 10)
	case OfferExpiry:
		return address.FormatTime(int64(s.Time() + MaxOfferSeconds)), address.FormatTime(r.Terms.Until)
	case OfferLimit:
		if own := len(s.OffersOf(r.account)); own >= MaxAccountOffers {
			return strconv.Itoa(MaxAccountOffers), strconv.Itoa(own)
		}
		if s.Offers.len() < MaxOffers {
			return strconv.Itoa(lending.CrowdedOffers), strconv.Itoa(s.Offers.len())
		}
		return strconv.Itoa(MaxOffers), strconv.Itoa(s.Offers.len())
	case NotTriggered:
		if v.HF != nil {
			return must(fixed.MulDivFloor(fixed.New(v.Trigger), fixed.Wad, fixed.New(100))).String(), v.HF.String()
		}
	case LowersHealth:
		if v.Code == code && v.HF != nil && v.HFAfter != nil { // Otherwise only rounding lowers it, in a part.
			return v.HF.String(), v.HFAfter.String()
		}
	case Timelock:
		return address.FormatTime(int64(v.Opens / 1000)), address.FormatTime(int64(s.Time()))
	case PriceLimit:
		return v.MinPrice.String(), v.Price.String()
	case InsufficientBalance:
		if final, err := fixed.MulDivFloor(lendingOf(now).Lockable(r.account, r.Pool), now.Pools.at(r.Pool).SupplyIndex, fixed.Ray); err == nil {
			return final.String(), amount.String()
		}
	case DeficitLimit:
		if left, _ := lendingOf(now).MayWithdraw(now.Accounts.at(r.account), now.Pools.at(r.Pool)); v.Code == OK { // The limit is the filler's.
			return left.String(), amount.String()
		}
	}
	return "", ""
}
