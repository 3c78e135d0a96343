package api_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
)

// Nodes of 0.1.0 and 0.2.0 refuse a body with a field that they do not know, and ask for no consent.
func TestConsentDoesNotStopARequestAtANodeOfAnEarlierRelease(t *testing.T) {
	w, _ := openOnAllChains(t, 2)
	node := api.New(w.Cluster, api.Config{History: w.History()})
	earlier := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if bytes.Contains(body, []byte("allowDoubtfulPayee")) {
			body = bytes.Replace(body, []byte("allowDoubtfulPayee"), []byte("unknownField"), 1)
		} else {
			body = bytes.Replace(body, []byte("{"), []byte(`{"allowDoubtfulPayee":true,`), 1)
		}
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		node.ServeHTTP(out, r)
	}))
	defer earlier.Close()
	c, err := client.New(earlier.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, sub := w.signedWithoutConsent(w.payingRequests("sol", offCurve)["payout list"])
	sub.AllowDoubtfulPayee = true
	if r, err := c.Post(w.ctx, sub); err != nil || r.Code != string(ledger.OK) {
		t.Errorf("%+v, %v", r, err)
	}
}
