package ethereum

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// answeringToken returns an adapter whose endpoint answers calls by their selector. An answer is either the
// returned data in hex, or the message of an error.
func answeringToken(t *testing.T, answers map[string]string) *Chain {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var calls []struct {
			ID     json.RawMessage
			Params []json.RawMessage
		}
		body, _ := io.ReadAll(r.Body)
		single := body[0] == '{'
		if single {
			body = fmt.Appendf(nil, "[%s]", body)
		}
		if err := json.Unmarshal(body, &calls); err != nil {
			t.Error(err)
		}
		var out []map[string]any
		for _, call := range calls {
			var args struct{ Data, Gas string }
			if err := json.Unmarshal(call.Params[0], &args); err != nil || args.Gas == "" {
				t.Errorf("a call without a gas limit: %s (%v)", call.Params[0], err)
			}
			reply := map[string]any{"jsonrpc": "2.0", "id": call.ID}
			if answer := answers[args.Data[:10]]; strings.HasPrefix(answer, "0x") {
				reply["result"] = answer
			} else {
				reply["error"] = map[string]any{"code": -32000, "message": answer}
			}
			out = append(out, reply)
		}
		if single {
			_ = json.NewEncoder(w).Encode(out[0])
			return
		}
		_ = json.NewEncoder(w).Encode(out)
	}))
	t.Cleanup(s.Close)
	c, err := New(Config{Chain: ledger.ChainParam{Name: ledger.Ethereum, CAIP2: "eip155:1337"}, URL: s.URL})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestAnUnlistedTokenMayAnswerAnything(t *testing.T) {
	const holder, reverted = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F", "execution reverted"
	word := func(n int) string { return fmt.Sprintf("%064x", n) }
	dai, huge := "444149"+strings.Repeat("00", 29), strings.Repeat("ff", 32)
	for name, tc := range map[string]struct{ balance, symbol, decimals, want string }{
		"ordinary":          {"0x" + word(7), "0x" + word(32) + word(3) + dai, "0x" + word(18), `7 "DAI" 18`},
		"bytes32 symbol":    {"0x" + word(7), "0x" + dai, "0x" + word(0), `7 "DAI" 0`},
		"long balance":      {"0x" + strings.Repeat(word(7), 100), "0x" + dai, "0x" + word(0), `<nil> "DAI" 0`},
		"long symbol":       {"0x" + word(7), "0x" + word(32) + word(3) + strings.Repeat(dai, 100), "0x" + word(0), `7 "" 0`},
		"no contract":       {"0x", "0x", "0x", `<nil> "" none`},
		"reverts":           {reverted, reverted, "out of gas", `<nil> "" none`},
		"huge length":       {"0x" + word(1), "0x" + word(32) + huge + dai, "0x" + word(256), `1 "" none`},
		"length beyond end": {"0x" + word(1), "0x" + word(32) + word(3), "0x12", `1 "" none`},
		"huge offset":       {"0x01", "0x" + huge + word(3) + dai, "0x" + huge, `<nil> "" none`},
	} {
		c := answeringToken(t, map[string]string{"0x70a08231": tc.balance, selectorSymbol: tc.symbol, selectorDecimals: tc.decimals})
		b, err := c.UnlistedBalance(t.Context(), holder, holder)
		decimals := "none"
		if b.Decimals != nil {
			decimals = fmt.Sprint(*b.Decimals)
		}
		if got := fmt.Sprintf("%v %q %s", b.Units, b.Symbol, decimals); err != nil || got != tc.want {
			t.Errorf("%s: %s, %v; want %s", name, got, err, tc.want)
		}
	}
	if b, err := answeringToken(t, map[string]string{"0x70a08231": "database closed"}).UnlistedBalance(t.Context(), holder, holder); err == nil {
		t.Errorf("a failure of the endpoint was taken for the token's answer: %+v", b)
	}
}
