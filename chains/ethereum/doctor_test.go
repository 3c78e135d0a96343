package ethereum

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/probe/probetest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

func TestDiagnose(t *testing.T) {
	now := time.Now()
	w := newWorld(t)
	w.Finalize(t)
	_, payee := w.party(t)
	w.give(t, w.usdt, payee, 5)
	w.Mine(t, 2)
	// The inner proxy can fail one call of a batch, and the outer one sees whole requests.
	calls := rpcproxy.Start(w.cfg.URL)
	t.Cleanup(calls.Close)
	proxy := probetest.StartProxy(t, calls.URL)
	w.cfg.URL, w.cfg.Chain.Start = proxy.URL, 1
	w.cfg.Assets = []ledger.AssetParam{{ID: "eth", Chain: "eth"}, {ID: "usdt.eth", Chain: "eth", Token: w.usdt}}
	diagnose := func() []chains.Finding { return w.chain(t).Diagnose(t.Context(), nil, now) }

	// go-ethereum indexes transactions in the background, and says that it syncs until it has.
	probetest.Healthy(t, diagnose(), "sync", "transactions")
	if sent := proxy.Requests("eth_sendRawTransaction"); len(sent) != 1 || !strings.Contains(sent[0], `["0x02"]`) {
		t.Errorf("broadcasts: %q", sent)
	}
	probetest.ReportsEachMissingMethod(t, proxy, diagnose, "eth_getRawTransactionByBlockHashAndIndex", "eth_getRawTransactionByHash", "debug_getRawReceipts") // Only rollups use these.

	proxy.Refuse(-32600, "batch too large", func(body string) bool { return strings.Count(body, `"method"`) > 30 })
	probetest.Expect(t, diagnose(), "batches", chains.Warning, "accepts 25 calls in one batch, but not 100")
	proxy.Refuse(-32005, "query returned more than 10000 results", probetest.Containing("eth_getLogs"))
	probetest.Expect(t, diagnose(), "logs", chains.Failed, "")
	proxy.Refuse(-32701, "specify an address", func(body string) bool {
		return strings.Contains(body, "eth_getLogs") && !strings.Contains(body, `"address"`)
	})
	probetest.Expect(t, diagnose(), "logs", chains.Warning, "only filters that name a contract")
	proxy.Refuse(4444, "pruned history unavailable", probetest.Containing("eth_getBlockByNumber", `"0x1"`))
	probetest.Expect(t, diagnose(), "history", chains.Failed, "too little history: block 1,")
	final, err := w.chain(t).HashAt(t.Context(), w.number(t, "finalized"))
	if err != nil {
		t.Fatal(err)
	}
	proxy.Refuse(-32000, "missing trie node", probetest.Containing(final, "requireCanonical"))
	probetest.Expect(t, diagnose(), "finality", chains.Failed, "too little history")

	// A rate limit that the client waits out is a warning, and one that persists fails its check.
	limit := func(times int) {
		proxy.Intercept(func(w http.ResponseWriter, body string) bool {
			if times == 0 || !strings.Contains(body, "eth_estimateGas") {
				return false
			}
			times--
			w.Header().Set("Retry-After", "0")
			w.WriteHeader(http.StatusTooManyRequests)
			return true
		})
	}
	limit(1)
	all := diagnose()
	probetest.Expect(t, all, "fees", chains.Passed, "")
	probetest.Expect(t, all, "rate limit", chains.Warning, "rejected 1 of")
	limit(-1)
	if f := probetest.Expect(t, diagnose(), "fees", chains.Failed, ""); !errors.Is(f.Err, chains.ErrRateLimited) {
		t.Errorf("under a lasting rate limit: %+v", f)
	}
	proxy.Refuse(-32005, "Rate limit exceeded", probetest.Containing("eth_getTransactionCount"))
	probetest.Expect(t, diagnose(), "rate limit", chains.Warning, "")
	proxy.Intercept(nil)

	calls.Always("eth_sendRawTransaction", rpcproxy.Result("0x01"))
	w.cfg.Assets[1].Token = payee
	now = now.Add(24 * time.Hour)
	all = diagnose()
	probetest.Expect(t, all, "broadcast", chains.Failed, "accepted bytes")
	probetest.Expect(t, all, "usdt.eth", chains.Failed, "no ERC-20 token")
	probetest.Expect(t, all, "sync", chains.Failed, "lags")
}
