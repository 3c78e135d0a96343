package ledger

import (
	"strconv"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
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
	case len(s.lending().StoredOffers(o.Account)) >= MaxAccountOffers || s.Offers.len() >= MaxOffers || s.lending().CrowdedOut(o):
		return OfferLimit
	}
	s.Offers.put(o.Key(), o)
	x.emit(placed)
	return OK
}

func (x *execution) cancelOffer(r Request) Code {
	o, ok := x.s.lending().OpenOffer(r.account, r.Offer)
	if !ok {
		return UnknownOffer
	}
	x.lending().EndOffer(o, "cancelled")
	return OK
}
