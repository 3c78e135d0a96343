package api_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestOffersAreRendered(t *testing.T) {
	handler := api.New(apitest.NewWithKeys(t), api.Config{})
	const borrower = "5f0c9a1e7b3d2c445f0c9a1e7b3d2c44"
	for want, ask := range map[string]client.RenderRequest{
		`Discount: 1.50%\nMin price: 30000.000000 USDT\nTrigger health factor: 1.15\nTarget health factor: 1.40`: {
			Action: "Repay with collateral", DiscountBps: 150, MinPrice: "30000000000", Trigger: "1.15", Target: "1.4",
		},
		`Min price: 0.000000 USDT\nTrigger health factor: none`:         {Action: "Repay with collateral"},
		`Collateral pool: btc\nBorrower: ` + borrower + `\nOffer: 7\nA`: {Action: "Fill offer", Borrower: borrower, Offer: 7},
		`Action: Cancel offer\nOffer: 7\n`:                              {Action: "Cancel offer", Offer: 7},
		"needs both a trigger and a target":                             {Action: "Repay with collateral", Trigger: "1.15"},
		"targetHealthFactor: health factor":                             {Action: "Repay with collateral", Trigger: "1.15", Target: "high"},
		"expected base units":                                           {Action: "Repay with collateral", MinPrice: "1.5"},
	} {
		ask.Amount, ask.Pool, ask.CollateralPool, ask.Signer = "max", "usdt.eth", "btc", "eip155:1337:0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
		body, err := json.Marshal(ask)
		if err != nil {
			t.Fatal(err)
		}
		r := httptest.NewRequest(http.MethodPost, "http://localhost/v1/requests/render", bytes.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		if handler.ServeHTTP(w, r); !strings.Contains(w.Body.String(), want) {
			t.Errorf("%d %s, want %s", w.Code, w.Body, want)
		}
	}
}

func refusedAboutOffers(t *testing.T, reached map[ledger.Code]bool) {
	s := newScene(t, reached, apitest.NewWithKeys(t))
	btc, eth := s.wallet.SignerBTC(), s.wallet.SignerETH()
	borrower, filler := s.account(btc, "btc", 100_000_000), s.account(eth, "usdt.eth", 100_000_000_000)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := s.client.Borrow(s.ctx, btc, borrower, client.Payout{Pool: "usdt.eth", Amount: "30000000000", To: payee})
	check(err)
	s.Settle()
	offer := func(terms client.OfferTerms) address.Command {
		terms.Pool, terms.CollateralPool, terms.Amount = "usdt.eth", "btc", "max"
		cmd, err := terms.Command(s.grammar, time.Unix(int64(s.View().Time()), 0))
		check(err)
		return cmd
	}
	submit := func(cmd address.Command) uint64 {
		cmd.Signer = btc.ID()
		a, err := s.client.Prepare(s.ctx, cmd)
		check(err)
		r, err := s.client.Submit(s.ctx, btc, a)
		check(err)
		return r.LogIndex
	}
	refuseFill := func(id uint64, r refusal) {
		a, err := s.client.PrepareFill(s.ctx, eth.ID(), filler, client.Offer{ID: id, Account: borrower, Pool: "usdt.eth", CollateralPool: "btc"}, "max")
		check(err)
		r.account, r.by, r.cmd = filler, eth, a.Command
		s.refuse(r)
	}
	s.refuse(refusal{account: borrower, by: btc, cmd: offer(client.OfferTerms{DiscountBps: 501}), code: ledger.DiscountTooHigh, limit: "500", found: "501"})
	s.refuse(refusal{account: borrower, by: btc, cmd: offer(client.OfferTerms{Expires: time.Unix(1, 0)}), code: ledger.OfferExpiry})
	refuseFill(1, refusal{code: ledger.UnknownOffer})
	refuseFill(submit(offer(client.OfferTerms{Trigger: 115, Target: 140})), refusal{code: ledger.NotTriggered, limit: "1150000000000000000"})
	refuseFill(submit(offer(client.OfferTerms{DiscountBps: 100, MinPrice: "49500000001"})), refusal{code: ledger.PriceLimit, limit: "49500000001", found: "49500000000"})
	var last uint64
	for range ledger.MaxAccountOffers - 2 {
		last = submit(offer(client.OfferTerms{DiscountBps: 100}))
	}
	s.refuse(refusal{account: borrower, by: btc, cmd: offer(client.OfferTerms{}), code: ledger.OfferLimit, limit: "8", found: "8"})
	for _, wait := range []time.Duration{15 * time.Second, 601 * time.Second} { // The second round is no jump any more.
		s.Tick(wait)
		s.Prices(map[string]uint64{"btc": 30_100, "eth": 2_500, "usdt.eth": 1})
	}
	refuseFill(last, refusal{code: ledger.LowersHealth})
	submit(address.Command{Action: address.ActionRequirePayoutList, On: true})
	refuseFill(last, refusal{code: ledger.Timelock})
}
