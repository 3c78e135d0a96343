package secret

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

// However a request fails, its error names the host but no credentials.
func TestHide(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "/again"+r.URL.RequestURI(), http.StatusFound)
	}))
	defer srv.Close()
	host := strings.TrimPrefix(srv.URL, "http://")
	for what, address := range map[string]string{
		"redirected for ever": "http://keykey:keykey@" + host + "/keykey?k=keykey", "no port": "http://127.0.0.1:0/keykey?k=keykey", "no URL": "http://keykey:keykey@[::1/keykey",
	} {
		r, err := http.NewRequestWithContext(context.Background(), http.MethodGet, address, nil)
		if err == nil {
			_, err = srv.Client().Do(r)
		}
		if err == nil || !strings.Contains(err.Error(), "keykey") {
			t.Fatalf("%s: the library hides it by now: %v", what, err)
		}
		if err = fmt.Errorf("ask: %w", Hide(err)); strings.Contains(err.Error(), "keykey") {
			t.Errorf("%s: %v", what, err)
		}
	}
	for _, address := range []string{"https://keykey:12/34@example.org", "https://keykey#1@example.org", "https://keykey?1@example.org"} {
		if shown := Host(address); strings.Contains(shown, "keykey") {
			t.Errorf("credentials with a reserved character are shown as %s", shown)
		}
	}
	if err := Hide(&url.Error{Op: "Get", URL: "https://[::1]:8/keykey", Err: context.Canceled}); err.Error() != `Get "https://[::1]:8": context canceled` {
		t.Errorf("%v", err)
	}
}
