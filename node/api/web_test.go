package api_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// The app takes no path from the API, so a mistyped API path still gets a problem document.
func TestTheAppTakesNoPathFromTheAPI(t *testing.T) {
	page := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "the app") })
	h := api.New(apitest.New(t), api.Config{Web: map[string]http.Handler{"GET /{$}": page, "GET /_/app.js": page}})
	for _, c := range []struct {
		call   string
		status int
		holds  string
	}{
		{"GET /", 200, "the app"}, {"GET /_/app.js", 200, "the app"}, {"GET /v1/pools", 200, `"pools"`},
		{"GET /_/none.js", 404, "UNKNOWN_PATH"}, {"GET /_/", 404, "UNKNOWN_PATH"}, {"GET /loan", 404, "UNKNOWN_PATH"}, {"GET /v1", 404, "UNKNOWN_PATH"},
		{"POST /", 405, "this path accepts GET"},
	} {
		method, path, _ := strings.Cut(c.call, " ")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(method, path, nil))
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.holds) {
			t.Errorf("%s: %d %s, want %d with %s", c.call, w.Code, w.Body, c.status, c.holds)
		}
	}
}
