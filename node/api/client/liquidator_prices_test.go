package client_test

import (
	"context"
	"math/big"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// venues sets the venues' prices, in USD · 10⁸ by symbol.
func (h *hunt) venues(prices map[string]int64) {
	h.bot.VenuePrice = func(_ context.Context, symbol string) *big.Int {
		if price, ok := prices[symbol]; ok {
			return big.NewInt(price)
		}
		return nil
	}
}

// unhealthyLoan returns a cluster in which 35,000 USDT buy 0.8963 BTC at the oracle's 41,000 USD.
func unhealthyLoan(t *testing.T, c *apitest.Cluster) *hunt {
	t.Helper()
	h := newHunt(t, c)
	h.lend(60_000)
	h.borrower(35_000, map[string]uint64{"btc": 100_000_000})
	h.feed("usdt.eth", 60_000_000_000)
	h.fall(41_000)
	h.believed()
	return h
}

func TestLiquidatorValuesLiquidationsAtVenuePrices(t *testing.T) {
	for name, tc := range map[string]struct {
		prices map[string]int64
		profit int64 // USD; 0 if the borrower is skipped
	}{
		"lower collateral price":          {map[string]int64{"BTC": 40_000 * dollar, "USDT": dollar}, 854},
		"collateral fell below the bonus": {map[string]int64{"BTC": 39_000 * dollar, "USDT": dollar}, 0},
		"debt rose above the bonus":       {map[string]int64{"BTC": 41_000 * dollar, "USDT": dollar * 106 / 100}, 0},
		"debt is not listed":              {map[string]int64{"BTC": 40_000 * dollar}, 854},
		"no venue responds":               {nil, 1_750},
	} {
		t.Run(name, func(t *testing.T) {
			h := unhealthyLoan(t, apitest.NewWithKeys(t))
			h.venues(tc.prices)
			took, skips := h.round()
			if tc.profit == 0 && (len(took) != 0 || len(skips) != 1 || skips[0][5:] != client.SkipUnprofitable) ||
				tc.profit != 0 && (len(took) != 1 || !near(bigInt(t, took[0].Profit), tc.profit*dollar, dollar)) {
				t.Errorf("took %+v, skipped %v", took, skips)
			}
		})
	}
}

func TestLiquidatorValuesOffersAtVenuePrices(t *testing.T) {
	h := newOfferHunt(t)
	id := h.offering(1_000, 10_000_000, client.OfferTerms{DiscountBps: 100})
	h.feed("usdt.eth", 10_000_000_000)
	for code, prices := range map[string]map[string]int64{
		client.SkipNoVenuePrice: {"BTC": 50_000 * dollar},
		client.SkipUnprofitable: {"BTC": 49_400 * dollar, "USDT": dollar},
	} {
		h.venues(prices)
		if _, skips := h.round(); len(h.fills) != 0 || !slices.Equal(skips, []string{id[:4] + " " + code}) {
			t.Fatalf("filled %+v and skipped %v, want %s", h.fills, skips, code)
		}
	}
	h.bot.Least = big.NewInt(20 * dollar) // The profit is 10 USD at the oracle's prices.
	h.venues(map[string]int64{"BTC": 51_000 * dollar, "USDT": dollar})
	if h.round(); len(h.fills) != 1 || !near(bigInt(t, h.fills[0].Profit), 30*dollar, dollar/2) {
		t.Errorf("filled %+v", h.fills)
	}
}

func TestLiquidatorValuesFloatOffersAtVenuePrices(t *testing.T) {
	h := newFloatHunt(t)
	h.venues(map[string]int64{"USDT": dollar})
	h.expect(0, "usdt.eth NO_VENUE_PRICE")
	h.venues(map[string]int64{"USDT": dollar, "ETH": 2_600 * dollar})
	h.expect(0, "usdt.eth UNPROFITABLE")
	h.venues(map[string]int64{"USDT": dollar, "ETH": 2_400 * dollar})
	h.expect(1)
}
