package icp_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp"
	"github.com/coffer-network/coffer/chains/internal/probe/probetest"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// The interface specification makes root_key optional in a gateway's status.
func TestStatusWithoutRootKey(t *testing.T) {
	w := newWorld(t)
	w.fund(t, token, vault, 1_000_000)
	pinning := func(key []byte) *icp.Chain {
		return must(icp.New(icp.Config{Chain: param, Assets: assets, URL: w.url + "/keyless", RootKey: key, Now: w.now}))
	}
	isOtherNetwork := func(err error) bool { return errors.As(err, new(*chains.NetworkError)) }

	if err := pinning(w.RootKey()).Reach(t.Context()); err != nil {
		t.Fatal(err)
	}
	probetest.Healthy(t, pinning(w.RootKey()).Diagnose(t.Context(), nil, w.now()), "rate limit")
	e := w.eye(t)
	if ok, err := pinning(w.RootKey()).Confirms(t.Context(), e.view, e.look(t)); !ok {
		t.Errorf("the gateway does not confirm the newest block: %v", err)
	}

	for name, key := range map[string][]byte{"main": nil, "private": must(icpnode.New(icpnode.Config{Seed: []byte("other")})).RootKey()} {
		if err := pinning(key).Reach(t.Context()); !isOtherNetwork(err) {
			t.Errorf("with the key of a %s network: %v", name, err)
		}
		if all := pinning(key).Diagnose(t.Context(), nil, w.now()); len(all) != 1 || !isOtherNetwork(all[0].Err) {
			t.Errorf("with the key of a %s network: %+v", name, all)
		}
	}

	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/status") {
			return false
		}
		out.WriteHeader(http.StatusBadGateway)
		return true
	})
	if err := pinning(w.RootKey()).Reach(t.Context()); !errors.Is(err, chains.ErrTransport) {
		t.Errorf("with a gateway that shows no certificate: %v", err)
	}

	// A gateway that lags is still on the right network.
	var old *httptest.ResponseRecorder
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/status") {
			return false
		}
		if old == nil {
			old = httptest.NewRecorder()
			w.Node.ServeHTTP(old, r)
			w.pass(time.Hour)
		}
		_, _ = out.Write(old.Body.Bytes())
		return true
	})
	if err := pinning(w.RootKey()).Reach(t.Context()); err != nil {
		t.Errorf("with an old certificate: %v", err)
	}
}
