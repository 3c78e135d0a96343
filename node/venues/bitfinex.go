package venues

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// bitfinex uses GET /v2/tickers?symbols=tBTCUSD,tETHUSD. One call covers all assets, because Bitfinex allows
// 90 a minute from one address. Each ticker is a list of the symbol, bid, bid size, ask, ask size, change,
// relative change and last trade, as JSON numbers (docs.bitfinex.com/reference/rest-public-tickers).
func bitfinex(base string) *Venue {
	const bid, ask, last = 1, 3, 7
	pairs := map[string]string{"BTC": "tBTCUSD", "ETH": "tETHUSD", "ICP": "tICPUSD", "LTC": "tLTCUSD", "SOL": "tSOLUSD", "USDC": "tUDCUSD", "USDT": "tUSTUSD"}
	return &Venue{
		minInterval: time.Second,
		url: func(symbol string) (string, bool) {
			p, ok := pairs[symbol]
			return base + "/v2/tickers?symbols=" + p, ok
		},
		all: func(symbols []string) string {
			var asked []string
			for _, s := range symbols {
				asked = append(asked, pairs[s])
			}
			return base + "/v2/tickers?symbols=" + strings.Join(asked, ",")
		},
		parse: func(symbol string, body []byte) (ticker, error) {
			var rows [][]json.RawMessage // The numbers stay text, because a float would not be exact.
			if err := json.Unmarshal(body, &rows); err != nil {
				return ticker{}, fmt.Errorf("decode the response: %w", err)
			}
			for _, r := range rows {
				if len(r) > last && string(r[0]) == `"`+pairs[symbol]+`"` {
					return ticker{Last: string(r[last]), Bid: string(r[bid]), Ask: string(r[ask])}, nil
				}
			}
			return ticker{}, fmt.Errorf("the response has no price for %s", pairs[symbol])
		},
	}
}
