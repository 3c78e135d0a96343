package ledger

import (
	"strconv"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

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
		if final, err := fixed.MulDivFloor(now.lending().Lockable(r.account, r.Pool), now.Pools.at(r.Pool).SupplyIndex, fixed.Ray); err == nil {
			return final.String(), amount.String()
		}
	case DeficitLimit:
		if left, _ := now.lending().MayWithdraw(now.Accounts.at(r.account), now.Pools.at(r.Pool)); v.Code == OK { // The limit is the filler's.
			return left.String(), amount.String()
		}
	}
	return "", ""
}
