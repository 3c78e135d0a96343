package solana

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// burst sends count payouts, and returns the view that lists them.
func (w *world) burst(count int) (v chains.View) {
	for i := range count {
		p := w.attempt(addressOf(fmt.Sprint(w.t.Name(), i)), sol/2)
		w.send(w.sign(p))
		v.Anchors = append(v.Anchors, anchorOf(uint64(i+1), p))
	}
	w.mine(3)
	return v
}

// A member with two endpoints keeps a step only if the second endpoint confirms it, for which the step's blockhash must
// still be valid. At a slow endpoint, a step therefore leaves the rest of a burst to the next one.
func TestASlowStepLeavesHistoriesForTheNext(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	v := w.burst(3 * parallelPayouts)
	var calls atomic.Int64
	w.filtered(func(method string, _ []byte) int {
		if method == "getTransaction" {
			if n := calls.Add(1); n > 1 && n <= 1+parallelPayouts {
				time.Sleep(stepTime)
			}
		}
		return 0
	})
	var cursor chains.Cursor
	if known := len(w.watch(v, &cursor).Spends); known == 0 || known > 1+parallelPayouts {
		t.Errorf("the slow step has read %d of %d outcomes", known, len(v.Anchors))
	}
	for range len(v.Anchors) {
		if len(w.watch(v, &cursor).Spends) == len(v.Anchors) {
			return
		}
	}
	t.Error("later steps do not read the other outcomes")
}

// filtered puts a proxy before the node, which answers a call itself if refuse returns an error code.
func (w *world) filtered(refuse func(method string, body []byte) int) {
	upstream := w.cfg.URL
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var call struct{ Method string }
		_ = json.Unmarshal(body, &call)
		time.Sleep(20 * time.Millisecond) // the round trip
		if code := refuse(call.Method, body); code != 0 {
			_, _ = fmt.Fprintf(out, `{"jsonrpc":"2.0","id":1,"error":{"code":%d,"message":"refused"}}`, code)
			return
		}
		resp, err := http.Post(upstream, "application/json", bytes.NewReader(body))
		if err != nil {
			out.WriteHeader(http.StatusBadGateway)
			return
		}
		defer func() { _ = resp.Body.Close() }()
		out.WriteHeader(resp.StatusCode)
		_, _ = io.Copy(out, resp.Body)
	}))
	w.t.Cleanup(server.Close)
	w.cfg.URL = server.URL
}

// The endpoint serves 25 calls, and then reports its rate limit until the next step. One payout needs five calls.
func TestARateLimitedStepFinishesSomePayout(t *testing.T) {
	w := open(t)
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	v := w.burst(8)
	var left atomic.Int64
	w.filtered(func(string, []byte) int {
		if left.Add(-1) < 0 {
			return codeRateLimit
		}
		return 0
	})
	c := w.adapter()
	var cursor chains.Cursor
	var o chains.Observations
	var err error
	for range 20 {
		left.Store(25)
		if o, cursor, err = c.Watch(t.Context(), v, cursor); len(o.Spends) == len(v.Anchors) {
			return
		}
	}
	t.Errorf("after 20 steps, %d of %d outcomes are known: %v", len(o.Spends), len(v.Anchors), err)
}

// The endpoint refuses to read one payee's account.
func TestARefusedPayeeBlocksOnlyItsOwnEstimate(t *testing.T) {
	w := open(t)
	hot, refused := signerOf(w.hot).Address, addressOf(t.Name()+"refused")
	v := chains.View{Vaults: []string{hot}, Gas: map[string]ledger.GasAsk{}}
	for of, to := range map[string]string{"a": addressOf(t.Name() + "a"), "b": refused, "c": addressOf(t.Name() + "c")} {
		v.Gas[of] = ledger.GasAsk{Chain: ledger.Solana, From: hot, To: to, Value: fixed.New(sol)}
	}
	w.filtered(func(method string, body []byte) int {
		if method == "getMultipleAccounts" && bytes.Contains(body, []byte(refused)) {
			return -32602
		}
		return 0
	})
	if got := w.watch(v, nil).Gas; len(got) != 2 {
		t.Errorf("the estimates are %v, want those of the two other payees", got)
	}
}

// Endpoints limit the calls of each method, and may be far away.
func TestABurstNeedsFewCallsForItsEstimates(t *testing.T) {
	w := open(t)
	hot := signerOf(w.hot).Address
	v, want := chains.View{Vaults: []string{hot}, Gas: map[string]ledger.GasAsk{}}, map[string]uint64{}
	for i := range 60 {
		other := addressOf(fmt.Sprint(t.Name(), i))
		ask := []ledger.GasAsk{
			{From: hot, To: other}, {From: hot, To: other, Data: []byte(w.mint())}, {From: other, To: hot}, {From: hot, To: "invalid"}, {From: hot, To: w.mint()},
		}[i%5]
		ask.Chain, ask.Value = ledger.Solana, fixed.New(sol)
		v.Gas[fmt.Sprint(i)] = ask
		alone := w.watch(chains.View{Vaults: v.Vaults, Gas: map[string]ledger.GasAsk{"one": ask}}, nil).Gas
		want[fmt.Sprint(i)] = alone[0].Gas
	}
	if want["0"] == 0 || want["1"] <= want["0"] || want["2"] != want["0"]+5_000 || want["3"]+want["4"] != 0 {
		t.Fatalf("the single estimates are %v", want)
	}
	proxy, got := w.viaProxy(), map[string]uint64{}
	for _, r := range w.watch(v, nil).Gas {
		got[r.Of] = r.Gas
	}
	if calls := proxy.Calls("getMultipleAccounts") + proxy.Calls("getFeeForMessage"); !maps.Equal(got, want) || calls > 6 {
		t.Errorf("%d calls gave the estimates %v, want %v", calls, got, want)
	}
}

// The endpoint fails now and then while the histories of many markers are read at once.
func TestEveryPayoutOfABurstGetsItsOwnOutcome(t *testing.T) {
	w := open(t)
	var v chains.View
	for i := range uint64(3 * parallelPayouts) {
		p := w.attempt(addressOf(fmt.Sprint(t.Name(), i)), sol)
		p.Tip += i // Each payout has its own cost.
		w.send(w.sign(p))
		v.Anchors = append(v.Anchors, anchorOf(i, p))
		v.Anchors[i].Prompt = true
	}
	w.mine(3)
	w.viaProxy().Next("getTransaction", failEvery(5)...)
	var cursor chains.Cursor
	var o chains.Observations
	for steps := 0; len(o.Spends) < len(v.Anchors); steps++ {
		if steps == 2*len(v.Anchors) {
			t.Fatalf("only %d outcomes are known", len(o.Spends))
		}
		o, cursor, _ = w.adapter().Watch(t.Context(), v, cursor) // A step without progress fails.
	}
	for _, s := range o.Spends {
		if fee := fixed.New(655_320 + 5_081 + s.Batch); !s.Final || s.Fee != fee {
			t.Errorf("%+v, want a final payment that cost %s", s, fee)
		}
	}
}
