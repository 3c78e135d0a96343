package api_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// The listener answers under every loopback name and every name that the operator lists. A metrics scraper has a token
// that is valid only for that purpose.
func TestOperatorsListenerNamesAndScraper(t *testing.T) {
	metrics := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "coffer_up 1\n") })
	h := api.NewOperator(apitest.NewWithKeys(t), api.Config{}, api.Operator{
		Token: "token-1", Metrics: metrics, MetricsToken: "of-the-scraper", Hosts: []string{"host.docker.internal"},
	})
	for _, x := range []struct {
		path, host, token string
		want              int
	}{
		{"/metrics", "127.0.0.2:7171", "token-1", 200}, {"/metrics", "LocalHost:7171", "token-1", 200}, {"/metrics", "[::1]:7171", "token-1", 200},
		{"/metrics", "host.docker.internal:7171", "token-1", 200}, {"/metrics", "docker.internal", "token-1", 403}, {"/metrics", "10.0.0.1", "token-1", 403},
		{"/metrics", "localhost", "of-the-scraper", 200}, {"/v1/node", "localhost", "of-the-scraper", 403}, {"/metrics/", "localhost", "of-the-scraper", 403},
		{"/metrics", "localhost", "", 403}, {"/v1/node", "localhost", "token-1", 200},
	} {
		r := httptest.NewRequest(http.MethodGet, x.path, nil)
		r.Host = x.host
		r.Header.Set("Authorization", "Bearer "+x.token)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != x.want {
			t.Errorf("%s of %s with %s: %d, want %d", x.path, x.host, x.token, w.Code, x.want)
		}
	}
	// Without a scraper's token, an empty token grants no access.
	h = api.NewOperator(apitest.New(t), api.Config{}, api.Operator{Token: "token-1", Metrics: metrics})
	r := httptest.NewRequest(http.MethodGet, "/metrics", nil)
	r.Host = "localhost"
	w := httptest.NewRecorder()
	if h.ServeHTTP(w, r); w.Code != 403 {
		t.Errorf("without any token: %d", w.Code)
	}
}
