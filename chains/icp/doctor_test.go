package icp_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp"
	"github.com/coffer-network/coffer/chains/internal/probe/probetest"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

func TestDiagnose(t *testing.T) {
	w := newWorld(t)
	for _, ledger := range []string{icpnode.ICP, token} {
		for range 5 {
			w.fund(t, ledger, vault, 1_000_000)
		}
		if err := w.Archive(ledger, 2); err != nil {
			t.Fatal(err)
		}
	}
	w.pass(70 * time.Second) // No replica still shows the state before these blocks.
	proxy := probetest.StartProxy(t, w.url)
	var skew time.Duration
	now := func() time.Time { return w.now().Add(skew) }
	diagnose := func() []chains.Finding {
		return must(icp.New(icp.Config{Chain: param, Assets: assets, URL: proxy.URL, RootKey: w.RootKey(), Now: now})).Diagnose(t.Context(), nil, now())
	}

	all := diagnose()
	probetest.Healthy(t, all, "rate limit")
	probetest.Expect(t, all, "ckx blocks", chains.Passed, "newest 5 of 5 blocks")
	for _, method := range probetest.AdapterMethods(t) {
		if len(proxy.Requests(method)) == 0 {
			t.Errorf("the adapter uses %s, but Diagnose does not try it", method)
		}
	}
	if len(proxy.Requests("transfer"))+len(proxy.Requests("sender_sig")) > 0 || w.Blocks(icpnode.ICP) != 6 || w.Blocks(token) != 5 {
		t.Error("Diagnose sent a transfer or a signed request")
	}

	block := func(text string) {
		proxy.Intercept(func(out http.ResponseWriter, body string) bool {
			if strings.Contains(body, text) {
				out.WriteHeader(http.StatusNotFound)
			}
			return strings.Contains(body, text)
		})
	}
	block("request_typedcall") // In CBOR, the letter d announces a text of four bytes.
	probetest.Expect(t, diagnose(), "icp balances", chains.Failed, "update calls fail")
	block("icrc3_get_blocks")
	all = diagnose()
	probetest.Expect(t, all, "ckx blocks", chains.Failed, "cannot be read")
	probetest.Expect(t, all, "icp blocks", chains.Passed, "")
	proxy.Intercept(nil)

	skew = 3 * time.Minute // The replica would reject the expiry of a request from this clock, or be found to lag.
	probetest.Expect(t, diagnose(), "icp blocks", chains.Failed, "")
}
