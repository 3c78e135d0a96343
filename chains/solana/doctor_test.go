package solana

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/probe/probetest"
	node "github.com/coffer-network/coffer/testnet/solana"
)

func TestDiagnose(t *testing.T) {
	now := time.Now()
	w := open(t)
	// The test prunes the history, so it has a node of its own.
	own, stop, err := node.Start(t.Context(), "--slot", "0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	proxy := probetest.StartProxy(t, own)
	w.cfg.URL = proxy.URL
	w.chain = w.adapter()
	var cursor chains.Cursor
	w.watch(chains.View{Floats: []string{signerOf(w.hot).Address}}, &cursor)
	w.mine(window + 100)
	for range 3 {
		w.giveToken(signerOf(w.hot).Address, 1)
	}
	w.mine(5)
	diagnose := func() []chains.Finding { return w.adapter().Diagnose(t.Context(), cursor, now) }

	all := diagnose()
	probetest.Healthy(t, all)
	probetest.Expect(t, all, "transactions", chains.Passed, "decoded 3 ")
	if sent := proxy.Requests("sendTransaction"); len(sent) != 1 || !strings.Contains(sent[0], `["AA==",`) {
		t.Errorf("broadcasts: %q", sent)
	}
	probetest.ReportsEachMissingMethod(t, proxy, diagnose)

	var newest []json.RawMessage
	w.ask(&newest, "getSignaturesForAddress", w.mint(), map[string]any{"limit": 2})
	proxy.Intercept(func(out http.ResponseWriter, body string) bool {
		return probetest.Containing("getSignaturesForAddress", `"limit":1000`)(body) && json.NewEncoder(out).Encode(map[string]any{"result": newest}) == nil
	})
	probetest.Expect(t, diagnose(), "pages", chains.Warning, "silently shortens a page of 1000 signatures to 2")
	proxy.Refuse(codeNoHistory, "Transaction history is not available from this node", probetest.Containing("getSignaturesForAddress"))
	probetest.Expect(t, diagnose(), "transactions", chains.Failed, "no transaction history")
	proxy.Intercept(nil)

	w.ask(new(any), "node_configure", map[string]int{"accounts": 5, "signatures": 100, "rate": 3, "keep": window + 50})
	all = diagnose()
	probetest.Expect(t, all, "accounts", chains.Warning, "accepts 3 accounts in one call, but not 100")
	probetest.Expect(t, all, "pages", chains.Warning, "accepts 62 signatures")
	probetest.Expect(t, all, "rate limit", chains.Warning, "")
	probetest.Expect(t, all, "history", chains.Failed, "the node stopped at slot")
	cursor = nil
	all = diagnose()
	probetest.Expect(t, all, "history", chains.Warning, "keeps only about")
	if strings.Contains(fmt.Sprint(all), "about 4m") { // These slots were made much faster than one in 400 ms.
		t.Errorf("the history is measured in slots: %v", all)
	}
	w.ask(new(any), "node_configure", map[string]int{"keep": 50})
	now = now.Add(24 * time.Hour)
	all = diagnose()
	probetest.Expect(t, all, "history", chains.Failed, "too little history")
	probetest.Expect(t, all, "sync", chains.Failed, "lags")
}
