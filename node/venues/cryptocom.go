package venues

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// cryptocom uses Crypto.com Exchange's GET /exchange/v1/public/get-tickers?instrument_name=BTC_USD. The
// response is a list, which would contain all markets if no name were given.
func cryptocom(base string) *Venue {
	pairs := map[string]string{"BTC": "BTC_USD", "ETH": "ETH_USD", "ICP": "ICP_USD", "LTC": "LTC_USD", "SOL": "SOL_USD", "USDT": "USDT_USD"}
	return &Venue{
		url: func(symbol string) (string, bool) {
			p, ok := pairs[symbol]
			return base + "/exchange/v1/public/get-tickers?instrument_name=" + p, ok
		},
		parse: func(symbol string, body []byte) (ticker, error) {
			var a struct {
				Code   int `json:"code"`
				Result struct {
					Data []struct {
						Market string `json:"i"`
						Last   string `json:"a"`
						Bid    string `json:"b"`
						Ask    string `json:"k"`
						Millis int64  `json:"t"`
					} `json:"data"`
				} `json:"result"`
			}
			if err := json.Unmarshal(body, &a); err != nil {
				return ticker{}, fmt.Errorf("decode the response: %w", err)
			}
			if a.Code != 0 {
				return ticker{}, fmt.Errorf("the venue returned error %d", a.Code)
			}
			if len(a.Result.Data) != 1 || a.Result.Data[0].Market != pairs[symbol] {
				return ticker{}, fmt.Errorf("the response has no price for %s", pairs[symbol])
			}
			t := a.Result.Data[0]
			if t.Bid == "" || t.Ask == "" || t.Millis <= 0 {
				return ticker{}, errors.New("the response lacks a bid, ask or time")
			}
			return ticker{Last: t.Last, Bid: t.Bid, Ask: t.Ask, At: time.UnixMilli(t.Millis)}, nil
		},
	}
}
