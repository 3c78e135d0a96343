package client_test

import (
	"math/big"
	"net/http"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// floatHunt is a liquidator that supplies only ETH, in a cluster with a float offer.
type floatHunt struct {
	*hunt
	refills []client.Refilled
}

func newFloatHunt(t *testing.T) *floatHunt {
	t.Helper()
	h := &floatHunt{hunt: newHunt(t, apitest.NewWithLowFloats(t))}
	h.bot.OnRefill = func(r client.Refilled) { h.refills = append(h.refills, r) }
	h.feed("eth", 1_000_000_000_000_000_000)
	h.lend(100_000)
	h.Wait(0)
	return h
}

// expect runs a round, and compares the number of all refills and the codes of the new skips.
func (h *floatHunt) expect(refills int, skips ...string) {
	h.t.Helper()
	var got []string
	if err := h.bot.Round(h.ctx, func(client.Liquidated) {}, func(s client.Skipped) { got = append(got, s.FloatOffer+" "+s.Code) }); err != nil {
		h.t.Fatal(err)
	}
	if len(h.refills) != refills || !slices.Equal(got, skips) {
		h.t.Fatalf("refilled %+v and skipped %q, want %d and %q", h.refills, got, refills, skips)
	}
}

func (h *floatHunt) hotFloat() fixed.Int {
	hot, _ := h.View().Vault(ledger.Ethereum, address.RoleHot)
	s, _ := h.View().Senders.Get(hot.Address)
	return s.Float
}

func TestLiquidatorFillsAFloatOfferWithinItsLimits(t *testing.T) {
	h := newFloatHunt(t)
	h.bot.MinDiscountBps = 201
	h.expect(0, "usdt.eth UNPROFITABLE")
	h.bot.MinDiscountBps, h.bot.Least = 200, big.NewInt(dollar)
	h.expect(0) // The reason is the same, and is not reported again.
	h.bot.Least = nil
	before := h.hotFloat()
	h.expect(1)
	r := h.refills[0]
	if grown, _ := fixed.Sub(h.hotFloat(), before); grown.String() != r.Paid || bigInt(t, r.Bought) != h.supplied(h.bot.Account, "usdt.eth") {
		t.Errorf("the float grew by %s after %+v", grown, r)
	}
	h.expect(1)
}

func TestLiquidatorWithoutOnRefillIgnoresFloatOffers(t *testing.T) {
	h := newFloatHunt(t)
	h.bot.OnRefill = nil
	h.before(func(r *http.Request) {
		if r.URL.Path == "/v1/float-offers" {
			t.Error("the liquidator asked for float offers")
		}
	})
	h.expect(0)
}
