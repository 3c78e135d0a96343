package venues

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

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
