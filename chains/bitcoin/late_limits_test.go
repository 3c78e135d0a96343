package bitcoin

import (
	"bytes"
	"encoding/hex"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// answering returns an adapter for an endpoint that replaces the responses for which answer is not empty.
func (w *seeded) answering(answer func(body []byte) string) *Chain {
	srv := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if text := answer(body); text != "" {
			_, _ = io.WriteString(rw, text)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		w.ServeHTTP(rw, r)
	}))
	w.t.Cleanup(srv.Close)
	c, err := New(Config{URL: srv.URL, Chain: w.chain.param})
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

// The endpoint counts each call of a batch, and allows 50 lookups in a step.
func TestSeedsAreVerifiedUnderALimitOnCalls(t *testing.T) {
	w := newSeeded(t)
	w.pay(30, 120, true)
	var left int
	c := w.answering(func(body []byte) string {
		n := bytes.Count(body, []byte("gettxout"))
		if n > left {
			return `{"error":{"code":-32005,"message":"limit exceeded"}}`
		}
		left -= n
		return ""
	})
	var o chains.Observations
	var cur chains.Cursor
	var err error
	for range 20 {
		left = 50
		if o, cur, err = c.Watch(t.Context(), w.view(lateFirst), cur); err == nil && o.Behind == 0 && o.Again == 0 {
			return
		}
	}
	t.Errorf("after %d answered lookups for 120 coins, the follower has not reached the tip: %v", w.lookups, err)
}

func TestRescanIntoPrunedBlocksDoesNotStopTheFollower(t *testing.T) {
	w := newSeeded(t)
	deposit := w.pay(lateTip+1, 1, false)
	w.pruned = 390
	v := w.view(lateFirst)
	_, cur := caughtUp(t, w.chain, v, nil)
	cur, err := w.chain.Rescan(cur, 380)
	if err != nil {
		t.Fatal(err)
	}
	_, cur, _ = w.settle(w.chain, v, cur)
	w.now += spacing
	if o, _, err := w.settle(w.chain, v, cur); err != nil || len(o.Inflows) != 1 {
		t.Errorf("the new deposit %s is not seen: %v", deposit, err)
	}
}

func TestOneEndpointAloneDoesNotVerifyASeed(t *testing.T) {
	w := newSeeded(t)
	w.spend(320, w.pay(30, 1, true))
	wrong := w.answering(func(body []byte) string {
		if !bytes.Contains(body, []byte("gettxout")) {
			return ""
		}
		return `{"result":{"value":0.0005,"scriptPubKey":{"hex":"` + hex.EncodeToString(w.script) + `"}}}`
	})
	v := w.view(lateFirst)
	o, cur := caughtUp(t, wrong, v, nil)
	if has, _ := w.chain.Confirms(t.Context(), v, o); !has {
		return
	}
	w.now += spacing
	o, cur = caughtUp(t, w.chain, v, cur)
	if h, err := w.custody(cur, lateTip); err == nil && h.Amount == fixed.New(seedSats) {
		t.Errorf("the sound endpoint confirms the view, and counts %s sat that were spent in block 320; spends %v", h.Amount, o.Spends)
	}
}
