package probe

import (
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
)

// meter counts requests, and those to which the endpoint applied its rate limit.
type meter struct {
	next     http.RoundTripper
	requests atomic.Int64
	limited  atomic.Int64
}

// RoundTrip recognizes a rate limit that package endpoint waited out by the number of responses:
// that package repeats a request for no other reason.
func (m *meter) RoundTrip(r *http.Request) (*http.Response, error) {
	var responses atomic.Int64
	trace := &httptrace.ClientTrace{GotFirstResponseByte: func() { responses.Add(1) }}
	resp, err := m.next.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	m.requests.Add(1)
	if responses.Load() > 1 || err == nil && resp.StatusCode == http.StatusTooManyRequests {
		m.limited.Add(1)
	}
	return resp, err
}
