package bitcoin

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coffer-network/coffer/chains"
)

// settle runs steps, also after errors, until the follower has nothing left to read.
func (w *seeded) settle(c *Chain, v chains.View, cur chains.Cursor) (o chains.Observations, _ chains.Cursor, err error) {
	for range 60 {
		if o, cur, err = c.Watch(w.t.Context(), v, cur); err == nil && o.Behind == 0 && o.Again == 0 {
			break
		}
	}
	return o, cur, err
}

func TestSearchForAMissingCoinEndsAtItsSpend(t *testing.T) {
	w := newSeeded(t)
	stolen := w.pay(30, 2, true)
	w.spend(320, stolen)
	w.pruned = 310 // The chain node has the block with the spend.
	o, _, err := w.settle(w.chain, w.view(lateFirst), nil)
	if err != nil {
		t.Fatalf("the follower cannot read the chain any more: %v", err)
	}
	wantTheft(t, o, stolen, 320)
}

func TestOneWrongLookupDoesNotBlindALateFollower(t *testing.T) {
	w := newSeeded(t)
	w.pay(30, 1, true)
	w.pruned = 300
	wrong := 1
	srv := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if bytes.Contains(body, []byte("gettxout")) && wrong > 0 {
			wrong--
			_, _ = rw.Write([]byte(`{"result":null,"error":null}`))
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		w.ServeHTTP(rw, r)
	}))
	t.Cleanup(srv.Close)
	c, err := New(Config{URL: srv.URL, Chain: w.chain.param})
	if err != nil {
		t.Fatal(err)
	}
	_, cur, _ := w.settle(c, w.view(lateFirst), nil)
	if _, cur, err = w.settle(w.chain, w.view(lateFirst), cur); err != nil {
		t.Fatalf("an endpoint that has the coin unspent does not help: %v", err)
	}
	w.wantCoins(cur, lateTip, 1)
}

func TestSearchInPrunedBlocksDoesNotStopTheFollower(t *testing.T) {
	w := newSeeded(t)
	stolen := w.pay(30, 2, true)
	w.spend(100, stolen)
	deposit := w.pay(lateTip+1, 1, false)
	w.pruned = 300
	_, cur, _ := w.settle(w.chain, w.view(lateFirst), nil)
	w.now += spacing
	o, cur, err := w.chain.Watch(t.Context(), w.view(lateFirst), cur)
	if err != nil || len(o.Inflows) != 1 || o.Inflows[0].Fact.ID != deposit.String() {
		t.Fatalf("deposits %+v, %v", o.Inflows, err)
	}
	if _, err := w.custody(cur, lateTip); !errors.Is(err, chains.ErrNoBalance) || len(o.Missing) != 1 || o.Scanned != nil || o.Again != 1 || o.Stuck == nil {
		t.Errorf("balance: %v; missing %v, scanned %+v, pending %d", err, o.Missing, o.Scanned, o.Again)
	}
	w.pruned, w.downloads = 0, 0
	o, cur = caughtUp(t, w.chain, w.view(lateFirst), cur)
	wantTheft(t, o, stolen, 100)
	w.wantCoins(cur, lateTip, 1)
	if w.downloads != 300-100 {
		t.Errorf("the search continued with %d downloads", w.downloads)
	}
}
