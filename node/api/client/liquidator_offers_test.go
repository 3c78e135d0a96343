package client_test

import (
	"fmt"
	"math/big"
	"net/http"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// offerHunt is a liquidator that fills offers, with what it has filled.
type offerHunt struct {
	*hunt
	fills []client.Filled
}

func newOfferHunt(t *testing.T) *offerHunt {
	t.Helper()
	h := &offerHunt{hunt: newHunt(t, apitest.NewWithKeys(t))}
	h.bot.OnFill = func(f client.Filled) { h.fills = append(h.fills, f) }
	h.lend(100_000)
	return h
}

// offering opens an account that owes USDT against BTC, and offers to repay with them.
func (h *offerHunt) offering(usdt, sats uint64, terms client.OfferTerms) string {
	h.t.Helper()
	signer, id := h.person(map[string]uint64{"btc": sats})
	c := h.bot.Client
	if _, err := c.Borrow(h.ctx, signer, id, client.Payout{Pool: "usdt.eth", Amount: fmt.Sprint(usdt * 1_000_000), To: payee}); err != nil {
		h.t.Fatal(err)
	}
	h.Settle()
	terms.Pool, terms.CollateralPool, terms.Amount = "usdt.eth", "btc", "max"
	a, err := c.PrepareOffer(h.ctx, signer.ID(), id, terms)
	if err == nil {
		_, err = c.Submit(h.ctx, signer, a)
	}
	if err != nil {
		h.t.Fatal(err)
	}
	return id
}

// From the second step on, 5% of the first price is a jump, which the oracle accepts only later.
func TestStandingOfferSurvivesAFallOf30Percent(t *testing.T) {
	h := newOfferHunt(t)
	standing := client.OfferTerms{DiscountBps: 50, Trigger: 115, Target: 140}
	large, small := h.offering(33_000, 100_000_000, standing), h.offering(165, 500_000, standing)
	unprotected := h.borrower(33_000, map[string]uint64{"btc": 100_000_000})
	h.feed("usdt.eth", 100_000_000_000)
	var liquidated []string
	round := func() {
		took, _ := h.round()
		for _, l := range took {
			liquidated = append(liquidated, l.Borrower)
		}
	}
	for usd := uint64(47_500); usd >= 35_000; usd -= 2_500 {
		h.fall(usd)
		round()
		h.believed()
		h.fall(usd)
		round()
		for _, id := range []string{large, small} {
			if health, _ := h.View().Health(id); bigInt(t, health.HF.String()) < 1.15e18 {
				t.Fatalf("at %d USD the health factor of %s is %s", usd, id, ledger.DisplayHF(health.HF))
			}
		}
	}
	if got := slices.Compact(liquidated); !slices.Equal(got, []string{unprotected}) {
		t.Errorf("liquidated %v, want only %s", got, unprotected)
	}
	if len(h.fills) != 4 {
		t.Errorf("fills %+v, want two for each borrower", h.fills)
	}
}

func TestLiquidatorFillsAnOfferBeforeItLiquidates(t *testing.T) {
	h := newOfferHunt(t)
	h.offering(33_000, 100_000_000, client.OfferTerms{DiscountBps: 100, Trigger: 115, Target: 140})
	h.feed("usdt.eth", 100_000_000_000)
	h.fall(38_000)
	h.believed()
	h.fall(38_000)
	if took, _ := h.round(); len(took) != 0 || len(h.fills) != 1 {
		t.Errorf("liquidated %+v, filled %+v", took, h.fills)
	}
}

func TestLiquidatorFillsWhatItCanAffordAndGainsFrom(t *testing.T) {
	h := newOfferHunt(t)
	free := h.offering(1_000, 10_000_000, client.OfferTerms{})
	paying := h.offering(1_000, 10_000_000, client.OfferTerms{DiscountBps: 10})
	h.feed("usdt.eth", 995_000_000) // All of it would leave less of the offer than a partial fill must.
	onFill := h.bot.OnFill
	h.bot.OnFill = nil
	if _, skips := h.round(); len(skips) != 0 || h.owed(paying) < 1_000_000_000 {
		t.Fatalf("without OnFill: skipped %v, %d are owed", skips, h.owed(paying))
	}
	h.bot.OnFill = onFill
	_, skips := h.round()
	if len(h.fills) != 1 || !near(h.owed(paying), 11_000_000, 10_000) || !slices.Equal(skips, []string{free[:4] + " UNPROFITABLE"}) {
		t.Fatalf("filled %+v, skipped %v, %d are owed", h.fills, skips, h.owed(paying))
	}
	if f := h.fills[0]; f.Borrower != paying || bigInt(t, f.Gained) != h.supplied(h.bot.Account, "btc") || !near(bigInt(t, f.Profit), 99*dollar/100, dollar/100) {
		t.Errorf("fill %+v", f)
	}
	if _, skips := h.round(); slices.Contains(skips, free[:4]+" UNPROFITABLE") {
		t.Errorf("said again: %v", skips)
	}
}

// Anybody can fill the pages of the list with offers that are not worth filling.
func TestLiquidatorFindsTheOfferOfABorrowerOnALaterPage(t *testing.T) {
	h := newOfferHunt(t)
	for range 2 {
		h.offering(33_000, 100_000_000, client.OfferTerms{DiscountBps: 100, Trigger: 115, Target: 140})
	}
	h.feed("usdt.eth", 100_000_000_000)
	h.fall(38_000)
	h.believed()
	h.fall(38_000)
	h.before(func(r *http.Request) {
		if r.URL.Path == "/v1/offers" {
			r.URL.RawQuery = "limit=1"
		}
	})
	if took, _ := h.round(); len(took) != 0 || len(h.fills) != 2 {
		t.Errorf("liquidated %+v, filled %+v", took, h.fills)
	}
}

// A discount of 0.01% must not buy up the supply that liquidations need.
func TestLiquidatorKeepsItsSupplyFromOffersWithATinyDiscount(t *testing.T) {
	h := newOfferHunt(t)
	h.bot.MinDiscountBps = 50
	h.offering(20_000, 100_000_000, client.OfferTerms{DiscountBps: 1})
	h.borrower(33_000, map[string]uint64{"btc": 100_000_000})
	h.feed("usdt.eth", 20_000_000_000)
	h.round()
	h.fall(38_000)
	h.believed()
	h.fall(38_000)
	took, skips := h.round()
	if len(h.fills) != 0 {
		t.Errorf("filled %+v; after the fall it liquidated %+v and skipped %v", h.fills, took, skips)
	}
}

// Under a target health factor the bot liquidates once, reports what was really repaid, and
// then leaves the borrower alone.
func TestLiquidatorStopsAtTheTarget(t *testing.T) {
	h := newHunt(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Params.TargetHF = fixed.MustParse("1100000000000000000") }))
	h.lend(60_000)
	alice := h.borrower(30_000, map[string]uint64{"btc": 100_000_000})
	h.feed("usdt.eth", 60_000_000_000)
	h.fall(37_000)
	h.believed()
	before := h.owed(alice)
	took, skips := h.round()
	if len(took) != 1 || len(skips) != 0 || !near(bigInt(t, took[0].Repaid), before-h.owed(alice), 1_000) {
		t.Fatalf("took %+v, skipped %v; the debt fell by %d", took, skips, before-h.owed(alice))
	}
	if health, _ := h.View().Health(alice); ledger.DisplayHF(health.HF) != "1.10" {
		t.Errorf("health factor %s", ledger.DisplayHF(health.HF))
	}
}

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
