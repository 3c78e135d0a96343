package lending

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// OffersScanned bounds the offers that one call of FillableOffers evaluates, at about 10 µs each.
const OffersScanned = 2_000

// OfferView is an open offer, with the largest fill that is possible at ledger time.
type OfferView struct {
	Offer
	Code  core.Code  // why every fill would be rejected now; with OK and LOWERS_HEALTH, the fields from Repaid on are set
	Price fixed.Int  // debt base units per whole coin of collateral, after the discount; 0 without a reliable price
	HF    *fixed.Int // WAD; nil without a reliable price

	Repaid, Sold           fixed.Int  // base units
	RepaidValue, SoldValue fixed.Int  // USD · 10⁸
	HFAfter                *fixed.Int // WAD; nil if no debt would be left
}

// viewOffer evaluates an offer of the account. s is synced.
func (s *State) viewOffer(a accounts.Account, o Offer) OfferView {
	z, code := s.SaleOf(a, o)
	v := OfferView{Offer: o, Code: code, HF: z.Before.HF}
	var c fixed.Calc
	if !z.gives.IsZero() {
		v.Price = z.price(&c)
	}
	if code != core.OK {
		return v
	}
	l, after, code := z.Fill(fixed.Max)
	if v.Code = code; code != core.OK && code != core.LowersHealth {
		return v
	}
	h, _ := s.WeighAccount(after, Generous) // Fill has already valued it.
	v.Repaid, v.Sold, v.HFAfter = l.Repaid, l.Seized, h.HF
	v.RepaidValue, v.SoldValue = c.Int(z.Debt.DebtValue(l.Repaid)), c.Int(z.Coll.CollValue(l.Seized))
	return v
}

// OffersOf returns the open offers of an account, oldest first.
func (s *State) OffersOf(id core.AccountID) (list []OfferView) {
	stored := s.StoredOffers(id)
	if len(stored) == 0 {
		return nil
	}
	v, a := s.Host.Synced(""), s.Accounts.At(id)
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
	v, scanned := s.Host.Synced(""), 0
	for key, o := range s.Offers.From(cursor) {
		if len(list) >= limit || scanned == OffersScanned {
			return list, key
		}
		scanned++
		if a := s.Accounts.At(o.Account); s.lapsed(a, o) == "" {
			if view := v.viewOffer(a, o); view.Code == core.OK {
				list = append(list, view)
			}
		}
	}
	return list, ""
}

// ExplainedAsOffer reports whether offerNumbers explains a rejection. Those that concern
// the request's envelope or the oracle are explained alike for all requests.
func ExplainedAsOffer(action string, code core.Code) bool {
	switch code {
	case core.WrongCluster, core.Expired, core.ExpiryTooFar, core.Lost, core.BadNonce, core.PriceStale, core.PriceSuspect:
		return false
	}
	return action == address.ActionRepayWithCollateral || action == address.ActionFillOffer
}
