package objectstore

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func servedBy(t *testing.T, handler http.HandlerFunc) Store {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return open(t, server.URL+"/bucket", credentialsFile(t, testLogin+"region = eu\naws_session_token = "+testToken))
}

func TestEchoedCredentialsAreRedacted(t *testing.T) {
	s := servedBy(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>rejected %s %s</Message></Error>", testKeyID, testSecret, testToken)
	})
	for method, err := range callAll(t.Context(), s) {
		if err == nil || !strings.Contains(err.Error(), "rejected") {
			t.Errorf("%s returned %v", method, err)
		}
		wantNoSecret(t, err)
	}
}

func TestPlainNotFoundIsNoMissingObject(t *testing.T) {
	wantUnavailable(t, servedBy(t, http.NotFound))
}

// A login page behind a redirect must not count as a successful upload, or receive the session token.
func TestRedirectIsNotFollowed(t *testing.T) {
	var followed atomic.Bool
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { followed.Store(true) }))
	defer other.Close()
	wantUnavailable(t, servedBy(t, http.RedirectHandler(other.URL, http.StatusFound).ServeHTTP))
	if followed.Load() {
		t.Error("the redirect was followed")
	}
}

func TestWebPageIsNoBucket(t *testing.T) {
	s := servedBy(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>Welcome</html>") })
	if put(t.Context(), s, "a", "content") == nil {
		t.Error("Put succeeded although nothing was stored")
	}
}

func TestSilentServer(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s := servedBy(t, func(http.ResponseWriter, *http.Request) {
		cancel()
		<-t.Context().Done()
	})
	if err := put(ctx, s, "a", "content"); !errors.Is(err, context.Canceled) {
		t.Errorf("Put returned %v", err)
	}
}
