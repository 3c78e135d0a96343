package ethereum

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/ethereum/go-ethereum/common"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// rewriter forwards requests to an endpoint and replaces one text in its responses.
func rewriter(t *testing.T, url, old, replacement string) string {
	s := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		resp, err := http.Post(url, "application/json", r.Body)
		if err != nil {
			http.Error(out, err.Error(), http.StatusBadGateway)
			return
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		_, _ = out.Write(bytes.ReplaceAll(body, []byte(old), []byte(replacement)))
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// Nethermind reports missing state with the code -32002, and go-ethereum with -32000.
func TestMissingStateOnNethermind(t *testing.T) {
	for _, code := range []int{-32000, -32002} {
		p, c, v := newProvider(t, 100, 1)
		v.Floats = v.Vaults
		p.replace = func(method string) string {
			if method != "eth_call" && method != "eth_getBalance" {
				return ""
			}
			return fmt.Sprintf(`"error":{"code":%d,"message":"No state available for block 128"}`, code)
		}
		var o chains.Observations
		var cur chains.Cursor
		var err error
		for range 5 {
			o, cur, err = c.Watch(t.Context(), v, cur)
		}
		if err != nil || o.Head.Height != before {
			t.Errorf("code %d: no chain view: %v", code, err)
		}
	}
}

// Reth reports a halt of the EVM with the code -32003, and go-ethereum with -32000.
func TestFailingPayeeOnReth(t *testing.T) {
	w := newWorld(t)
	_, from := w.party(t)
	w.give(t, "", from, ether)
	w.Mine(t, 1)
	failing := address.EthereumAddress(common.BytesToAddress([]byte{9})) // a precompile that rejects empty input
	asks := map[string]ledger.GasAsk{
		"1": {From: from, To: failing, Value: fixed.New(gwei)},
		"2": {From: from, To: w.address(t, w.faucet), Value: fixed.New(gwei)},
	}
	url := w.cfg.URL
	for _, code := range []int{-32000, -32003} {
		w.cfg.URL = rewriter(t, url, `"code":-32000`, fmt.Sprintf(`"code":%d`, code))
		c := w.chain(t)
		reports, err := c.estimates(t.Context(), asks)
		if err != nil || len(reports) != 2 || reports[0].Gas != 0 {
			t.Errorf("code %d: the failing payout 1 is not reported: %+v, %v", code, reports, err)
		}
		if size := c.state.size(); size != custodyBatch {
			t.Errorf("code %d: batches shrank from %d calls to %d", code, custodyBatch, size)
		}
	}
}

// A provider caps the gas of a call, which is not enough for a full group of balances.
func TestBalancesUnderAGasCap(t *testing.T) {
	w := newWorld(t)
	owners := slices.Repeat([]string{w.address(t, w.faucet)}, balancesAtOnce)
	w.Mine(t, 1)
	calls := 0
	c := w.through(t, func(rw http.ResponseWriter, r *http.Request, body []byte, forward http.Handler) {
		calls += bytes.Count(body, []byte(`"method"`))
		if bytes.Contains(body, []byte("eth_call")) && len(body) > 100*2*common.AddressLength {
			fmt.Fprint(rw, `{"jsonrpc":"2.0","id":1,"error":{"code":-32000,"message":"out of gas"}}`)
			return
		}
		forward.ServeHTTP(rw, r)
	})
	head, err := c.HashAt(t.Context(), w.number(t, "latest"))
	if err != nil {
		t.Fatal(err)
	}
	got, err := c.balances(t.Context(), owners, head)
	if err != nil || len(got) != len(owners) || got[len(got)-1].IsZero() || calls > 10 {
		t.Errorf("%d balances after %d calls: %v", len(got), calls, err)
	}
}
