package ledger

import (
	"strconv"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// offersScanned bounds the offers that one call of FillableOffers weighs, at some 10 µs each.
const offersScanned = 2_000

// OfferView is an open offer, with the largest fill that is possible at ledger time.
type OfferView struct {
	Offer
	Code  Code       // why every fill would be rejected now; with OK and LOWERS_HEALTH, the fields from Repaid on are set
	Price fixed.Int  // base units of the debt per whole coin of collateral, after the discount; 0: no reliable price
	HF    *fixed.Int // WAD; nil: no reliable price

	Repaid, Sold           fixed.Int  // base units
	RepaidValue, SoldValue fixed.Int  // USD · 10⁸
	HFAfter                *fixed.Int // WAD; nil: no debt would be left
}

// viewOffer evaluates an offer of the account. s is synced.
func (s *State) viewOffer(a Account, o Offer) OfferView {
	z, code := s.saleOf(a, o)
	v := OfferView{Offer: o, Code: code, HF: z.before.HF}
	var c fixed.Calc
	if !z.gives.IsZero() {
		v.Price = z.price(&c)
	}
	if code != OK {
		return v
	}
	l, after, code := z.fill(fixed.Max)
	if v.Code = code; code != OK && code != LowersHealth {
		return v
	}
	h, _ := s.weighAccount(after, generous) // fill has weighed it
	v.Repaid, v.Sold, v.HFAfter = l.Repaid, l.Seized, h.HF
	v.RepaidValue, v.SoldValue = c.Int(z.debt.debtValue(l.Repaid)), c.Int(z.coll.collValue(l.Seized))
	return v
}

// OffersOf returns the open offers of an account, oldest first.
func (s *State) OffersOf(id AccountID) (list []OfferView) {
	stored := s.offersOf(id)
	if len(stored) == 0 {
		return nil
	}
	v, a := s.synced(""), s.Accounts.at(id)
	for _, o := range stored {
		if s.lapsed(a, o) == "" {
			list = append(list, v.viewOffer(a, o))
		}
	}
	return list
}

// FillableOffers returns at most limit offers that can be filled now, ordered by account,
// beginning at a cursor. next is the cursor of the following page, and empty after the last.
// A page may be empty although more follow.
func (s *State) FillableOffers(cursor string, limit int) (list []OfferView, next string) {
	v, scanned := s.synced(""), 0
	for key, o := range s.Offers.From(cursor) {
		if len(list) >= limit || scanned == offersScanned {
			return list, key
		}
		scanned++
		if a := s.Accounts.at(o.Account); s.lapsed(a, o) == "" {
			if view := v.viewOffer(a, o); view.Code == OK {
				list = append(list, view)
			}
		}
	}
	return list, ""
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
			return strconv.Itoa(crowdedOffers), strconv.Itoa(s.Offers.len())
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
		if final, err := fixed.MulDivFloor(now.lockable(r.account, r.Pool), now.Pools.at(r.Pool).SupplyIndex, fixed.Ray); err == nil {
			return final.String(), amount.String()
		}
	case DeficitLimit:
		if left, _ := now.mayWithdraw(now.Accounts.at(r.account), now.Pools.at(r.Pool)); v.Code == OK { // The limit is the filler's.
			return left.String(), amount.String()
		}
	}
	return "", ""
}

// explainedAsOffer reports whether offerNumbers explains a rejection. Those that concern
// the request's envelope or the oracle are explained alike for all requests.
func explainedAsOffer(action string, code Code) bool {
	switch code {
	case WrongCluster, Expired, ExpiryTooFar, Lost, BadNonce, PriceStale, PriceSuspect:
		return false
	}
	return action == address.ActionRepayWithCollateral || action == address.ActionFillOffer
}
