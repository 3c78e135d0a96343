package venues

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// kraken is GET /0/public/Ticker?pair=XBTUSD,ETHUSD: one call for all assets, since it counts
// calls by their address, and one a second is safe. It answers under the pair's own
// name, which differs from the one asked for where the asset is an old one; an
// error comes with status 200.
func kraken(base string) *Venue {
	pairs := map[string]struct{ asked, answered string }{
		"BTC": {"XBTUSD", "XXBTZUSD"}, "ETH": {"ETHUSD", "XETHZUSD"}, "ICP": {"ICPUSD", "ICPUSD"}, "LTC": {"LTCUSD", "XLTCZUSD"},
		"SOL": {"SOLUSD", "SOLUSD"}, "USDC": {"USDCUSD", "USDCUSD"}, "USDT": {"USDTUSD", "USDTZUSD"},
	}
	return &Venue{
		minInterval: time.Second,
		url: func(symbol string) (string, bool) {
			p, ok := pairs[symbol]
			return base + "/0/public/Ticker?pair=" + p.asked, ok
		},
		all: func(symbols []string) string {
			var asked []string
			for _, s := range symbols {
				asked = append(asked, pairs[s].asked)
			}
			return base + "/0/public/Ticker?pair=" + strings.Join(asked, ",")
		},
		throttled: func(body []byte) bool {
			var a struct {
				Error []string `json:"error"`
			}
			return json.Unmarshal(body, &a) == nil && slices.ContainsFunc(a.Error, func(e string) bool {
				return strings.Contains(e, "Rate limit exceeded") || strings.Contains(e, "Too many requests") || strings.HasPrefix(e, "EService:Throttled")
			})
		},
		parse: func(symbol string, body []byte) (ticker, error) {
			var a struct {
				Error  []string                   `json:"error"`
				Result map[string]json.RawMessage `json:"result"`
			}
			if err := json.Unmarshal(body, &a); err != nil {
				return ticker{}, fmt.Errorf("decode the response: %w", err)
			}
			// Errors about some pairs come together with the results for the others.
			raw, ok := a.Result[pairs[symbol].answered]
			if !ok && len(a.Error) > 0 {
				return ticker{}, fmt.Errorf("the venue returned the error %.80q", a.Error[0])
			}
			var r struct {
				Ask  []string `json:"a"` // price, whole lots, lots
				Bid  []string `json:"b"`
				Last []string `json:"c"` // price, volume
			}
			if json.Unmarshal(raw, &r) != nil || len(r.Ask) == 0 || len(r.Bid) == 0 || len(r.Last) == 0 {
				return ticker{}, fmt.Errorf("the response has no price for %s", pairs[symbol].answered)
			}
			return ticker{Last: r.Last[0], Bid: r.Bid[0], Ask: r.Ask[0]}, nil
		},
	}
}
