package api_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

type addressRecorder struct {
	api.Backend
	shown []string
}

func (r *addressRecorder) AddressesShown(caller string, account ledger.AccountID) {
	r.shown = append(r.shown, caller+" "+account)
}

func TestBackendLearnsWhichAddressesWereShown(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	backend := &addressRecorder{Backend: w.Cluster}
	h := api.New(backend, api.Config{History: w.History()})
	for _, account := range []string{id, strings.Repeat("0", 32)} {
		r := httptest.NewRequest(http.MethodGet, "/v1/accounts/"+account, nil)
		r.RemoteAddr = "192.0.2.1:1234"
		h.ServeHTTP(httptest.NewRecorder(), r)
	}
	if !slices.Equal(backend.shown, []string{"192.0.2.1 " + id}) {
		t.Errorf("shown: %q", backend.shown)
	}
}
