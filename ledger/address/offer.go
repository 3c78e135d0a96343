package address

import (
	"fmt"
	"strconv"
	"strings"
)

// OfferTerms are the fields of a Repay with collateral request besides its amount and pools.
type OfferTerms struct {
	DiscountBps uint64 // off the oracle price of the collateral
	MinPrice    Amount // of one whole coin of the collateral after the discount, in the debt's asset
	Trigger     uint64 // health factor in hundredths below which a standing offer sells; 0 if one-time
	Target      uint64 // health factor in hundredths that a standing offer restores; 0 if one-time
	Until       int64  // Unix seconds
}

// Hundredths writes a number of hundredths with two decimals, as requests write health
// factors and percentages.
func Hundredths(n uint64) string { return fmt.Sprintf("%d.%02d", n/100, n%100) }

// parseHundredths reads at most 99.99. Parse rejects spellings that Hundredths does not write.
func parseHundredths(s string) (uint64, bool) {
	whole, fraction, _ := strings.Cut(s, ".")
	n, err := strconv.ParseUint(whole+fraction, 10, 64)
	return n, err == nil && digits(whole, 1, 2) && digits(fraction, 2, 2)
}

// offerFields are the lines of OfferTerms.
func offerFields() []field {
	return []field{
		{
			key:    "Discount",
			render: func(c *Command) string { return Hundredths(c.Terms.DiscountBps) + "%" },
			parse: func(c *Command, s string) (ok bool) {
				c.Terms.DiscountBps, ok = parseHundredths(strings.TrimSuffix(s, "%"))
				return ok
			},
		},
		amountField("Min price", poolOf, false, func(c *Command) *Amount { return &c.Terms.MinPrice }),
		healthFactorField("Trigger health factor", func(c *Command) *uint64 { return &c.Terms.Trigger }),
		healthFactorField("Target health factor", func(c *Command) *uint64 { return &c.Terms.Target }),
		timeField("Offer expires", func(c *Command) *int64 { return &c.Terms.Until }),
	}
}

func healthFactorField(key string, at func(*Command) *uint64) field {
	return field{
		key: key,
		render: func(c *Command) string {
			if *at(c) == 0 {
				return "none"
			}
			return Hundredths(*at(c))
		},
		parse: func(c *Command, s string) (ok bool) {
			if s == "none" {
				return true
			}
			*at(c), ok = parseHundredths(s)
			return ok
		},
	}
}

// checkOffer rejects terms that make no sense in any state of the ledger.
func checkOffer(c *Command) error {
	t := c.Terms
	switch {
	case c.Pool == c.CollateralPool:
		return malformed("the collateral and the debt are the same asset: use Repay from supply")
	case c.Amount.Units == "0":
		return malformed("the amount to repay must be more than 0")
	case (t.Trigger == 0) != (t.Target == 0):
		return malformed("a standing offer needs both a trigger and a target health factor")
	case t.Trigger != 0 && t.Trigger <= 100:
		return malformed("the trigger health factor must be above 1, where liquidation begins")
	case t.Trigger != 0 && t.Target <= t.Trigger:
		return malformed("the target health factor must be above the trigger")
	}
	return nil
}
