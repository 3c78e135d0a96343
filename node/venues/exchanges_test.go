package venues

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// round is the shortest time between two rounds of a node's oracle.
const round = 3 * time.Second

// exchange emulates a public venue on a clock that the test moves. It has the real venue's rate
// limit, a market that last traded five minutes ago, and no market for SOL at the moment.
type exchange struct {
	name     string
	url      string
	now      time.Time
	requests []time.Time
	rejected int
}

// perMinute is how many requests each venue allows, or recommends, from one address.
var perMinute = map[string]int{"bitfinex": 90, "bitstamp": 1000, "coinbase": 600, "crypto.com": 6000, "gemini": 60, "kraken": 60}

func newExchange(t *testing.T, name string) *exchange {
	t.Helper()
	x := &exchange{name: name, now: now}
	s := httptest.NewServer(x)
	t.Cleanup(s.Close)
	x.url = s.URL
	return x
}

func (x *exchange) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Date", x.now.UTC().Format(http.TimeFormat))
	x.requests = append(x.requests, x.now)
	if n := len(x.requests) - perMinute[x.name]; n > 0 && x.now.Sub(x.requests[n-1]) < time.Minute {
		x.rejected++
		w.Header().Set("Retry-After", "60")
		w.WriteHeader(http.StatusTooManyRequests)
		return
	}
	asked := strings.ToUpper(r.URL.RequestURI())
	var body string
	switch {
	case x.name == "kraken":
		body = krakenTickers(strings.Split(r.URL.Query().Get("pair"), ","))
	case x.name == "bitfinex":
		var rows []string
		for pair := range strings.SplitSeq(r.URL.Query().Get("symbols"), ",") {
			if pair != "tSOLUSD" {
				rows = append(rows, fmt.Sprintf(`[%q,99,1,101,1,0,0,100,1,1,1]`, pair))
			}
		}
		body = "[" + strings.Join(rows, ",") + "]"
	case strings.Contains(asked, "SOL"):
		w.WriteHeader(http.StatusNotFound)
	case x.name == "coinbase":
		body = fmt.Sprintf(`{"price":"100","bid":"99","ask":"101","time":%q}`, x.now.Add(-5*time.Minute).UTC().Format(time.RFC3339))
	case x.name == "bitstamp":
		body = fmt.Sprintf(`{"last":"100","bid":"99","ask":"101","timestamp":"%d"}`, x.now.Unix())
	case x.name == "crypto.com":
		body = fmt.Sprintf(`{"code":0,"result":{"data":[{"i":%q,"a":"100","b":"99","k":"101","t":%d}]}}`, r.URL.Query().Get("instrument_name"), x.now.UnixMilli())
	case x.name == "gemini":
		symbol := strings.TrimSuffix(strings.TrimPrefix(asked, "/V1/PUBTICKER/"), "USD")
		body = fmt.Sprintf(`{"last":"100","bid":"99","ask":"101","volume":{%q:"1","USD":"100"}}`, symbol)
	}
	_, _ = io.WriteString(w, body)
}

// krakenTickers reports an unavailable pair as an error beside the results for the others.
func krakenTickers(pairs []string) string {
	names := strings.NewReplacer("XBTUSD", "XXBTZUSD", "ETHUSD", "XETHZUSD", "LTCUSD", "XLTCZUSD", "USDTUSD", "USDTZUSD")
	var failed string
	var results []string
	for _, pair := range pairs {
		if pair == "SOLUSD" {
			failed = `"EQuery:Unknown asset pair"`
			continue
		}
		results = append(results, fmt.Sprintf(`%q:{"a":["101"],"b":["99"],"c":["100"]}`, names.Replace(pair)))
	}
	return fmt.Sprintf(`{"error":[%s],"result":{%s}}`, failed, strings.Join(results, ","))
}

// Two nodes behind one address get a recent price of every available asset in every round, and stay
// within the rate limit. Only BTC was listed when they started.
func TestTwoNodesAtEachExchange(t *testing.T) {
	for _, name := range Names() {
		t.Run(name, func(t *testing.T) {
			x := newExchange(t, name)
			nodes := []*Venue{open(t, name, x.url, Client()), open(t, name, x.url, Client())}
			for _, v := range nodes {
				v.Expect([]string{"BTC"})
			}
			for ; x.now.Sub(now) < 90*time.Second; x.now = x.now.Add(round) {
				for _, v := range nodes {
					for _, symbol := range []string{"BTC", "ETH", "ICP", "LTC", "SOL", "USDC", "USDT"} {
						q, err := v.Quote(t.Context(), symbol, x.now)
						if available := symbol != "SOL" && v.Lists(symbol); (err == nil) != available {
							t.Fatalf("%s after %s: %v", symbol, x.now.Sub(now), err)
						}
						if err == nil && (q.Price.String() != "10000000000" || x.now.Sub(q.At) > 10*time.Second) {
							t.Fatalf("%s: %s, %s old", symbol, q.Price, x.now.Sub(q.At))
						}
					}
				}
			}
			if x.rejected > 0 {
				t.Errorf("%d requests were rate limited", x.rejected)
			}
		})
	}
}

func TestPauseAfterRateLimit(t *testing.T) {
	for _, name := range Names() {
		x := newExchange(t, name)
		for range perMinute[name] { // Another program at the same address has used up the limit.
			x.requests = append(x.requests, now)
		}
		v := open(t, name, x.url, Client())
		for ; x.now.Sub(now) < time.Minute; x.now = x.now.Add(round) {
			if _, err := v.Quote(t.Context(), "BTC", x.now); err == nil {
				t.Fatalf("%s: a price despite the rate limit", name)
			}
		}
		if _, err := v.Quote(t.Context(), "BTC", x.now); err != nil || x.rejected != 1 {
			t.Errorf("%s: %d requests were rejected, and after the pause: %v", name, x.rejected, err)
		}
	}
}

func TestReusedResponseKeepsItsTime(t *testing.T) {
	x := newExchange(t, "gemini")
	v := open(t, x.name, x.url, Client())
	for range 2 {
		if q, err := v.Quote(t.Context(), "BTC", x.now); err != nil || !q.At.Equal(now) {
			t.Errorf("the quote is from %s, %v", q.At, err)
		}
		x.now = x.now.Add(round)
	}
}

// Kraken reports a rate limit in the body of a response with status 200.
func TestKrakenRateLimitPauses(t *testing.T) {
	requests := 0
	s := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		requests++
		fmt.Fprint(out, `{"error":["EAPI:Rate limit exceeded"]}`)
	}))
	defer s.Close()
	v, err := At("kraken", s.URL, Client())
	if err != nil {
		t.Fatal(err)
	}
	for round := range 3 {
		_, _ = v.Quote(t.Context(), "BTC", time.Now().Add(time.Duration(round)*3*time.Second))
	}
	if requests != 1 {
		t.Errorf("%d requests within six seconds of a rate limit, want 1", requests)
	}
}
