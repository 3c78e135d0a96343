package solana

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/probe/probetest"
)

func TestStaleFinalizedBlockIsReported(t *testing.T) {
	w := open(t)
	proxy := probetest.StartProxy(t, w.cfg.URL)
	w.cfg.URL = proxy.URL
	for age, want := range map[time.Duration]error{30 * time.Minute: nil, 2 * time.Hour: chains.ErrStale} {
		ageBlocks(t, w, proxy, age)
		o, _, err := w.adapter().Watch(t.Context(), chains.View{Vaults: []string{signerOf(w.hot).Address}}, nil)
		if err != nil || !errors.Is(o.Stuck, want) || (o.Fee == nil) != (want != nil) {
			t.Errorf("at an age of %s: %v, fees %v, stuck: %v", age, err, o.Fee, o.Stuck)
		}
	}
}

func TestRestartDoesNotHideAStall(t *testing.T) {
	w := open(t)
	proxy := probetest.StartProxy(t, w.cfg.URL)
	w.cfg.URL = proxy.URL
	ageBlocks(t, w, proxy, 2*time.Hour)
	var cursor chains.Cursor
	for start := range 2 {
		o, next, err := w.adapter().Watch(t.Context(), chains.View{Vaults: []string{signerOf(w.hot).Address}}, cursor)
		if cursor = next; err != nil || !errors.Is(o.Stuck, chains.ErrStale) {
			t.Errorf("start %d: %v, stuck: %v", start, err, o.Stuck)
		}
	}
}

// ageBlocks gives all blocks a timestamp of that age.
func ageBlocks(t *testing.T, w *world, proxy *probetest.Proxy, age time.Duration) {
	proxy.Intercept(func(out http.ResponseWriter, body string) bool {
		var call struct{ Params []any }
		var block map[string]any
		if !strings.Contains(body, `"getBlock"`) || json.Unmarshal([]byte(body), &call) != nil || w.chain.node.call(t.Context(), &block, "getBlock", call.Params...) != nil {
			return false
		}
		block["blockTime"] = time.Now().Add(-age).Unix()
		return json.NewEncoder(out).Encode(map[string]any{"result": block}) == nil
	})
}
