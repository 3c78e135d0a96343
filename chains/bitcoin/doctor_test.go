package bitcoin

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/chains/internal/probe/probetest"
)

func TestDiagnose(t *testing.T) {
	eachBackend(t, func(t *testing.T, w *regtest) {
		now := time.Now()
		w.Mine(t, 50)
		proxy := probetest.StartProxy(t, w.url)
		cfg := Config{Chain: w.param, URL: proxy.URL, User: "u", Password: "p"}
		cfg.Chain.Start = 1
		var cursor chains.Cursor
		with := func(cfg Config) []chains.Finding {
			c, err := New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			return c.Diagnose(t.Context(), cursor, now)
		}
		diagnose := func() []chains.Finding { return with(cfg) }

		probetest.Healthy(t, diagnose())
		if sent := proxy.Requests("sendrawtransaction"); len(sent) != 1 || !strings.Contains(sent[0], `["00"]`) {
			t.Errorf("broadcasts: %q", sent)
		}
		// Either of two methods tells the fees of descendants: btcd has one, and Core is asked the other.
		probetest.ReportsEachMissingMethod(t, proxy, diagnose, "getmempoolentry", "getrawmempool")
		proxy.Refuse(-32601, "Method not found", func(body string) bool {
			return strings.Contains(body, "getmempoolentry") || strings.Contains(body, "getrawmempool")
		})
		probetest.Expect(t, diagnose(), "mempool", chains.Failed, "missing")

		// Core's rpcwhitelist refuses a method with status 403, which is not a wrong password.
		proxy.Intercept(func(w http.ResponseWriter, body string) bool {
			forbidden := strings.Contains(body, "sendrawtransaction")
			if forbidden {
				w.WriteHeader(http.StatusForbidden)
			}
			return forbidden
		})
		if f := probetest.Expect(t, diagnose(), "broadcast", chains.Failed, "not permitted"); errors.Is(f.Err, chains.ErrCredentials) {
			t.Errorf("blames the credentials: %+v", f)
		}

		proxy.Refuse(-1, "Block not available (pruned data)", probetest.Containing(`"getblock"`, w.block(t, 1).Hash().String()))
		probetest.Expect(t, diagnose(), "history", chains.Failed, "too little history: block 1,")
		cursor = (&follow.State{Chain: w.param.CAIP2, Next: 150}).Cursor()
		probetest.Expect(t, diagnose(), "history", chains.Warning, "has block 6, but not block 1")
		cursor = (&follow.State{Chain: w.param.CAIP2, Next: 160}).Cursor()
		probetest.Expect(t, diagnose(), "history", chains.Warning, "newest block is 152")

		proxy.Intercept(func(w http.ResponseWriter, body string) bool {
			info := strings.Contains(body, "getblockchaininfo")
			if info {
				_, _ = w.Write([]byte(`{"result":{"blocks":152,"headers":900}}`))
			}
			return info
		})
		probetest.Expect(t, diagnose(), "sync", chains.Failed, "748 more blocks")
		proxy.Intercept(nil)
		now = now.Add(24 * time.Hour)
		probetest.Expect(t, diagnose(), "sync", chains.Warning, "may lag")

		wrong := cfg
		wrong.Password = "wrong"
		if all := with(wrong); len(all) != 1 || !errors.Is(all[0].Err, chains.ErrCredentials) {
			t.Errorf("with a wrong password: %+v", all)
		}
		wrong = cfg
		wrong.Chain.CAIP2 = "bip122:000000000019d6689c085ae165831e93"
		if all := with(wrong); len(all) != 1 || !errors.As(all[0].Err, new(*chains.NetworkError)) {
			t.Errorf("on another network: %+v", all)
		}
	})
}
