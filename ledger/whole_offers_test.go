package ledger_test

import (
	"slices"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file is what the users of the whole-ledger test do with offers to repay with collateral.

func (w *wholeWorld) placeOffer() {
	u, pool := w.debtor(w.owes)
	collateral := pickMostly(w, LendingOf(w.s).Pools.Keys(), func(id string) bool { return id != pool && !LendingOf(w.s).SupplyShares(u.id, id).IsZero() })
	terms := address.OfferTerms{
		DiscountBps: pickOne[uint64](w, 0, 1, 100, 100, 500), MinPrice: w.units(pool, fixed.Int{}),
		Until: int64(w.s.Time() + pickOne[uint64](w, 20, 86_400, MaxOfferSeconds)),
	}
	if w.oneIn(2) {
		terms.Trigger = pickOne[uint64](w, 101, 115, 300)
		terms.Target = terms.Trigger + pickOne[uint64](w, 1, 25, 9_000)
	}
	if w.awkward(4) {
		terms.DiscountBps, terms.MinPrice = pickOne[uint64](w, 100, 501, 9_999), w.units(pool, w.upTo(pool, w.worth(pool, w.prices[collateral]/1e8)))
	}
	w.ask(u, address.Command{
		Action: address.ActionRepayWithCollateral, Pool: pool, CollateralPool: collateral, Terms: terms,
		Amount: w.unitsOrMax(pool, w.upTo(pool, LendingOf(w.s).OwedIn(u.id, pool))),
	})
}

// storedOffer usually returns an offer, which may have lapsed.
func (w *wholeWorld) storedOffer() (Offer, bool) {
	w.prepare(func() bool { return w.s.Offers.Len() > 0 }, w.placeOffer)
	return w.s.Offers.Get(pickOne(w, Keys(&w.s.Offers)...))
}

func (w *wholeWorld) cancelOffer() {
	o, _ := w.storedOffer()
	u := pickMostly(w, w.users, func(u wholeUser) bool { return u.id == o.Account })
	w.ask(u, address.Command{Action: address.ActionCancelOffer, Offer: o.ID})
}

// fillOffer has the users, newest first, try to fill an offer, whether or not they can pay for it.
func (w *wholeWorld) fillOffer() {
	o, ok := w.storedOffer()
	if !ok {
		return
	}
	for _, u := range slices.Backward(w.users) {
		before := w.s.View()
		code := w.ask(u, address.Command{
			Action: address.ActionFillOffer, Pool: o.Pool, CollateralPool: o.CollateralPool, Borrower: Must(core.HexBytes16(o.Account)), Offer: o.ID,
			Amount: w.unitsOrMax(o.Pool, w.upTo(o.Pool, w.balance(u.id, o.Pool))),
		})
		if code != OK {
			continue
		}
		if broken := brokenOfferTerm(before, w.s, At(&before.Offers, o.Key())); broken != "" {
			w.fail("a fill breaks its offer", "%s: %+v", broken, o)
		}
	}
}
