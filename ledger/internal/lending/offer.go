package lending

import (
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Offer is a borrower's signed offer to sell collateral for the repayment of debt, from
// protocol version 3 on. Anybody else may fill it (offer_fill.go). It locks nothing.
type Offer struct {
	ID             uint64         `cbor:"1,keyasint"` // LogIndex of the request that placed it
	Account        core.AccountID `cbor:"2,keyasint"`
	Pool           string         `cbor:"3,keyasint"` // of the debt
	CollateralPool string         `cbor:"4,keyasint"`
	Left           fixed.Int      `cbor:"5,keyasint"`  // debt that fills may still repay, base units; fixed.Max: no limit
	DiscountBps    uint64         `cbor:"6,keyasint"`  // off the oracle price of the collateral
	MinPrice       fixed.Int      `cbor:"7,keyasint"`  // base units of the debt per whole coin of collateral, after the discount
	Trigger        uint64         `cbor:"8,keyasint"`  // health factor in hundredths that triggers it; 0 if one-time
	Target         uint64         `cbor:"9,keyasint"`  // health factor in hundredths that no fill exceeds; 0 if none
	Until          uint64         `cbor:"10,keyasint"` // ledger time of its expiry, ms
	Opens          uint64         `cbor:"11,keyasint"` // ledger time, ms, before which a payout list in force blocks fills
}

// Events of offers. The Note of EventOfferPlaced is the offer's number, and its Amount is
// empty if the offer has no limit. The Note of EventOfferEnded is the number, a space, and
// one of filled, cancelled, expired, repaid and displaced. The Asset of both is the debt.
const (
	EventOfferPlaced = "offer-placed"
	EventOfferEnded  = "offer-ended"
)

const (
	// MaxAccountOffers allows a standing and a one-time offer on each of four pairs.
	MaxAccountOffers = 8
	// MaxOffers keeps all offers, at about 150 bytes each, within 15 MB of a snapshot.
	MaxOffers = 100_000
	// CrowdedOffers is the number of offers beyond which those for a debt of less than
	// leastCrowdedUSD give way. Filling the other half then takes 625,000 USD of debt.
	CrowdedOffers   = MaxOffers / 2
	leastCrowdedUSD = 100
	// MaxOfferSeconds is the longest life of an offer, so that a forgotten one ends.
	MaxOfferSeconds = 366 * 86_400
	// OffersSwept is how many offers one 15 s accrual examines. A full table takes 25 minutes.
	OffersSwept = 1_000
)

func OfferKey(account core.AccountID, id uint64) string { return fmt.Sprintf("%s/%016x", account, id) }

func (o Offer) Key() string { return OfferKey(o.Account, o.ID) }

// StoredOffers returns the stored offers of an account, oldest first, including lapsed ones.
func (s *State) StoredOffers(id core.AccountID) (list []Offer) {
	for key, o := range s.Offers.From(id + "/") {
		if !strings.HasPrefix(key, id+"/") {
			break
		}
		list = append(list, o)
	}
	return list
}

// lapsed returns the reason why a stored offer of the account has ended, or "" if the offer is open.
func (s *State) lapsed(a accounts.Account, o Offer) string {
	switch {
	case a.Position(o.Pool).Debt.IsZero():
		return "repaid"
	case o.Until <= s.Millis:
		return "expired"
	}
	return ""
}

// OpenOffer returns an offer that has not lapsed.
func (s *State) OpenOffer(account core.AccountID, id uint64) (Offer, bool) {
	o, ok := s.Offers.Get(OfferKey(account, id))
	return o, ok && s.lapsed(s.Accounts.At(account), o) == ""
}

func (x *Execution) EndOffer(o Offer, why string) {
	x.State.Offers.Delete(o.Key())
	x.Emit(core.Event{Name: EventOfferEnded, Account: o.Account, Asset: o.Pool, Note: fmt.Sprint(o.ID, " ", why)})
}

// EndLapsedOffers removes the offers of an account that have expired or whose debt is
// repaid. It runs before each new loan, which would otherwise revive an offer that was
// signed for an earlier one.
func (x *Execution) EndLapsedOffers(id core.AccountID) {
	for _, o := range x.State.StoredOffers(id) {
		x.endIfLapsed(o)
	}
}

func (x *Execution) endIfLapsed(o Offer) {
	if why := x.State.lapsed(x.State.Accounts.At(o.Account), o); why != "" {
		x.EndOffer(o, why)
	}
}

// SweepOffers removes the offers that have lapsed or are crowded out from the next slice of the table.
func (x *Execution) SweepOffers() {
	s := x.State
	var slice []Offer
	next := ""
	for key, o := range s.Offers.From(*s.OfferCursor) {
		if len(slice) == OffersSwept {
			next = key
			break
		}
		slice = append(slice, o)
	}
	*s.OfferCursor = next
	for _, o := range slice {
		if x.endIfLapsed(o); s.Offers.Has(o.Key()) && s.CrowdedOut(o) {
			x.EndOffer(o, "displaced")
		}
	}
}

// CrowdedOut reports whether the table is crowded and the offer's debt is too small to keep a place in it.
func (s *State) CrowdedOut(o Offer) bool {
	price, priced := s.Prices.Get(o.Pool)
	if s.Offers.Len() <= CrowdedOffers || !priced {
		return false
	}
	a := s.Accounts.At(o.Account)
	var c fixed.Calc
	debt, err := s.Leg(a, a.Position(o.Pool), price, AsClosed)
	small := c.Int(debt.DebtValue(debt.Debt)).Less(c.Mul(OneUSD, fixed.New(leastCrowdedUSD)))
	return small && err == nil && c.Err() == nil
}

// CheckOffers verifies the limits of the table, and that every offer has terms that a request could set.
func (s *State) CheckOffers() error {
	if n := s.Offers.Len(); n > MaxOffers || n > 0 && s.Version < 3 {
		return fmt.Errorf("%d offers under protocol version %d", n, s.Version)
	}
	account, count := "", 0
	for key, o := range s.Offers.All() {
		if o.Account != account {
			account, count = o.Account, 0
		}
		count++
		pools := s.Pools.Has(o.Pool) && s.Pools.Has(o.CollateralPool) && o.Pool != o.CollateralPool
		factors := o.Trigger == 0 && o.Target == 0 || 100 < o.Trigger && o.Trigger < o.Target
		if key != o.Key() || count > MaxAccountOffers || !pools || !factors || o.Left.IsZero() || o.DiscountBps >= core.BpsScale {
			return fmt.Errorf("offer %s, number %d of its account: %+v", key, count, o)
		}
	}
	return nil
}
