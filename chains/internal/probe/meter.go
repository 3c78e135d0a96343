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
	rejected atomic.Bool // The newest response still asked the client to slow down.
}

// RoundTrip recognizes a rate limit that package endpoint waited out by the number of responses:
// that package repeats a request for no other reason.
func (m *meter) RoundTrip(r *http.Request) (*http.Response, error) {
	var responses atomic.Int64
	trace := &httptrace.ClientTrace{GotFirstResponseByte: func() { responses.Add(1) }}
	resp, err := m.next.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	m.requests.Add(1)
	if err != nil {
		if responses.Load() > 0 { // Without a response, the request may have been held back by an earlier rejection.
			m.rejected.Store(false)
		}
		return nil, err
	}
	rejected := resp.StatusCode == http.StatusTooManyRequests
	m.rejected.Store(rejected)
	if rejected || responses.Load() > 1 {
		m.limited.Add(1)
	}
	return resp, nil
}
