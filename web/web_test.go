package web_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/coffer-network/coffer/web"
)

func serve(t *testing.T, start web.Start) func(method, path, tag string) *httptest.ResponseRecorder {
	t.Helper()
	routes, err := web.Routes(fstest.MapFS{
		"index.html": {Data: []byte("<!doctype html><script type=module src=/_/app.js></script>")},
		"app.js":     {Data: []byte("export {}")},
		"app.css":    {Data: []byte("body{}")},
	}, start)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	for pattern, page := range routes {
		mux.Handle(pattern, page)
	}
	return func(method, path, tag string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest(method, path, nil), httptest.NewRecorder()
		r.Header.Set("If-None-Match", tag)
		mux.ServeHTTP(w, r)
		return w
	}
}

func TestAPageLoadsAndReachesNothingElse(t *testing.T) {
	call := serve(t, web.Start{Nodes: []string{"https://node-1.example.org/", "http://127.0.0.1:7002"}})
	for path, kind := range map[string]string{
		"/": "text/html; charset=utf-8", "/_/app.js": "text/javascript; charset=utf-8", "/_/app.css": "text/css; charset=utf-8", "/_/start.json": "application/json",
	} {
		w := call("GET", path, "")
		for name, want := range map[string]string{
			"Content-Type": kind,
			"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; " +
				"connect-src 'self' https://node-1.example.org http://127.0.0.1:7002; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
			"X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer", "Cross-Origin-Opener-Policy": "same-origin-allow-popups", "Cache-Control": "no-cache",
		} {
			if got := w.Header().Get(name); w.Code != http.StatusOK || got != want {
				t.Errorf("%s: %d, %s is %q, want %q", path, w.Code, name, got, want)
			}
		}
		tag := w.Header().Get("ETag")
		if again := call("GET", path, tag); tag == "" || again.Code != http.StatusNotModified || again.Body.Len() > 0 {
			t.Errorf("%s again with tag %q: %d, %d bytes", path, tag, again.Code, again.Body.Len())
		}
		if head := call("HEAD", path, ""); head.Code != http.StatusOK || head.Body.Len() > 0 {
			t.Errorf("HEAD %s: %d, %d bytes", path, head.Code, head.Body.Len())
		}
	}
	for _, path := range []string{"/_/", "/_/index.html", "/_/none.js", "/index.html"} {
		if w := call("GET", path, ""); w.Code != http.StatusNotFound {
			t.Errorf("%s: %d", path, w.Code)
		}
	}
}

func TestWhatTheAppReadsFirst(t *testing.T) {
	for want, start := range map[string]web.Start{
		`{"nodes":[]}`: {},
		`{"nodes":["http://127.0.0.1:7001"],"pin":{"cluster":"c"}}`: {Nodes: []string{"http://127.0.0.1:7001"}, Pin: map[string]string{"cluster": "c"}},
	} {
		if got := serve(t, start)("GET", "/_/start.json", "").Body.String(); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

// A node's address cannot be used to loosen the Content Security Policy.
func TestAddressesThatNoPolicyCanName(t *testing.T) {
	for _, node := range []string{
		"", "node-1.example.org", "ftp://node-1.example.org", "https://", "https://a.example;script-src *", "https://a.example https://b.example",
		"https://a,b", "https://*", "https://'self'", "http://[::1]:7001", "https://user:hunter2@a.example", "https://a.example/?key=hunter2", "https://a.example:x", "https://a.example\nX: y",
	} {
		_, err := web.Routes(fstest.MapFS{}, web.Start{Nodes: []string{node}})
		if err == nil {
			t.Errorf("%q was taken", node)
		} else if strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: the error shows what opens it: %v", node, err)
		}
	}
}

func TestBuilt(t *testing.T) {
	routes, err := web.Routes(web.Built(), web.Start{})
	if err != nil {
		t.Fatal(err)
	}
	if routes["GET /{$}"] == nil {
		t.Error("there is no page")
	}
	if routes["GET /_/claim.html"] != nil {
		t.Error("nodes serve the guardians' claim page")
	}
	for pattern, file := range web.ClaimRoutes() {
		w := httptest.NewRecorder()
		if file.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil)); w.Body.Len() == 0 {
			t.Errorf("the claim page's file for %s is not built", pattern)
		}
	}
}

func TestNotifierIsAnnouncedAndReachable(t *testing.T) {
	for _, origin := range []string{"https://warnings.example.org", "http://127.0.0.1:7400", "http://localhost:7400"} {
		w := serve(t, web.Start{Notifier: origin + "/coffer/"})("GET", "/_/start.json", "")
		if want := `{"nodes":[],"notifier":"` + origin + `/coffer"}`; w.Body.String() != want {
			t.Errorf("start.json is %s, want %s", w.Body, want)
		}
		if policy := w.Header().Get("Content-Security-Policy"); !strings.Contains(policy, "connect-src 'self' "+origin+";") {
			t.Errorf("the policy does not allow %s: %s", origin, policy)
		}
	}
	for _, bad := range []string{"http://warnings.example.org", "https://a.example;script-src", "https://user:hunter2@a.example", "a.example"} {
		if _, err := web.Routes(fstest.MapFS{}, web.Start{Notifier: bad}); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want an error without the password", bad, err)
		}
	}
}
