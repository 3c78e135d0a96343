package api

import (
	"context"
	"fmt"
	"regexp"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

var offerCursorForm = regexp.MustCompile(`^([0-9a-f]{32}/[0-9a-f]{16})?$`)

func (s *server) fillableOffers(_ context.Context, v view, in *listInput) (*client.Offers, error) {
	if !offerCursorForm.MatchString(in.Cursor) {
		return nil, s.badCursor()
	}
	list, next := v.FillableOffers(in.Cursor, min(max(in.Limit, 1), maxPage))
	out := &client.Offers{Offers: []client.Offer{}, Next: next}
	for _, o := range list {
		out.Offers = append(out.Offers, v.offer(o))
	}
	return out, nil
}

// offers are the open offers of an account.
func (v view) offers(id ledger.AccountID) (list []client.Offer) {
	for _, o := range v.OffersOf(id) {
		list = append(list, v.offer(o))
	}
	return list
}

func (v view) offer(o ledger.OfferView) client.Offer {
	out := client.Offer{
		ID: o.ID, Account: o.Account, Pool: o.Pool, CollateralPool: o.CollateralPool, DiscountBps: o.DiscountBps,
		MinPrice: o.MinPrice.String(), Expires: at(o.Until), Code: string(o.Code),
	}
	if o.Left != fixed.Max {
		out.Amount = o.Left.String()
	}
	if o.Trigger != 0 {
		out.Trigger, out.Target = address.Hundredths(o.Trigger), address.Hundredths(o.Target)
	}
	if p, _ := v.Payouts.Get(o.Account); p.Requires(v.Millis) && v.Millis < o.Opens {
		out.Opens = new(at(o.Opens))
	}
	if o.HF != nil {
		out.SalePrice, out.HealthFactor = o.Price.String(), o.HF.String()
	}
	if o.Code != ledger.OK {
		out.Detail = offerAdvice(o.Code)
		return out
	}
	out.Repaid, out.Sold, out.RepaidValue, out.SoldValue = o.Repaid.String(), o.Sold.String(), o.RepaidValue.String(), o.SoldValue.String()
	if o.HFAfter != nil {
		out.HealthFactorAfter = o.HFAfter.String()
	}
	return out
}

// offerAdvice is the advice for a code that concerns an offer. Several codes mean something
// more specific there than elsewhere.
func offerAdvice(code ledger.Code) string {
	switch code {
	case ledger.Timelock:
		return "the borrower uses a payout list, so a new offer has the same waiting period as a new payout address"
	case ledger.Halted:
		return "withdrawals from one of the two pools are halted, or the buyer's debt would depend on collateral from a halted chain"
	case ledger.NoCollateral:
		return "the borrower has no collateral in that pool, or its deposit is not final yet"
	case ledger.SelfLiquidation:
		return "an account cannot fill its own offer"
	case ledger.InsufficientBalance:
		return "the buyer's finalized supply in the debt's pool does not cover the fill: request less, or supply more"
	case ledger.Dust:
		return fmt.Sprintf("a partial fill must repay at least $%[1]d and leave at least $%[1]d of the offer, and no fill repays a loan that is still queued", ledger.MinPartialFillUSD)
	}
	return advice[code]
}

// isOfferAction reports whether offerAdvice explains the rejections of an action.
func isOfferAction(action string) bool {
	return action == address.ActionRepayWithCollateral || action == address.ActionFillOffer
}

// acceptedOffer describes what would have been accepted instead of a request about an offer. It is empty
// where the text for other requests applies.
func acceptedOffer(code ledger.Code, w *client.RequestWhy) string {
	amount := func(units string) string {
		return plainAmount(units, w.Decimals, w.Symbol)
	}
	switch {
	case !isOfferAction(w.Action):
		return ""
	case w.Limit == "":
		return offerAdvice(code)
	}
	switch code {
	case ledger.DiscountTooHigh:
		return "the discount can be at most " + ofBps(w.Limit)
	case ledger.OfferExpiry:
		return "the expiry must be in the future, and no later than " + w.Limit
	case ledger.Timelock:
		return "the offer can be filled from " + w.Limit
	case ledger.NotTriggered:
		return fmt.Sprintf("the offer can be filled only below a health factor of %s, and the health factor was %s", shown(w.Limit), shown(w.Found))
	case ledger.LowersHealth:
		return fmt.Sprintf("at these prices, a fill would lower the health factor from %s to %s", shown(w.Limit), shown(w.Found))
	case ledger.PriceLimit:
		return fmt.Sprintf("the sale price must be at least %s, and it was %s", amount(w.Limit), amount(w.Found))
	case ledger.InsufficientBalance:
		return largest + amount(w.Limit)
	}
	return ""
}

// previewedOffer returns the offer that a request would place if it were accepted.
func (v view) previewedOffer(c *address.Command) *client.Offer {
	if c.Action != address.ActionRepayWithCollateral {
		return nil
	}
	list := v.offers(accountID(c))
	return &list[len(list)-1]
}

// renderOffer completes a command about an offer with the fields that only those have.
func (v view) renderOffer(c *address.Command, b client.RenderRequest) error {
	c.Offer = b.Offer
	if c.Action == address.ActionFillOffer {
		borrower, err := client.ParseAccount(b.Borrower)
		if err != nil {
			return fmt.Errorf("borrower: %w", err)
		}
		c.Borrower = borrower
	}
	if c.Action != address.ActionRepayWithCollateral {
		return nil
	}
	t := client.OfferTerms{Pool: b.Pool, CollateralPool: b.CollateralPool, DiscountBps: b.DiscountBps, Expires: b.OfferExpires}
	var ok bool
	if t.MinPrice, ok = baseUnits(b.MinPrice); !ok || t.MinPrice == typed.Max {
		return fmt.Errorf("minPrice %s: expected base units, written with digits only", typed.Shown(b.MinPrice))
	}
	var err error
	if t.Trigger, err = typed.HealthFactor(b.Trigger); err != nil {
		return fmt.Errorf("triggerHealthFactor: %w", err)
	}
	if t.Target, err = typed.HealthFactor(b.Target); err != nil {
		return fmt.Errorf("targetHealthFactor: %w", err)
	}
	made, err := t.Command(v.Grammar(), v.now())
	c.Terms = made.Terms
	return err
}

// fillActivity completes the activity of a fill, for the borrower or for the filler.
func (v view) fillActivity(x client.Activity, e ledger.Event) (client.Activity, bool) {
	f, err := ledger.ParseOfferFill(e.Note)
	if x.Kind = "repay-with-collateral"; e.Account == f.Filler {
		x.Kind = "fill-offer"
	}
	x.ID = fmt.Sprint(x.Kind, ":", x.LogIndex)
	x.Detail = fmt.Sprintf("%s of collateral was sold to repay %s (offer %d)", v.coins(f.CollPool, f.Sold), v.coins(f.DebtPool, f.Repaid), f.Offer)
	if e.Name == ledger.EventRemainderSettled {
		x.Detail = fmt.Sprintf("the last %s of the debt was settled with %s of collateral, so that the rest can be returned",
			v.coins(f.DebtPool, f.Repaid), v.coins(f.CollPool, f.Sold))
	}
	return v.named(x), err == nil
}
