package stress

import (
	"context"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// openingLimit bounds each phase of the opening. With instant confirmations, the longest one
// needs a round for every few loans.
const openingLimit = 6 * hourRounds

// openBook funds the pools and opens the loans through ordinary deposits and requests.
//
// A health factor of 1.05 is beyond the LTV limit, and real loans reach it only after prices have
// moved. The loans are therefore taken while the borrowed asset is cheaper, and its price then
// returns to the start.
func (r *run) openBook(ctx context.Context) error {
	discount := 0.8
	for _, a := range r.book.collateral {
		discount = min(discount, float64(a.pool.LTV)/float64(a.pool.LT))
	}
	r.prices[r.borrowed.ID] = r.borrowed.startPrice * discount
	r.fundAccounts(ctx)
	r.awaitReliablePrice(ctx)
	r.takeLoans(ctx)
	r.prices[r.borrowed.ID] = r.borrowed.startPrice
	r.restoreCaps(r.borrowed)
	r.awaitReliablePrice(ctx)
	if r.pool(r.borrowed).Param != r.borrowed.pool {
		r.fail("the vote for the outflow caps of %s did not take effect", r.borrowed.ID)
	}
	r.opening = false
	r.awaitGasPrice(ctx)
	return r.err
}

func (r *run) fundAccounts(ctx context.Context) {
	for range lenderCount {
		lender := &withdrawer{user: r.openAccount(), asset: r.borrowed}
		r.lenders.members = append(r.lenders.members, lender)
		r.deposit(lender.user, r.borrowed, r.book.debt/utilization/lenderCount)
	}
	r.liquidator = newLiquidator(r)
	r.deposit(r.liquidator.user, r.borrowed, r.book.capital)
	for _, l := range r.book.loans {
		l.user = r.openAccount()
		r.loans[l.id] = l
		r.deposit(l.user, l.collateral, r.book.startCollateral(l))
	}
	var missing *asset
	credited := func() bool {
		missing = r.borrowed
		if r.borrowed.coins(r.pool(r.borrowed).Cash) < r.book.debt {
			return false
		}
		for _, l := range r.book.loans {
			missing = l.collateral
			if health, code := r.state.Health(l.id); code != ledger.OK || health.CollValue.IsZero() {
				return false
			}
		}
		return r.state.Live.Len() == 0
	}
	if !r.stepUntil(ctx, openingLimit, credited) {
		r.fail("the ledger did not credit the deposits of %s: check the chain's float and fee limits and the pool's minimum supply, or make the loans larger with --loans or --debt", missing.ID)
	}
}

func (r *run) takeLoans(ctx context.Context) {
	paid := func() bool { return r.state.Queue.Len()+r.state.Live.Len() == 0 }
	// The ledger limits its queue of payouts, and planning a long one is slow.
	for group := range slices.Chunk(r.book.loans, 128) {
		r.awaitReliablePrice(ctx)
		for _, l := range group {
			if code := r.payOut(l.user, address.ActionBorrow, r.borrowed, l.startDebt); code != ledger.OK {
				r.fail("the ledger rejected a loan of %.6g %s against %s with %s", l.startDebt, r.borrowed.Symbol, l.collateral.ID, code)
			}
			if l.hasOffer {
				r.placeOffer(l)
			}
			r.refresh(l)
		}
		if !r.stepUntil(ctx, openingLimit, paid) {
			r.fail("the ledger did not pay out the loans of %s: check the chain's float and fee limits", r.borrowed.ID)
		}
	}
}

func (r *run) placeOffer(l *loan) {
	code := r.request(l.user, address.Command{
		Action: address.ActionRepayWithCollateral, Pool: r.borrowed.ID, CollateralPool: l.collateral.ID,
		Amount: r.state.Grammar().MaxAmount(r.borrowed.ID),
		Terms: address.OfferTerms{
			DiscountBps: offerDiscountBps, MinPrice: r.amount(r.borrowed, fixed.Int{}),
			Trigger: offerTrigger * 100, Target: offerTarget * 100, Until: int64(r.state.Time() + 30*86_400),
		},
	})
	// The ledger rejects a discount above the pool's bonus, for example. Such a loan has no offer.
	l.hasOffer = code == ledger.OK
}

// awaitReliablePrice waits until the ledger has accepted the current price of the borrowed asset.
func (r *run) awaitReliablePrice(ctx context.Context) {
	since := r.state.Millis
	reliable := func() bool {
		price, _ := r.state.Prices.Get(r.borrowed.ID)
		return price.Millis > since && !r.state.Suspected(price)
	}
	if !r.stepUntil(ctx, openingLimit, reliable) {
		r.fail("the ledger did not accept a price of %s: check the length of a price round", r.borrowed.ID)
	}
}

// awaitGasPrice lets the ledger's fee rate, which can only double at a time, reach the first gas
// price of the run. It gives up after two hours, because the genesis may limit the rate.
func (r *run) awaitGasPrice(ctx context.Context) {
	r.gwei = r.market.gwei(0)
	r.stepUntil(ctx, 2*hourRounds, func() bool {
		rate, listed := r.state.Rates.Get(ledger.Ethereum)
		return !listed || rate.Rate >= r.baseFeeWei()
	})
}
