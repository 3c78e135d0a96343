package client_test

import (
	"math/big"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestOnlyLiquidationsSpendTheReserve(t *testing.T) {
	const reserve = 15_000_000_000
	h := newOfferHunt(t)
	offerer := h.offering(20_000, 100_000_000, client.OfferTerms{DiscountBps: 100})
	h.borrower(33_000, map[string]uint64{"btc": 100_000_000})
	h.feed("usdt.eth", 20_000_000_000)
	h.bot.Reserve = map[string]*big.Int{"usdt.eth": big.NewInt(reserve)}
	h.round()
	if left := h.supplied(h.bot.Account, "usdt.eth"); len(h.fills) != 1 || left < reserve || left > reserve+10 {
		t.Fatalf("filled %+v, and %d units are left", h.fills, left)
	}
	if _, skips := h.round(); len(h.fills) != 1 || !slices.Equal(skips, []string{offerer[:4] + " RESERVE"}) {
		t.Fatalf("filled %+v, skipped %v", h.fills, skips)
	}
	h.fall(38_000)
	h.believed()
	h.fall(38_000)
	if took, skips := h.round(); len(took) != 1 || bigInt(t, took[0].Repaid) < reserve {
		t.Errorf("took %+v, skipped %v", took, skips)
	}
}

func TestFloatOffersLeaveTheReserve(t *testing.T) {
	h := newFloatHunt(t)
	offers, err := h.bot.Client.FloatOffers(h.ctx)
	if err != nil {
		t.Fatal(err)
	}
	supplied, cost := h.supplied(h.bot.Account, "eth"), bigInt(t, offers.Offers[0].Cost)
	h.bot.Least = big.NewInt(1)
	h.bot.Reserve = map[string]*big.Int{"eth": big.NewInt(supplied)}
	h.expect(0, "usdt.eth RESERVE")
	reserve := supplied - cost/2
	h.bot.Reserve["eth"] = big.NewInt(reserve)
	h.expect(1)
	if left := h.supplied(h.bot.Account, "eth"); left < reserve || left > reserve+cost/50 {
		t.Errorf("%d wei are left with a reserve of %d", left, reserve)
	}
	h.bot.Reserve["eth"] = big.NewInt(1)
	h.expect(2)
}
