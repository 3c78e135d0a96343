package api_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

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
		"want base units":                                               {Action: "Repay with collateral", MinPrice: "1.5"},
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
