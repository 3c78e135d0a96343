package objectstore

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	// queryTimeout is generous, because a server may have to skip many delete markers for one page of a listing.
	queryTimeout = time.Minute
	// maxQueryBytes is twice the size of a page with 1,000 keys of 1,024 bytes, each byte escaped.
	maxQueryBytes = 8 << 20
)

// transport carries the requests of a bucket's client.
type transport struct {
	next            http.RoundTripper
	queryTimeout    time.Duration
	sawDeleteMarker atomic.Bool
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet && r.URL.RawQuery != "" {
		return t.query(r)
	}
	response, err := t.next.RoundTrip(r)
	if err == nil && response.Header.Get("X-Amz-Delete-Marker") == "true" {
		t.sawDeleteMarker.Store(true)
	}
	if err == nil && r.Method != http.MethodGet { // The caller limits an object.
		response.Body = http.MaxBytesReader(nil, response.Body, maxQueryBytes)
	}
	return response, err
}

// query receives a whole response, such as a page of a listing, before it returns. The client repeats
// a request that fails here, whereas it would abandon the listing if a body broke off later.
func (t *transport) query(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithTimeout(r.Context(), t.queryTimeout)
	defer cancel()
	response, err := t.next.RoundTrip(r.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxQueryBytes+1))
	_ = response.Body.Close() // It is only read.
	if err != nil {
		return nil, err
	}
	if len(body) > maxQueryBytes {
		return nil, fmt.Errorf("the response exceeds the limit of %d bytes", maxQueryBytes)
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}
