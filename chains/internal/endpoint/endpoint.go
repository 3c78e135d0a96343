// Package endpoint provides HTTP access to a chain node, whether the operator runs it or uses a
// hosted provider. It guarantees that:
//
//   - Callers see only the scheme, host and port of the URL. Providers put API keys in the rest of
//     the URL, which therefore cannot appear in errors or logs.
//   - Requests are delayed when the endpoint asks the client to slow down.
//   - Redirects are not followed.
//
// The adapter decides what to request and how to interpret the response.
package endpoint

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/internal/redact"
)

const (
	// patience is the longest pause for which a request waits before one of its tries.
	patience = 10 * time.Second
	tries    = 4
)

// Address is the URL of a chain node, with its credentials.
type Address struct {
	URL            string
	User, Password string
	Cookie         string // optional file with user:password, which Bitcoin Core rewrites at each start
}

// Endpoint is the HTTP client for one Address.
type Endpoint struct {
	URL    string       // scheme, host and port, for use in requests through Client
	Client *http.Client // sends every request to this endpoint

	secrets   redact.Secrets
	transport *transport
	requests  atomic.Uint64 // sent so far, retries included
}

// New returns an endpoint without contacting it. The timeout applies to each request.
func New(a Address, timeout time.Duration) (*Endpoint, error) {
	u, err := url.Parse(a.URL)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		// The address is not quoted, because it may contain a password.
		return nil, errors.New("the chain node's address must have the form http://host:port or https://host:port")
	}
	if u.User != nil && a.User == "" && a.Password == "" {
		a.User = u.User.Username()
		a.Password, _ = u.User.Password()
	}
	u.User, u.Fragment = nil, ""
	e := &Endpoint{URL: u.Scheme + "://" + u.Host}
	e.secrets.AddURL(a.URL)
	e.secrets.AddLogin(a.User, a.Password)
	e.transport = &transport{to: u, as: a, requests: &e.requests}
	e.Client = &http.Client{
		Timeout: timeout, Transport: e.transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return e, nil
}

// Budget returns a function that reports whether n more requests have been sent to the endpoint
// since Budget was called, by any caller.
func (e *Endpoint) Budget(n uint64) (exhausted func() bool) {
	end := e.requests.Load() + n
	return func() bool { return e.requests.Load() >= end }
}

// Hide removes the endpoint's URL secrets and credentials from an error's text, and limits its length. Some
// providers quote the API key that has exceeded its quota.
func (e *Endpoint) Hide(err error) error {
	if err == nil {
		return nil
	}
	secrets := slices.Clone(e.secrets)
	for _, cookie := range e.transport.sentCookies() {
		user, password, _ := strings.Cut(cookie, ":")
		secrets.AddLogin(user, password)
	}
	return secrets.Hide(err)
}

// RPCError is a chain node's rejection of a JSON-RPC call, as opposed to a failure to reach the node.
type RPCError struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

func (e *RPCError) Error() string {
	return fmt.Sprintf("the chain node returned error %d: %.200s", e.Code, e.Message)
}

// RPCResponse is the body of a JSON-RPC response.
type RPCResponse struct {
	Result json.RawMessage `json:"result"`
	Error  *RPCError       `json:"error"`
}

// RPCRequest returns the HTTP request for a call in a version of JSON-RPC.
func (e *Endpoint) RPCRequest(ctx context.Context, version, method string, params []any) (*http.Request, error) {
	body, err := json.Marshal(map[string]any{"jsonrpc": version, "id": 1, "method": method, "params": append([]any{}, params...)})
	if err != nil {
		return nil, fmt.Errorf("encode: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.URL, bytes.NewReader(body))
	if err == nil {
		req.Header.Set("Content-Type", "application/json")
	}
	return req, err
}

// transport adds the full URL and the credentials to a request, so that the client never sees them.
type transport struct {
	to       *url.URL
	as       Address
	requests *atomic.Uint64

	mu      sync.Mutex
	until   time.Time // the end of the pause that the endpoint asked for
	cookies [2]string // The current and the previous one, with which a request may still be in flight.
}

func (t *transport) sentCookies() [2]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.cookies
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		defer r.Body.Close()
	}
	for try := 1; ; try++ {
		if err := t.turn(r.Context()); err != nil {
			return nil, err
		}
		q := r.Clone(r.Context())
		q.URL, q.Host = t.to, t.to.Host
		if len(r.URL.Path) > 1 { // The API has a path for each kind of request.
			q.URL = t.to.JoinPath(r.URL.Path)
			q.URL.Path = "/" + strings.TrimPrefix(q.URL.Path, "/")
		}
		if r.GetBody != nil {
			body, err := r.GetBody()
			if err != nil {
				return nil, err
			}
			q.Body = body
		}
		user, password, err := t.credentials()
		if err != nil {
			return nil, err
		}
		if user != "" || password != "" {
			q.SetBasicAuth(user, password)
		}
		t.requests.Add(1)
		resp, err := http.DefaultTransport.RoundTrip(q)
		if err != nil {
			return nil, err
		}
		after := resp.Header.Get("Retry-After")
		switch {
		case resp.StatusCode/100 == 3:
			resp.Body.Close()
			where := "elsewhere"
			if to, err := resp.Location(); err == nil {
				where = to.Scheme + "://" + to.Host
			}
			return nil, fmt.Errorf("the endpoint redirects to %s, and redirects are not followed: configure that address instead", where)
		case resp.StatusCode != http.StatusTooManyRequests && (resp.StatusCode != http.StatusServiceUnavailable || after == ""):
			return resp, nil
		}
		if pause := t.rest(after, try); try == tries || pause > patience || r.GetBody == nil {
			return resp, nil
		}
		_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, 4096)) // so that the connection can be used again
		resp.Body.Close()
	}
}

// rest records a pause. It lasts as long as the Retry-After header says, or else doubles with each try.
func (t *transport) rest(after string, try int) time.Duration {
	pause := time.Second << (try - 1)
	if seconds, err := strconv.ParseUint(after, 10, 20); err == nil {
		pause = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(after); err == nil {
		pause = time.Until(at)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if until := time.Now().Add(min(pause, time.Hour)); until.After(t.until) {
		t.until = until
	}
	return pause
}

// turn waits for the end of the current pause. It fails at once if that would take longer than patience.
func (t *transport) turn(ctx context.Context) error {
	t.mu.Lock()
	pause := time.Until(t.until)
	t.mu.Unlock()
	if pause <= 0 {
		return nil
	}
	if pause > patience {
		return fmt.Errorf("the endpoint is rate limiting this node for another %s", pause.Round(time.Second))
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}

// credentials reads the cookie file for every request, because the chain node replaces it when it restarts.
func (t *transport) credentials() (user, password string, err error) {
	if t.as.Cookie == "" {
		return t.as.User, t.as.Password, nil
	}
	b, err := os.ReadFile(t.as.Cookie)
	if err != nil {
		// The path is left out, because people paste the cookie itself in its place.
		return "", "", fmt.Errorf("cannot read cookie_file: %w", errors.Unwrap(err))
	}
	user, password, ok := strings.Cut(strings.TrimSpace(string(b)), ":")
	if !ok {
		return "", "", fmt.Errorf("cookie_file %s must contain user:password", t.as.Cookie)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if cookie := user + ":" + password; cookie != t.cookies[0] {
		t.cookies = [2]string{cookie, t.cookies[0]}
	}
	return user, password, nil
}
