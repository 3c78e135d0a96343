package bitcoin

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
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
	o, cur, err := w.settle(w.chain, v, cur)
	if err != nil || len(o.Inflows) != 1 {
		t.Fatalf("the new deposit %s is not seen: %v", deposit, err)
	}
	if o.Stuck == nil || o.Scanned.Height >= 380 {
		t.Errorf("stuck: %v; scanned %+v", o.Stuck, o.Scanned)
	}
	w.pruned, w.downloads = 0, 0
	if _, cur = caughtUp(t, w.chain, v, cur); w.downloads != 390-380 {
		t.Errorf("the rescan continued with %d downloads", w.downloads)
	}
	w.wantCoins(cur, lateTip, 0)
}

func TestConsumedNeedsEveryAnswer(t *testing.T) {
	w := newSeeded(t)
	coin := w.pay(30, 3, true)
	names := []string{coin.String(), coin.Hash.String() + ":1", coin.Hash.String() + ":9"}
	for _, recovers := range []bool{false, true} {
		calls := 0
		c := w.answering(func(body []byte) string {
			n := bytes.Count(body, []byte("gettxout"))
			if n == 1 {
				calls++
			}
			if n > 1 || n == 1 && (calls == 3 || calls > 3 && !recovers) {
				return `{"error":{"code":-32005,"message":"limit exceeded"}}`
			}
			return ""
		})
		if gone, err := c.Consumed(t.Context(), names); (err == nil) != recovers || recovers && !slices.Equal(gone, names[2:]) {
			t.Errorf("the endpoint recovers %t: %v, %v", recovers, gone, err)
		}
	}
}

func TestStalledEndpointIsNotConfirmed(t *testing.T) {
	w := newSeeded(t)
	v := w.view(lateFirst)
	o, _ := caughtUp(t, w.chain, v, nil)
	for lead := range maxLead + 2 {
		if has, err := w.chain.Confirms(t.Context(), v, o); err != nil || has != (lead <= maxLead) {
			t.Errorf("%d blocks ahead: %t, %v", lead, has, err)
		}
		w.now += spacing
	}
}
