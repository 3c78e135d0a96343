package liquidation

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

// mockVenue is a price server on the loopback interface, with a key in its URL.
type mockVenue struct {
	url      string
	down     atomic.Bool
	requests atomic.Int32
}

func newMockVenue(t *testing.T, btc string) *mockVenue {
	t.Helper()
	v := &mockVenue{}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		v.requests.Add(1)
		if v.down.Load() {
			panic(http.ErrAbortHandler)
		}
		symbol := path.Base(r.URL.Path)
		fmt.Fprintf(w, `{"asset":%q,"price":%q,"time":%q}`, symbol, map[string]string{"BTC": btc, "USDT": "1"}[symbol], time.Now().Format(time.RFC3339))
	}))
	t.Cleanup(srv.Close)
	v.url = srv.URL + "/hunter2hunter2/{asset}"
	return v
}

func TestVenuePriceIsTheMedianOfACurrentReading(t *testing.T) {
	mocks := []*mockVenue{newMockVenue(t, "90000"), newMockVenue(t, "1"), newMockVenue(t, "40000")}
	sources, err := openVenues([]string{mocks[0].url, mocks[1].url, mocks[2].url})
	if err != nil {
		t.Fatal(err)
	}
	var warnings []string
	p := newVenuePrices(sources, map[string]client.Asset{"btc": {Symbol: "BTC", Pool: true}}, func(s string) { warnings = append(warnings, s) })
	for range 2 {
		if got := p.price(t.Context(), "BTC"); got.String() != "4000000000000" || mocks[0].requests.Load() != 1 {
			t.Fatalf("price %s after %d requests", got, mocks[0].requests.Load())
		}
	}
	for _, v := range mocks {
		v.down.Store(true)
	}
	for range 2 {
		p.read = p.read.Add(-2 * venueReadingAge)
		if got := p.price(t.Context(), "BTC"); got != nil {
			t.Errorf("price %s while no venue responds", got)
		}
	}
	if len(warnings) != 1 || !strings.Contains(warnings[0], "no venue price for BTC") || strings.Contains(warnings[0], "hunter2") {
		t.Errorf("warnings %q", warnings)
	}
}
