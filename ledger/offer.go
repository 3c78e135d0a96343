package ledger

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Offer is a borrower's signed offer to sell collateral for the repayment of debt, from
// rules version 3 on. Anybody else may fill it (offer_fill.go). It locks nothing.
type Offer struct {
	ID             uint64    `cbor:"1,keyasint"` // LogIndex of the request that placed it
	Account        AccountID `cbor:"2,keyasint"`
	Pool           string    `cbor:"3,keyasint"` // of the debt
	CollateralPool string    `cbor:"4,keyasint"`
	Left           fixed.Int `cbor:"5,keyasint"`  // debt that fills may still repay, base units; fixed.Max: no limit
	DiscountBps    uint64    `cbor:"6,keyasint"`  // off the oracle price of the collateral
	MinPrice       fixed.Int `cbor:"7,keyasint"`  // base units of the debt per whole coin of collateral, after the discount
	Trigger        uint64    `cbor:"8,keyasint"`  // health factor in hundredths below which it sells; 0: at any
	Target         uint64    `cbor:"9,keyasint"`  // health factor in hundredths that no fill exceeds; 0: none
	Until          uint64    `cbor:"10,keyasint"` // ledger time of its expiry, ms
	Opens          uint64    `cbor:"11,keyasint"` // ledger time, ms, before which a payout list in force blocks fills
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
	// crowdedOffers is the number of offers beyond which those for a debt of less than
	// leastCrowdedUSD give way. Filling the other half then takes 625,000 USD of debt.
	crowdedOffers   = MaxOffers / 2
	leastCrowdedUSD = 100
	// MaxOfferSeconds is the longest life of an offer, so that a forgotten one ends.
	MaxOfferSeconds = 366 * 86_400
	// offersSwept is how many offers one 15 s beat examines: a full table takes 25 minutes.
	offersSwept = 1_000
)

func offerKey(account AccountID, id uint64) string { return fmt.Sprintf("%s/%016x", account, id) }

func (o Offer) key() string { return offerKey(o.Account, o.ID) }

// offersOf returns the stored offers of an account, oldest first, including lapsed ones.
func (s *State) offersOf(id AccountID) (list []Offer) {
	for key, o := range s.Offers.From(id + "/") {
		if !strings.HasPrefix(key, id+"/") {
			break
		}
		list = append(list, o)
	}
	return list
}

// lapsed says why an offer of the account is over although it is still stored, and is
// empty for an open one.
func (s *State) lapsed(a Account, o Offer) string {
	switch {
	case a.Position(o.Pool).Debt.IsZero():
		return "repaid"
	case o.Until <= s.Millis:
		return "expired"
	}
	return ""
}

// openOffer returns an offer that has not lapsed.
func (s *State) openOffer(account AccountID, id uint64) (Offer, bool) {
	o, ok := s.Offers.get(offerKey(account, id))
	return o, ok && s.lapsed(s.Accounts.at(account), o) == ""
}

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
	x.endLapsedOffers(r.account)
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
	case len(s.offersOf(o.Account)) >= MaxAccountOffers || s.Offers.len() >= MaxOffers || s.crowdedOut(o):
		return OfferLimit
	}
	s.Offers.put(o.key(), o)
	x.emit(placed)
	return OK
}

func (x *execution) cancelOffer(r Request) Code {
	o, ok := x.s.openOffer(r.account, r.Offer)
	if !ok {
		return UnknownOffer
	}
	x.endOffer(o, "cancelled")
	return OK
}

func (x *execution) endOffer(o Offer, why string) {
	x.s.Offers.delete(o.key())
	x.emit(Event{Name: EventOfferEnded, Account: o.Account, Asset: o.Pool, Note: fmt.Sprint(o.ID, " ", why)})
}

// endLapsedOffers removes the offers of an account that have expired or whose debt is
// repaid. It runs before each new loan, which would otherwise revive an offer that was
// signed for an earlier one.
func (x *execution) endLapsedOffers(id AccountID) {
	for _, o := range x.s.offersOf(id) {
		x.endIfLapsed(o)
	}
}

func (x *execution) endIfLapsed(o Offer) {
	if why := x.s.lapsed(x.s.Accounts.at(o.Account), o); why != "" {
		x.endOffer(o, why)
	}
}

// sweepOffers removes the offers that have lapsed or are crowded out from the next slice of the table.
func (x *execution) sweepOffers() {
	s := x.s
	var slice []Offer
	next := ""
	for key, o := range s.Offers.From(s.OfferCursor) {
		if len(slice) == offersSwept {
			next = key
			break
		}
		slice = append(slice, o)
	}
	s.OfferCursor = next
	for _, o := range slice {
		if x.endIfLapsed(o); s.Offers.has(o.key()) && s.crowdedOut(o) {
			x.endOffer(o, "displaced")
		}
	}
}

// crowdedOut reports whether the table is crowded and the offer's debt is too small to keep a place in it.
func (s *State) crowdedOut(o Offer) bool {
	price, priced := s.Prices.get(o.Pool)
	if s.Offers.len() <= crowdedOffers || !priced {
		return false
	}
	a := s.Accounts.at(o.Account)
	var c fixed.Calc
	debt, err := s.leg(a, a.Position(o.Pool), price, asClosed)
	small := c.Int(debt.debtValue(debt.Debt)).Less(c.Mul(oneUSD, fixed.New(leastCrowdedUSD)))
	return small && err == nil && c.Err() == nil
}

// checkOffers verifies the limits of the table, and that every offer has terms that a request could set.
func (s *State) checkOffers() error {
	if n := s.Offers.len(); n > MaxOffers || n > 0 && s.Version < 3 {
		return fmt.Errorf("%d offers under protocol version %d", n, s.Version)
	}
	account, count := "", 0
	for key, o := range s.Offers.all() {
		if o.Account != account {
			account, count = o.Account, 0
		}
		count++
		pools := s.Pools.has(o.Pool) && s.Pools.has(o.CollateralPool) && o.Pool != o.CollateralPool
		factors := o.Trigger == 0 && o.Target == 0 || 100 < o.Trigger && o.Trigger < o.Target
		if key != o.key() || count > MaxAccountOffers || !pools || !factors || o.Left.IsZero() || o.DiscountBps >= core.BpsScale {
			return fmt.Errorf("offer %s, number %d of its account: %+v", key, count, o)
		}
	}
	return nil
}
