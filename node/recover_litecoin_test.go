package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestRecoverComparesItsHistoryWithLitecoin(t *testing.T) {
	c := plantest.RunningLitecoin(t)
	account := c.Open(plantest.WalletOf(t, 1))
	c.All(ledger.KindInflow, c.Inflow(account, ledger.Bitcoin, "1000000", "b")) // Litecoin's node does not have this one.
	_, ltc := c.Twins(account)
	for _, spent := range []bool{false, true} {
		endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			var call struct {
				ID     json.RawMessage
				Method string
				Params []any
			}
			_ = json.NewDecoder(req.Body).Decode(&call)
			result := "null"
			switch {
			case call.Method == "getblockhash":
				result = `"530827f38f93b43ed12af0b3ad25a288dc02ed74d6d7857862df51fc56c416f9"`
			case call.Method == "gettxout" && !spent && address.OnNetwork(ledger.Litecoin, fmt.Sprint(call.Params[0], ":", call.Params[1])) == ltc.ID:
				result = `{"value":1}`
			}
			fmt.Fprintf(w, `{"id":%s,"result":%s}`, call.ID, result)
		}))
		t.Cleanup(endpoint.Close)
		cfg := testConfig(t.TempDir())
		cfg.Chains = append(cfg.Chains, config.ChainConfig{Name: ledger.Litecoin, URL: endpoint.URL})
		warnings, err := checkChains(t.Context(), cfg, c.State)
		if (err != nil) != spent || spent && !strings.Contains(err.Error(), ltc.ID) || strings.Contains(fmt.Sprint(warnings), "with ltc") {
			t.Errorf("the coin is spent: %t, the warnings are %q, and the error is %v", spent, warnings, err)
		}
	}
}
