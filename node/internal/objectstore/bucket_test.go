package objectstore

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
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

// listingPage returns a page of a listing with the keys from first to before last. An empty token ends the listing.
func listingPage(first, last int, token string) string {
	var page strings.Builder
	fmt.Fprintf(&page, "<ListBucketResult><IsTruncated>%t</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", token != "", token)
	for i := first; i < last; i++ {
		fmt.Fprintf(&page, "<Contents><Key>%07d</Key></Contents>", i)
	}
	return page.String() + "</ListBucketResult>"
}

func TestListingResumesAtAFailedPage(t *testing.T) {
	for fault, end := range map[string]func(*http.Request){
		"broken":  func(*http.Request) { panic(http.ErrAbortHandler) },
		"stalled": func(r *http.Request) { <-r.Context().Done() },
	} {
		t.Run(fault, func(t *testing.T) {
			var failed atomic.Bool
			s := servedBy(t, func(w http.ResponseWriter, r *http.Request) {
				switch {
				case !r.URL.Query().Has("continuation-token"):
					fmt.Fprint(w, listingPage(0, 1, "next"))
				case failed.Swap(true):
					fmt.Fprint(w, listingPage(1, 2, ""))
				default:
					fmt.Fprint(w, "<ListBucketResult>")
					w.(http.Flusher).Flush()
					end(r)
				}
			})
			s.(*bucket).transport.queryTimeout = time.Second
			wantNames(t, s, "0000000", "0000001")
		})
	}
}

func TestOnlyARepeatingListingHasALimit(t *testing.T) {
	const perPage, total = 10, 1000
	for _, repeats := range []bool{false, true} {
		s := servedBy(t, func(w http.ResponseWriter, r *http.Request) {
			first, _ := strconv.Atoi(r.URL.Query().Get("continuation-token"))
			next := strconv.Itoa(first + perPage)
			if repeats {
				next = strconv.Itoa((first + perPage) % (3 * perPage))
			} else if first+perPage == total {
				next = ""
			}
			fmt.Fprint(w, listingPage(first, first+perPage, next))
		})
		listed := 0
		err := s.List(t.Context(), func(string) error { listed++; return nil })
		if (err != nil) != repeats || !repeats && listed != total {
			t.Errorf("repeats: %t; the listing ended after %d objects with %v", repeats, listed, err)
		}
	}
}

func TestOversizedListingPageIsRejected(t *testing.T) {
	s := servedBy(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, strings.Repeat(" ", maxQueryBytes), listingPage(0, 1, ""))
	})
	if _, err := list(t.Context(), s); err == nil || !strings.Contains(err.Error(), "exceeds the limit") {
		t.Errorf("List returned %v", err)
	}
}
