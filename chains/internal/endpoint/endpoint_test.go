package endpoint

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func at(t *testing.T, a Address) *Endpoint {
	t.Helper()
	e, err := New(a, 20*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func post(e *Endpoint) (status int, body string, err error) {
	resp, err := e.Client.Post(e.URL, "application/json", strings.NewReader("question"))
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(b), err
}

// Requests reach the full URL with the right credentials, but the client never sees either, and so cannot put
// them into an error.
func TestAddress(t *testing.T) {
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		b, _ := io.ReadAll(r.Body)
		io.WriteString(w, strings.Join([]string{r.URL.RequestURI(), user, password, string(b)}, " "))
	})
	plain, six := httptest.NewServer(echo), httptest.NewUnstartedServer(echo)
	defer plain.Close()
	urls := map[string]string{plain.URL: "an IPv4 address"}
	if l, err := net.Listen("tcp", "[::1]:0"); err == nil {
		six.Listener.Close()
		six.Listener = l
		six.Start()
		defer six.Close()
		urls[six.URL] = "an IPv6 address"
	}
	cookie := filepath.Join(t.TempDir(), ".cookie")
	for base, what := range urls {
		for _, x := range []struct {
			a    Address
			want string
		}{
			{Address{URL: base}, "/   question"},
			{Address{URL: base + "/v2/secretsecret?key=secretsecret"}, "/v2/secretsecret?key=secretsecret   question"},
			{Address{URL: strings.Replace(base, "//", "//us:p%40ss%2F1@", 1) + "/a"}, "/a us p@ss/1 question"},
			{Address{URL: base, User: "us", Password: "p@ss/1"}, "/ us p@ss/1 question"},
			{Address{URL: base, Cookie: cookie}, "/ __cookie__ first question"},
			{Address{URL: base, Cookie: cookie}, "/ __cookie__ second question"},
		} {
			if x.a.Cookie != "" { // The node rewrites it at each start.
				if err := os.WriteFile(cookie, []byte("__cookie__:"+strings.Fields(x.want)[2]+"\n"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			e := at(t, x.a)
			if _, got, err := post(e); err != nil || strings.TrimSpace(got) != strings.TrimSpace(x.want) || e.URL != base {
				t.Errorf("%s, %+v: %q, %v; known as %s", what, x.a, got, err, e.URL)
			}
		}
	}
	for _, url := range []string{"", "127.0.0.1:8332", "ws://127.0.0.1", "http://", "http://secretsecret@[::1", "http://::1:secretsecret"} {
		if _, err := New(Address{URL: url}, 0); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", url, err)
		}
	}
}

// No error contains more of the URL than its scheme, host and port, even if the endpoint repeats the credentials.
func TestErrorsHoldNoKey(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "https://elsewhere.example"+r.URL.RequestURI(), http.StatusMovedPermanently)
	}))
	gone := httptest.NewServer(nil)
	gone.Close()
	defer srv.Close()
	for _, base := range []string{srv.URL, gone.URL} {
		e := at(t, Address{URL: strings.Replace(base, "//", "//secretuser:secretpass@", 1) + "/v2/secretpath?key=secret%2Fquery"})
		_, _, err := post(e)
		if err == nil || strings.Contains(err.Error(), "secret") || !strings.Contains(err.Error(), base) {
			t.Errorf("%v", err)
		}
		if base == srv.URL && !strings.Contains(err.Error(), "https://elsewhere.example,") {
			t.Errorf("where to is not said: %v", err)
		}
		if err := e.Hide(errors.New(strings.Repeat("<html>", 1000))); len(err.Error()) > 600 {
			t.Errorf("a page of %d bytes", len(err.Error()))
		}
		said := errors.New("secretpath of secretuser had its share: secret/query, secret%2Fquery, secretpass")
		if err := e.Hide(said); strings.Contains(err.Error(), "secret") || !errors.Is(err, said) {
			t.Errorf("%v", err)
		}
	}
}

// A rate-limited request is retried after the time that the endpoint names, and not before.
func TestPatience(t *testing.T) {
	var calls []time.Time
	var after string
	status, refuse := http.StatusTooManyRequests, 1
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		if calls = append(calls, time.Now()); len(calls) <= refuse {
			if after != "" {
				w.Header().Set("Retry-After", after)
			}
			w.WriteHeader(status)
			return
		}
		_, _ = w.Write(b)
	}))
	defer srv.Close()
	for _, x := range []struct {
		status int
		after  string
	}{{429, "1"}, {429, ""}, {503, "1"}} {
		calls, status, after = nil, x.status, x.after
		got, body, err := post(at(t, Address{URL: srv.URL}))
		if err != nil || got != 200 || body != "question" || len(calls) != 2 || calls[1].Sub(calls[0]) < 900*time.Millisecond {
			t.Errorf("%+v: %d %q %v after %d questions", x, got, body, err, len(calls))
		}
	}
	calls, status, after = nil, 429, "3600"
	e := at(t, Address{URL: srv.URL})
	if got, _, err := post(e); err != nil || got != 429 {
		t.Errorf("an hour: %d, %v", got, err)
	}
	if _, _, err := post(e); err == nil || !strings.Contains(err.Error(), "1h0m0s") || len(calls) != 1 {
		t.Errorf("within that hour: %v after %d questions", err, len(calls))
	}
}

// A request's path is appended to the path of the endpoint's URL.
func TestPathOfAQuestion(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.URL.RequestURI()) }))
	defer srv.Close()
	for address, want := range map[string]string{
		srv.URL: "/api/v2/status", srv.URL + "/": "/api/v2/status", srv.URL + "/secretsecret?key=1": "/secretsecret/api/v2/status?key=1",
	} {
		e := at(t, Address{URL: address})
		resp, err := e.Client.Get(e.URL + "/api/v2/status")
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || string(got) != want {
			t.Errorf("%s: %s, %v; want %s", address, got, err, want)
		}
	}
}

// Servers shorten the keys that they quote, and proxies repeat the request's headers.
func TestErrorsHoldNoPartOfASecret(t *testing.T) {
	const key, password = "Zq81xK0wTr55LmnB3vYd", "7f3ac09be1d24468aa50"
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		io.WriteString(w, "denied: "+r.URL.Path[:len(r.URL.Path)*3/4]+"… "+user+":"+password+" "+r.Header.Get("Authorization"))
	}))
	defer srv.Close()
	cookie := filepath.Join(t.TempDir(), ".cookie")
	if err := os.WriteFile(cookie, []byte("__cookie__:"+password), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		address Address
		want    string
	}{
		"a shortened key":  {Address{URL: srv.URL + "/" + key}, "denied: /xxxxx… : "},
		"a password":       {Address{URL: srv.URL, User: "operator", Password: password}, "denied: … xxxxx:xxxxx Basic xxxxx"},
		"a short password": {Address{URL: srv.URL, User: "us", Password: "s3cr"}, "denied: … xxxxx:xxxxx Basic xxxxx"},
		"a cookie":         {Address{URL: srv.URL, Cookie: cookie}, "denied: … xxxxx:xxxxx Basic xxxxx"},
	} {
		e := at(t, tc.address)
		_, body, err := post(e)
		if err != nil {
			t.Fatal(err)
		}
		if got := e.Hide(errors.New(body)).Error(); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
