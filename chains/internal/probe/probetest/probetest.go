// Package probetest helps to test implementations of chains.Diagnoser.
package probetest

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/chains"
)

// Proxy forwards requests to a chain node, records them, and lets a test answer some of them itself.
type Proxy struct {
	URL string

	mu        sync.Mutex
	requests  []string
	intercept func(w http.ResponseWriter, body string) (answered bool)
}

// StartProxy serves on loopback until the test ends.
func StartProxy(t *testing.T, upstream string) *Proxy {
	t.Helper()
	to, err := url.Parse(upstream)
	if err != nil {
		t.Fatal(err)
	}
	p, forward := new(Proxy), httputil.NewSingleHostReverseProxy(to)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // The chain node rejects an incomplete request.
		r.Body = io.NopCloser(bytes.NewReader(body))
		p.mu.Lock()
		p.requests = append(p.requests, string(body))
		answered := p.intercept != nil && p.intercept(w, string(body))
		p.mu.Unlock()
		if !answered {
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	p.URL = server.URL
	return p
}

// Intercept shows every request to f first, in place of any earlier function. nil forwards all.
func (p *Proxy) Intercept(f func(w http.ResponseWriter, body string) (answered bool)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.intercept = f
}

// Refuse answers the requests that match with a JSON-RPC error.
func (p *Proxy) Refuse(code int, message string, match func(body string) bool) {
	p.Intercept(func(w http.ResponseWriter, body string) bool {
		if match(body) {
			fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"error":{"code":%d,"message":%q}}`, code, message)
		}
		return match(body)
	})
}

// Requests returns the bodies of the requests so far that contain a text.
func (p *Proxy) Requests(text string) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.requests), func(body string) bool { return !strings.Contains(body, text) })
}

// Containing matches the requests that contain all of the texts.
func Containing(texts ...string) func(body string) bool {
	return func(body string) bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(body, text) })
	}
}

// Healthy requires that no check failed, and that only the named ones warned.
func Healthy(t *testing.T, findings []chains.Finding, mayWarn ...string) {
	t.Helper()
	for _, f := range findings {
		t.Logf("%s %s: %s", f.Verdict, f.Check, f.Summary)
		if f.Verdict == chains.Failed || f.Verdict == chains.Warning && !slices.Contains(mayWarn, f.Check) {
			t.Errorf("unexpected finding %+v", f)
		}
	}
}

// Expect requires that a check has the verdict and a text in its summary, and returns its finding.
func Expect(t *testing.T, findings []chains.Finding, check string, verdict chains.Verdict, text string) chains.Finding {
	t.Helper()
	for _, f := range findings {
		if f.Check == check && f.Verdict == verdict && strings.Contains(f.Summary, text) && (verdict == chains.Passed) == (f.Advice == "") {
			return f
		}
	}
	t.Errorf("want %s: %s with %q in %+v", check, verdict, text, findings)
	return chains.Finding{}
}

// ReportsEachMissingMethod removes each JSON-RPC method of the adapter in turn, except the optional
// ones, and requires a finding that names it.
func ReportsEachMissingMethod(t *testing.T, p *Proxy, diagnose func() []chains.Finding, optional ...string) {
	t.Helper()
	defer p.Intercept(nil)
	for _, method := range AdapterMethods(t) {
		if slices.Contains(optional, method) {
			continue
		}
		p.Refuse(-32601, "Method not found", Containing(`"`+method+`"`))
		findings := diagnose()
		if !slices.ContainsFunc(findings, func(f chains.Finding) bool {
			return f.Err != nil && strings.Contains(f.Err.Error(), method) && strings.Contains(f.Summary, "method that Coffer needs is missing")
		}) {
			t.Errorf("the adapter uses %s, but Diagnose does not report that it is missing: %+v", method, findings)
		}
	}
}
