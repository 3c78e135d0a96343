package client

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// How long an offer stays open unless its terms say otherwise. A one-time sale is meant for
// today's price, and a standing offer for the life of a loan.
const (
	OneTimeOfferLifetime  = 24 * time.Hour
	StandingOfferLifetime = 365 * 24 * time.Hour
)

// OfferTerms are the terms of an offer to repay with collateral. Amounts are base units.
type OfferTerms struct {
	Pool           string    // whose debt is repaid
	CollateralPool string    // whose supply is sold
	Amount         string    // most debt to repay in all fills together; "max" for no limit
	DiscountBps    uint64    // off the oracle price, at most the collateral's liquidation bonus
	MinPrice       string    // least debt that one whole coin of the collateral must repay; "" for no limit
	Trigger        uint64    // health factor in hundredths below which a standing offer sells; 0 if one-time
	Target         uint64    // health factor in hundredths that a standing offer restores
	Expires        time.Time // zero means the default lifetime
}

// Command is the request with these terms at a ledger time, without signer, account, nonce and expiry.
func (t OfferTerms) Command(g *address.Grammar, now time.Time) (address.Command, error) {
	if err := knownPools(g, t.Pool, t.CollateralPool); err != nil {
		return address.Command{}, err
	}
	if t.Expires.IsZero() {
		if t.Expires = now.Add(OneTimeOfferLifetime); t.Trigger != 0 {
			t.Expires = now.Add(StandingOfferLifetime)
		}
	}
	return address.Command{
		Action: address.ActionRepayWithCollateral, Pool: t.Pool, CollateralPool: t.CollateralPool, Amount: amountOrMax(g, t.Pool, t.Amount),
		Terms: address.OfferTerms{
			DiscountBps: t.DiscountBps, MinPrice: g.Amount(t.Pool, cmp.Or(t.MinPrice, "0")), Trigger: t.Trigger, Target: t.Target, Until: t.Expires.Unix(),
		},
	}, nil
}

func knownPools(g *address.Grammar, pools ...string) error {
	for _, pool := range pools {
		if _, ok := g.Pools[pool]; !ok {
			return fmt.Errorf("unknown pool %q", pool)
		}
	}
	return nil
}

func amountOrMax(g *address.Grammar, pool, units string) address.Amount {
	if units == typed.Max {
		return g.MaxAmount(pool)
	}
	return g.Amount(pool, units)
}

// PrepareOffer prepares Repay with collateral. account "" is the one that the signer opens.
// The offer's number is the LogIndex of the applied request.
func (c *Client) PrepareOffer(ctx context.Context, signer address.CAIP10, account string, t OfferTerms) (Action, error) {
	g, err := c.Grammar(ctx)
	if err != nil {
		return Action{}, err
	}
	cl, err := c.Cluster(ctx)
	if err != nil {
		return Action{}, err
	}
	cmd, err := t.Command(g, cl.LedgerTime)
	if err != nil {
		return Action{}, err
	}
	cmd.Signer = signer
	return c.prepareFor(ctx, account, cmd)
}

// PrepareFill prepares Fill offer, which repays at most so many base units, or "max", from
// the account's supply.
func (c *Client) PrepareFill(ctx context.Context, signer address.CAIP10, account string, o Offer, units string) (Action, error) {
	g, err := c.Grammar(ctx)
	if err != nil {
		return Action{}, err
	}
	cmd, err := o.fill(g, signer, units)
	if err != nil {
		return Action{}, err
	}
	return c.prepareFor(ctx, account, cmd)
}

// fill is the Fill offer request, without account, nonce and expiry.
func (o Offer) fill(g *address.Grammar, signer address.CAIP10, units string) (address.Command, error) {
	borrower, err := ParseAccount(o.Account)
	if err != nil {
		return address.Command{}, err
	}
	return address.Command{
		Action: address.ActionFillOffer, Amount: amountOrMax(g, o.Pool, units), Pool: o.Pool, CollateralPool: o.CollateralPool,
		Borrower: borrower, Offer: o.ID, Signer: signer,
	}, knownPools(g, o.Pool, o.CollateralPool)
}

// FillableOffers reads a page of at most limit offers that can be filled now. cursor is Next
// of the page before.
func (c *Client) FillableOffers(ctx context.Context, cursor string, limit int) (*Offers, error) {
	return getPage[Offers](ctx, c, "/v1/offers", cursor, limit)
}

// Offer is a borrower's open offer to sell collateral for the repayment of debt.
type Offer struct {
	ID             uint64     `json:"id" doc:"The offer's number, which is the log index of the request that placed it."`
	Account        string     `json:"account" doc:"The ID of the borrower's account."`
	Pool           string     `json:"pool" doc:"The ID of the pool whose debt is repaid."`
	CollateralPool string     `json:"collateralPool" doc:"The ID of the pool whose collateral is sold."`
	Amount         string     `json:"amount,omitempty" doc:"The debt that fills can still repay, in base units. Absent if there is no limit."`
	DiscountBps    uint64     `json:"discountBps" doc:"The discount on the collateral's oracle price, in basis points: 100 is 1%."`
	MinPrice       string     `json:"minPrice" doc:"The lowest salePrice at which the offer can be filled. 0 means no limit."`
	Trigger        string     `json:"triggerHealthFactor,omitempty" doc:"A standing offer can be filled only below this health factor. It has two decimals." example:"1.15"`
	Target         string     `json:"targetHealthFactor,omitempty" doc:"A standing offer sells only enough to restore this health factor. It has two decimals." example:"1.40"`
	Expires        time.Time  `json:"expires" doc:"The ledger time at which the offer expires."`
	Opens          *time.Time `json:"opens,omitempty" doc:"The ledger time until which the account's payout list delays the offer. Absent if there is no delay."`

	Code         string `json:"code" doc:"OK if the offer can be filled now. Otherwise, the code with which a fill would be rejected."`
	Detail       string `json:"detail,omitempty" doc:"Why the offer cannot be filled now."`
	SalePrice    string `json:"salePrice,omitempty" doc:"The debt that one whole coin of collateral repays now, after the discount, in base units. Absent while prices are unreliable."`
	HealthFactor string `json:"healthFactor,omitempty" doc:"The borrower's current health factor, as a WAD (18 decimals). Absent while prices are unreliable."`

	Repaid            string `json:"repaid,omitempty" doc:"The debt that the largest possible fill would repay, in base units. Present only if code is OK."`
	Sold              string `json:"sold,omitempty" doc:"The collateral that the largest possible fill would sell, in base units."`
	RepaidValue       string `json:"repaidValue,omitempty" doc:"The value of repaid, in USD with 8 decimals."`
	SoldValue         string `json:"soldValue,omitempty" doc:"The value of sold, in USD with 8 decimals."`
	HealthFactorAfter string `json:"healthFactorAfter,omitempty" doc:"The borrower's health factor after the largest possible fill, as a WAD (18 decimals). Absent if no debt would remain."`
}

// Offers is a page of the offers that can be filled now.
type Offers struct {
	Meta
	Offers []Offer `json:"offers" doc:"The offers, ordered by account. A page can be empty even though next is set."`
	Next   string  `json:"next,omitempty" doc:"The cursor of the next page. Absent on the last page."`
}
