package venues

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// gemini uses GET /v1/pubticker/btcusd (developer.gemini.com/trading/rest-api/market-data/get-ticker). Only
// the keys of the daily volume identify the market in the response. Its timestamp is not used, because it
// belongs to that volume, which is updated only every few minutes.
func gemini(base string) *Venue {
	pairs := map[string]string{"BTC": "btcusd", "ETH": "ethusd", "LTC": "ltcusd", "SOL": "solusd", "USDC": "usdcusd"}
	return &Venue{
		// Gemini recommends 60 requests a minute from one address and allows 120. Five markets take 30.
		minInterval: 10 * time.Second,
		url: func(symbol string) (string, bool) {
			p, ok := pairs[symbol]
			return base + "/v1/pubticker/" + p, ok
		},
		parse: func(symbol string, body []byte) (ticker, error) {
			var a struct { // json.Number accepts quoted and unquoted numbers.
				Last   json.Number                `json:"last"`
				Bid    json.Number                `json:"bid"`
				Ask    json.Number                `json:"ask"`
				Volume map[string]json.RawMessage `json:"volume"`
			}
			if err := json.Unmarshal(body, &a); err != nil {
				return ticker{}, fmt.Errorf("decode the response: %w", err)
			}
			if a.Volume[symbol] == nil || a.Volume["USD"] == nil {
				return ticker{}, fmt.Errorf("the response has no price for %s in USD", symbol)
			}
			if a.Bid == "" || a.Ask == "" {
				return ticker{}, errors.New("the response lacks a bid or ask")
			}
			return ticker{Last: a.Last.String(), Bid: a.Bid.String(), Ask: a.Ask.String()}, nil
		},
	}
}
