package stress

import (
	"maps"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	// saleCost is the part of the collateral's value that selling it costs.
	saleCost = 0.005

	// exchangeRounds is the time to sell at an exchange and to send the proceeds.
	exchangeRounds = 2 * minuteRounds

	// leftoverUSD is just above the debt that a partial liquidation must leave.
	leftoverUSD = 1_001

	// The liquidator does not use less than these amounts for a partial liquidation or for an offer.
	smallestLiquidationUSD, smallestFillUSD = 50, 10

	// maxRejections limits the rejected requests of one round. A rejected loan is tried again after a minute.
	maxRejections = 8
)

// The reasons for which an unhealthy loan is not liquidated.
const (
	causeCapital      = "liquidator out of capital"
	causeUnprofitable = "liquidation unprofitable"
	causeNoPrice      = "no current price"
	causeSuspect      = "suspect price"
	causeGrace        = "grace period"
)

func causeOf(code ledger.Code) string {
	switch code {
	case ledger.OK, ledger.Healthy:
		return ""
	case ledger.PriceStale:
		return causeNoPrice
	case ledger.PriceSuspect:
		return causeSuspect
	case ledger.Grace:
		return causeGrace
	case ledger.Dust, ledger.InsufficientBalance:
		return causeCapital
	}
	return "rejected with " + string(code)
}

// hedge is collateral that the liquidator has received, and whose sale price it has locked in.
type hedge struct{ coins, usd float64 }

// rejection is the outcome of the last request about a loan.
type rejection struct {
	cause string
	until int // round
}

// liquidator fills offers and liquidates the largest loans first, whenever that is profitable at
// market prices. It hedges the collateral at no cost, withdraws it, sells it, and deposits the
// proceeds. It never requests a write-off.
type liquidator struct {
	*run
	user
	withdrawals withdrawals
	marketPrice map[string]float64 // USD, by asset
	hedges      map[string]hedge   // by asset
	rejected    map[*loan]rejection
	rejections  int             // in this round
	causes      map[string]bool // of the last search
}

func newLiquidator(r *run) *liquidator {
	q := &liquidator{
		run: r, user: r.openAccount(), withdrawals: withdrawals{world: r.world},
		marketPrice: map[string]float64{}, hedges: map[string]hedge{}, rejected: map[*loan]rejection{},
	}
	for _, a := range r.book.collateral {
		q.withdrawals.members = append(q.withdrawals.members, &withdrawer{user: q.user, asset: a})
	}
	return q
}

// act is one round. It returns the causes for which unhealthy loans were left.
func (q *liquidator) act() map[string]bool {
	// Without funds, the slow search for unhealthy loans can only update the causes, so it runs once a minute.
	if q.causes[causeCapital] && q.round%minuteRounds != 0 && q.fundsUSD() < smallestFillUSD {
		return maps.Clone(q.causes)
	}
	q.rejections = 0
	unhealthy := q.state.AtRisk("", len(q.loans))
	slices.SortStableFunc(unhealthy, func(a, b ledger.AtRisk) int { return b.DebtValue.Cmp(a.DebtValue) })
	for _, risk := range unhealthy {
		q.fillOffer(q.loans[risk.Account])
	}
	causes := map[string]bool{}
	for _, risk := range unhealthy {
		cause := causeOf(risk.Code)
		if risk.Code == ledger.OK {
			cause = q.liquidate(q.loans[risk.Account])
		}
		if cause != "" {
			causes[cause] = true
		}
	}
	for _, l := range q.book.loans {
		q.fillOffer(l)
	}
	if q.round%minuteRounds == 0 {
		q.refillFloats()
		for _, m := range q.withdrawals.members {
			q.withdrawals.want(m, q.supplied(q.user, m.asset))
		}
		q.withdrawals.send()
	}
	q.causes = causes
	return maps.Clone(causes)
}

// fundsUSD returns the funds with which the liquidator can repay debt, less a margin for rounding.
func (q *liquidator) fundsUSD() float64 {
	suspended := q.borrowed.coins(q.state.SuspendedForLiquidations(q.user.id, q.borrowed.ID))
	return q.supplyUSD() + suspended*0.999999*q.prices[q.borrowed.ID]
}

// supplyUSD is the part of fundsUSD that can also fill offers.
func (q *liquidator) supplyUSD() float64 {
	return q.supplied(q.user, q.borrowed) * 0.999999 * q.prices[q.borrowed.ID]
}

func (q *liquidator) debtAmount(usd float64) address.Amount {
	return q.amount(q.borrowed, q.borrowed.units(usd/q.prices[q.borrowed.ID]).Max(fixed.New(1)))
}

// profitable reports whether selling the collateral brings in more than the repayment costs.
func (q *liquidator) profitable(collateral *asset, received, repaid float64) bool {
	return received*q.marketPrice[collateral.ID]*(1-saleCost) > repaid*q.marketPrice[q.borrowed.ID]
}

func (q *liquidator) fillOffer(l *loan) {
	// The margin lets the ledger decide about a loan that is close to the trigger.
	if !l.hasOffer || q.health(l) >= offerTrigger*1.001 || q.supplyUSD() < smallestFillUSD {
		return
	}
	for _, offer := range q.state.OffersOf(l.id) {
		if offer.Code == ledger.OK && q.profitable(l.collateral, l.collateral.coins(offer.Sold), q.borrowed.coins(offer.Repaid)) {
			q.request(q.user, address.Command{
				Action: address.ActionFillOffer, Pool: q.borrowed.ID, CollateralPool: l.collateral.ID,
				Amount: q.debtAmount(q.supplyUSD()), Borrower: l.rawID, Offer: offer.ID,
			})
		}
	}
}

// liquidate repays as much of a loan as the liquidator can. It returns the cause if that is nothing.
func (q *liquidator) liquidate(l *loan) (cause string) {
	if l.supplyShares == 0 {
		return "" // The ledger books the loss by itself.
	}
	pool := l.collateral.pool
	bonus := float64(pool.Bonus) / 1e4
	debt, collateral := q.valuesUSD(l)
	repayable, funds := min(debt, collateral/bonus), q.fundsUSD()
	if funds < 0.99*repayable && (funds < smallestLiquidationUSD || repayable < leftoverUSD+smallestLiquidationUSD) {
		return causeCapital
	}
	collateralPrice, _ := q.state.Prices.Get(l.collateral.ID)
	debtPrice, _ := q.state.Prices.Get(q.borrowed.ID)
	netBonus := bonus - (bonus-1)*float64(pool.LiqFee)/1e4
	valued := toFloat(collateralPrice.Low)
	if l.collateral.Stable {
		valued = min(valued, 1e8)
	}
	if !q.profitable(l.collateral, netBonus*toFloat(debtPrice.High)/valued, 1) {
		return causeUnprofitable
	}
	if last := q.rejected[l]; q.round < last.until || q.rejections >= maxRejections {
		return last.cause
	}
	code := q.requestLiquidation(l, funds)
	if partial := repayable - leftoverUSD; code == ledger.Dust && partial > 0 && partial < funds {
		code = q.requestLiquidation(l, partial)
	}
	if cause = causeOf(code); cause != "" {
		q.rejections++
		q.rejected[l] = rejection{cause: cause, until: q.round + minuteRounds}
	}
	return cause
}

func (q *liquidator) requestLiquidation(l *loan, usd float64) ledger.Code {
	return q.request(q.user, address.Command{
		Action: address.ActionLiquidate, Pool: q.borrowed.ID, CollateralPool: l.collateral.ID,
		Amount: q.debtAmount(usd), MaxFee: q.amount(l.collateral, fixed.Int{}), Borrower: l.rawID,
	})
}

// refillFloats spends seized ETH or SOL on the tokens that users paid for gas, as coffer liquidator
// does. Without a buyer, a gas spike would empty the floats and stop all token transfers.
func (q *liquidator) refillFloats() {
	for _, offer := range q.state.FloatOffers() {
		coin, err := q.book.collateral.find(offer.Coin)
		if err != nil || offer.Code != ledger.OK || offer.Pool != q.borrowed.ID {
			continue
		}
		before := q.supplied(q.user, coin)
		if before < coin.coins(offer.Cost) {
			continue
		}
		q.request(q.user, address.Command{Action: address.ActionRefillFloat, Pool: offer.Pool, Amount: q.state.Grammar().MaxAmount(offer.Pool)})
		q.closeHedge(coin, before-q.supplied(q.user, coin))
	}
}

// openHedge locks in the market price of collateral that the liquidator has received.
func (q *liquidator) openHedge(a *asset, coins float64) {
	h := q.hedges[a.ID]
	q.hedges[a.ID] = hedge{coins: h.coins + coins, usd: h.usd + coins*q.marketPrice[a.ID]*(1-saleCost)}
}

// closeHedge removes coins from the hedge, and returns their average price in USD.
func (q *liquidator) closeHedge(a *asset, coins float64) float64 {
	h := q.hedges[a.ID]
	if h.coins <= 0 {
		return q.marketPrice[a.ID] * (1 - saleCost)
	}
	price, left := h.usd/h.coins, max(h.coins-coins, 0)
	q.hedges[a.ID] = hedge{coins: left, usd: left * price}
	return price
}

// sell sells a payout that has reached the exchange, and deposits the proceeds.
func (q *liquidator) sell(a *asset, outflow ledger.Outflow) {
	usd := a.coins(outflow.Net) * q.closeHedge(a, a.coins(outflow.Gross))
	q.after(exchangeRounds, func() { q.deposit(q.user, q.borrowed, usd/q.marketPrice[q.borrowed.ID]) })
}
