package api_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// oldCertificate is a node whose newest certificate stays the same.
type oldCertificate struct {
	*apitest.Cluster
	newest ledger.Certificate
}

func (n oldCertificate) Certificate(height uint64) (ledger.Certificate, []ledger.Header, bool) {
	return n.newest, nil, n.newest.Approval.Height >= height
}

func TestProofUnderALaggingCertificate(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	w.Tick(time.Minute)
	certificate, _, _ := w.Certificate(0)
	terms, _ := returningTerms(w.wallet)
	check(w.client.SubmitUnsigned(w.ctx, check(w.client.PrepareUnsignedLoan(w.ctx, terms))(t)))(t)
	if w.Tick(2 * time.Second); w.View().RootHeight <= certificate.Approval.Height {
		t.Fatal("no root followed the certificate")
	}
	node := httptest.NewServer(api.New(oldCertificate{w.Cluster, certificate}, api.Config{}))
	defer node.Close()
	w.url = node.URL
	if status, _, r := w.get("/v1/accounts/" + id + "/proof"); status != http.StatusOK || r["rootHeight"] != float64(certificate.Approval.RootHeight) {
		t.Errorf("got %d %v, want a proof at height %d", status, r, certificate.Approval.RootHeight)
	}
}
