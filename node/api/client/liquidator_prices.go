package client

import (
	"context"
	"math/big"
)

// SkipNoVenuePrice is the reason for skipping an offer when the venues have no price for one of its assets.
const SkipNoVenuePrice = "NO_VENUE_PRICE"

// atVenuePrices values a trade at the venues' prices. An asset for which they have none keeps the
// oracle's price, and complete is false then. Without venues, the trade is returned unchanged.
//
// A liquidation goes ahead with incomplete prices, because lenders depend on it and its bonus covers
// an ordinary price move. An offer does not, because its discount is often smaller than such a move.
func (r *round) atVenuePrices(ctx context.Context, o offer) (_ offer, complete bool) {
	if r.VenuePrice == nil {
		return o, true
	}
	received, paid := r.pool(o.Collateral), r.pool(o.Debt)
	receivedPrice, paidPrice := r.VenuePrice(ctx, received.priceSymbol()), r.VenuePrice(ctx, paid.priceSymbol())
	complete = receivedPrice != nil && paidPrice != nil
	if receivedPrice == nil {
		receivedPrice = number(received.oraclePrice().Low)
	}
	if paidPrice == nil {
		paidPrice = number(paid.oraclePrice().High)
	}
	o.unit = received.unitValue(receivedPrice)
	gain := new(big.Rat).Mul(o.unit, new(big.Rat).SetInt(o.gained))
	cost := new(big.Rat).Mul(paid.unitValue(paidPrice), new(big.Rat).SetInt(o.repaid))
	o.profit = new(big.Int).Neg(ceil(cost.Sub(cost, gain))) // The profit is rounded down.
	return o, complete
}

// oraclePrice returns the pool's price, which is empty before the first price round.
func (p Pool) oraclePrice() Price {
	if p.Price == nil {
		return Price{}
	}
	return *p.Price
}

// unitValue converts the price of a whole token to the value of one base unit.
func (p Pool) unitValue(price *big.Int) *big.Rat {
	return new(big.Rat).SetFrac(price, tenTo(int(p.Decimals)))
}
