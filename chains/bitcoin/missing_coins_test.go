package bitcoin

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger/fixed"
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

func TestOldCoinThatIsSpentInTheBlockAfterItsAdmission(t *testing.T) {
	w := newSeeded(t)
	coin := w.pay(30, 1, false)
	w.spend(lateTip+1, coin)
	_, old := caughtUp(t, w.chain, w.view(0), nil)
	_, late := caughtUp(t, w.chain, w.view(lateFirst), nil)
	w.book(coin, 30)
	w.now += spacing
	v := w.view(lateFirst)
	v.Anchors = []chains.Anchor{{Name: coin.String(), Batch: 1}}
	_, old = caughtUp(t, w.chain, v, old)
	_, late = caughtUp(t, w.chain, v, late)
	w.wantCoins(old, lateTip, 1)
	if h, err := w.custody(late, lateTip); !errors.Is(err, chains.ErrNoBalance) && h.Amount != fixed.New(seedSats) {
		t.Errorf("the late follower attests %s sat (%v), and the old one %d", h.Amount, err, seedSats)
	}
}
