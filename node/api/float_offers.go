package api

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

// floatOfferList serves bots, which ask every few seconds and need no valuation of the treasuries.
func (s *server) floatOfferList(_ context.Context, v view, _ *ReadInput) (*client.FloatOffers, error) {
	return &client.FloatOffers{Offers: v.floatOffers()}, nil
}

func (v view) floatOffers() []client.FloatOffer {
	out := []client.FloatOffer{}
	for _, o := range v.FloatOffers() {
		x := client.FloatOffer{
			Pool: o.Pool, CoinPool: o.Coin, Amount: o.Amount.String(), Cost: o.Cost.String(), DiscountBps: v.Params.FloatDiscountBps, Code: string(o.Code),
		}
		if o.Code != ledger.OK {
			x.Detail = refillAdvice(o.Code)
		}
		out = append(out, x)
	}
	return out
}

// refillAdvice explains a rejection of Refill float. The request names the token's pool, but most
// rejections concern the pool of the chain's coin, from which the buyer pays.
func refillAdvice(code ledger.Code) string {
	switch code {
	case ledger.UnknownOffer:
		return "this pool has no tokens for sale to refill a float"
	case ledger.BelowMin:
		return "the purchase must cost at least the minimum withdrawal of the chain's native coin"
	case ledger.InsufficientBalance:
		return "the account's supply of the chain's native coin does not cover the purchase: request less, or supply more"
	case ledger.NoLiquidity:
		return "the pool of the chain's native coin has too little liquidity in the hot vault: request less, or try again later"
	case ledger.DeficitLimit:
		return "the pool of the chain's native coin has a deficit, and the purchase costs more than the account may withdraw from it"
	case ledger.Halted:
		return "withdrawals of the token or of the chain's native coin are halted"
	}
	return advice[code]
}

// unfilledOffers names the tokens that are for sale for a chain's coin. It is empty if there are none.
func (v view) unfilledOffers(coin string) string {
	var amounts []string
	for _, o := range v.FloatOffers() {
		if o.Coin == coin {
			amounts = append(amounts, v.coins(o.Pool, o.Amount))
		}
	}
	return strings.Join(amounts, " and ")
}

// floatSource says where the coins that a gas float lacks can come from.
func (v view) floatSource(coin string) string {
	if offered := v.unfilledOffers(coin); offered != "" {
		return "from a buyer of the " + offered + " in unfilled float offers, or from the operators"
	}
	return "which the operators must provide"
}

// lowFloatDivisor: a float is low below a quarter of its target, where the FloatLow alert fires too.
const lowFloatDivisor = 4

// needsBuyers lists the chains on which a float is low while offers that would refill it are unfilled.
func (v view) needsBuyers() (out []client.Need) {
	for _, c := range v.Chains {
		quarter, _ := fixed.DivFloor(c.Float, fixed.New(lowFloatDivisor))
		low := address.ChainOf(c.Name).Float && slices.ContainsFunc(v.vaults(c.Name), func(a client.Address) bool {
			s, _ := v.Senders.Get(a.Address)
			return s.Booked && s.Float.Less(quarter)
		})
		if !low {
			continue
		}
		coin, _ := v.Native(c.Name)
		if offered := v.unfilledOffers(coin.ID); offered != "" {
			out = append(out, client.Need{Kind: "float-offer", What: fmt.Sprintf(
				"a buyer for the %s in unfilled float offers, because a float on %s is low. Run coffer liquidator with a supply of %s, or refill the float with coffer vote float",
				offered, address.NetworkName(c.CAIP2), coin.Symbol)})
		}
	}
	return out
}
