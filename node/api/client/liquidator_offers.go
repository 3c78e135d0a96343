package client

import (
	"context"
	"errors"
	"math/big"
	"slices"
)

// Filled is a fill of a borrower's offer that was applied. Amounts are base units, as
// previewed right before it was signed.
type Filled struct {
	Borrower   string `json:"borrower"`
	Offer      uint64 `json:"offer"`
	Debt       string `json:"debt"`
	Collateral string `json:"collateral"`
	Repaid     string `json:"repaid"`
	Gained     string `json:"gained"`
	Profit     string `json:"profit"` // USD · 10⁸ at the venues' or else the oracle's prices
	Request    string `json:"request"`
	LogIndex   uint64 `json:"logIndex"`
}

// fillLeftover is the least that a partial fill must leave of an offer, USD · 10⁸: the ledger's minimum of
// $10, plus $1 for changes in the meantime.
var fillLeftover = big.NewInt(11 * 100_000_000)

// fillUrgent fills the offers of borrowers who can be liquidated now. It reads them from their
// accounts, because the list of all offers may take many rounds to reach them.
func (r *round) fillUrgent(ctx context.Context, list []AtRiskAccount, skipped func(Skipped)) error {
	var offers []Offer
	for _, a := range list {
		if r.OnFill == nil || a.Code != "OK" {
			continue
		}
		borrower, err := r.Client.Account(ctx, a.ID)
		if err != nil {
			return err
		}
		offers = append(offers, slices.DeleteFunc(borrower.Offers, func(o Offer) bool { return o.Code != "OK" })...)
	}
	return r.fillAll(ctx, offers, skipped)
}

// fillListed fills the offers on the next page of the list.
func (r *round) fillListed(ctx context.Context, skipped func(Skipped)) error {
	if r.OnFill == nil {
		return nil
	}
	page, err := r.Client.FillableOffers(ctx, r.offerCursor, lookAt)
	if err != nil {
		return err
	}
	r.offerCursor = page.Next
	return r.fillAll(ctx, page.Offers, skipped)
}

// fillAll fills each offer as far as the account's supply reaches, the most profitable first.
func (r *round) fillAll(ctx context.Context, offers []Offer, skipped func(Skipped)) error {
	margin := func(o Offer) *big.Int { return new(big.Int).Sub(number(o.SoldValue), number(o.RepaidValue)) }
	slices.SortStableFunc(offers, func(a, b Offer) int { return margin(b).Cmp(margin(a)) })
	var own *Account
	for _, o := range offers {
		subject := Skipped{Borrower: o.Account, Offer: o.ID}
		if _, resting := r.resting[subject.key()]; resting || o.Account == r.Account {
			continue
		}
		if own == nil {
			var err error
			if own, err = r.Client.Account(ctx, r.Account); err != nil {
				return err
			}
		}
		done, code, err := r.fill(ctx, o, own.Health.Positions)
		var refused *Problem
		switch {
		case errors.As(err, &refused) && refused.LogIndex != 0:
			r.rest(subject, refused, skipped)
		case err != nil:
			return err
		case code != "OK":
			subject.Code = code
			r.skip(subject, skipped)
		default:
			own = nil
			r.OnFill(done)
		}
	}
	return nil
}

// fill previews and sends one fill. code is OK, or why the offer is left alone. An offer
// that the listed figures already rule out costs the node no preview.
func (r *round) fill(ctx context.Context, o Offer, own []Position) (done Filled, code string, err error) {
	i := slices.IndexFunc(own, func(p Position) bool { return p.Pool == o.Pool })
	if i < 0 || number(own[i].Collateral).Sign() == 0 { // Only final supply can fill an offer.
		return done, SkipNoSupply, nil
	}
	// With venues, the listed values do not decide the profit.
	if o.DiscountBps < r.MinDiscountBps || r.VenuePrice == nil && r.fillProfit(o, number(o.SoldValue), number(o.RepaidValue)).Cmp(r.least()) < 0 {
		return done, SkipUnprofitable, nil
	}
	spendable, _ := r.aboveReserve(own[i])
	if spendable.Sign() == 0 {
		return done, SkipReserve, nil
	}
	spendable = lesser(spendable, number(own[i].Collateral))
	units := o.affordable(spendable)
	gain, code, err := r.tryFill(ctx, o, units)
	if err == nil && code == "DEFICIT_LIMIT" && gain.limit.Sign() > 0 { // Only that much of the supply may be spent.
		units = o.affordable(lesser(spendable, gain.limit))
		gain, code, err = r.tryFill(ctx, o, units)
	}
	if err != nil || code != "OK" {
		return done, code, err
	}
	bought := ceil(new(big.Rat).Mul(gain.unit, new(big.Rat).SetInt(gain.gained)))
	profit := r.fillProfit(o, bought, new(big.Int).Sub(bought, gain.profit))
	if profit.Cmp(r.least()) < 0 {
		return done, SkipUnprofitable, nil
	}
	a, err := r.Client.PrepareFill(ctx, r.Signer.ID(), r.Account, o, units)
	if err != nil {
		return done, "", err
	}
	q, err := r.Client.Submit(ctx, r.Signer, a)
	if err != nil {
		return done, "", err
	}
	r.recordSeizure(gain, 0)
	return Filled{
		Borrower: o.Account, Offer: o.ID, Debt: o.Pool, Collateral: o.CollateralPool, Repaid: gain.repaid.String(), Gained: gain.gained.String(),
		Profit: profit.String(), Request: q.ID, LogIndex: q.LogIndex,
	}, "OK", nil
}

// fillProfit is the value bought less the value paid. Supply in a pool with a deficit counts
// without its share of that deficit, or borrowers could sell their loss to the filler.
func (r *round) fillProfit(o Offer, bought, paid *big.Int) *big.Int {
	pool := r.pool(o.CollateralPool)
	profit := new(big.Int).Sub(bought, paid)
	return profit.Sub(profit, proportion(bought, number(pool.Deficit), number(pool.Supplied)))
}

// affordable is the amount to ask for with so much supply. If the supply covers the offer,
// it is all of the supply: the ledger lowers it to what the offer allows at that moment,
// whereas the listed amount could by then be short of that by a little, which is DUST.
func (o Offer) affordable(supply *big.Int) string {
	repaid, value := number(o.Repaid), number(o.RepaidValue)
	if supply.Cmp(repaid) >= 0 || value.Cmp(fillLeftover) <= 0 {
		return supply.String()
	}
	return lesser(supply, proportion(repaid, new(big.Int).Sub(value, fillLeftover), value)).String()
}

func (r *round) tryFill(ctx context.Context, o Offer, units string) (offer, string, error) {
	cmd, err := o.fill(r.grammar, r.Signer.ID(), units)
	if err != nil {
		return offer{}, "", err
	}
	p, err := r.previewCommand(ctx, cmd)
	if err != nil || p.Code != "OK" {
		return offer{limit: number(p.Limit)}, p.Code, err
	}
	gain, priced := r.atVenuePrices(ctx, gainOf(p, Liquidation{Borrower: o.Account, Debt: o.Pool, Collateral: o.CollateralPool}))
	if !priced {
		return gain, SkipNoVenuePrice, nil
	}
	return gain, "OK", nil
}

// SkipReserve is the reason for skipping an offer that only the reserve could pay for.
const SkipReserve = "RESERVE"

// roundingUnits is kept in addition to a reserve. The ledger rounds the shares that it burns up and
// the remaining balance down, so a payment can lower the balance by slightly more than its amount.
var roundingUnits = big.NewInt(2)

// aboveReserve returns how much of a position's supply offers may spend, and whether its pool has a reserve.
func (l *Liquidator) aboveReserve(own Position) (spendable *big.Int, reserved bool) {
	supplied, reserve := number(own.Supplied), l.Reserve[own.Pool]
	if reserve == nil || reserve.Sign() <= 0 {
		return supplied, false
	}
	return excess(supplied, new(big.Int).Add(reserve, roundingUnits)), true
}

// excess returns a − b, or 0 if that is negative.
func excess(a, b *big.Int) *big.Int { return new(big.Int).Sub(a, lesser(a, b)) }

// positionIn returns the position in a pool, which is empty if there is none.
func positionIn(positions []Position, pool string) Position {
	for _, p := range positions {
		if p.Pool == pool {
			return p
		}
	}
	return Position{Pool: pool}
}
