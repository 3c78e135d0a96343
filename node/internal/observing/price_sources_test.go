package observing

import (
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/config"
	"github.com/coffer-network/coffer/node/venues"
)

func TestPriceSourcesReportHealthWithoutAddresses(t *testing.T) {
	now := time.Now()
	server := market(t, now)
	f := testFeed(t, server.Client(), server.URL+"/50000/{asset}?key=secret", server.URL+"/garbage/{asset}?key=secret")
	if _, err := f.median(context.Background(), "BTC", now); err == nil {
		t.Fatal("one source was enough for a price")
	}
	got := f.health.report()
	want := []client.PriceSource{
		{Name: "price server 1", Quoting: []string{"BTC"}, Failing: []string{}},
		{Name: "price server 2", Quoting: []string{}, Failing: []string{"BTC"}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	text, err := json.Marshal(got)
	if err != nil || strings.Contains(string(text), "127.0.0.1") || strings.Contains(string(text), "secret") {
		t.Errorf("the report reveals an endpoint: %s (error: %v)", text, err)
	}
}

func TestPriceSourcesFollowTheLatestRequest(t *testing.T) {
	c := config.Config{Venues: []string{"kraken"}, Prices: []string{"http://127.0.0.1:1/{asset}"}}
	opened, err := config.OpenVenues(c, http.DefaultClient)
	if err != nil || len(opened) != 2 || opened[0].Name() != "kraken" {
		t.Fatalf("public venues must come first: %v (error: %v)", opened, err)
	}
	h := newSourceHealth(c)
	h.record(0, "BTC", context.DeadlineExceeded)
	h.record(0, "BTC", nil)
	h.record(0, "ETH", nil)
	h.record(0, "ETH", context.DeadlineExceeded)
	h.record(0, "ICP", venues.ErrNotListed)
	want := []client.PriceSource{
		{Name: "kraken", Quoting: []string{"BTC"}, Failing: []string{"ETH"}},
		{Name: "price server 1", Quoting: []string{}, Failing: []string{}},
	}
	if got := h.report(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
