package ethereum

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

// untilStuck runs steps until the follower is at the tip and reports that its backward work is stuck.
func untilStuck(t *testing.T, c *Chain, v chains.View, cur chains.Cursor) (o chains.Observations, _ chains.Cursor) {
	t.Helper()
	for range 20 {
		var err error
		if o, cur, err = c.Watch(t.Context(), v, cur); err != nil {
			t.Fatal(err)
		}
		if o.Behind == 0 && o.Again > 0 && o.Stuck != nil {
			return o, cur
		}
	}
	t.Fatalf("nothing is reported as stuck, with %d blocks to read again", o.Again)
	return o, cur
}

func TestDeepBlocksAreNotPassedInSilence(t *testing.T) {
	w := newWorld(t)
	in := w.Deposit(t)
	w.Mine(t, 1)
	mined := w.number(t, "latest")
	stalled, _ := catchUp(t, w.chain(t), chains.View{}, nil)
	w.Mine(t, 200)
	withoutReceipts := func(t *testing.T) *Chain {
		c, p := w.behind(t)
		p.Always("eth_getLogs", rpcproxy.Result([]any{}))
		p.Always("eth_getBlockReceipts", rpcproxy.Result(nil))
		return c
	}
	v := chains.View{Watched: chains.Watch(map[string]uint64{in.Address: 0})}

	t.Run("a rescan without receipts warns", func(t *testing.T) {
		v, c := v, withoutReceipts(t)
		v.First = mined + 10
		_, cur := catchUp(t, w.chain(t), v, nil)
		cur, err := c.Rescan(cur, mined)
		if err != nil {
			t.Fatal(err)
		}
		if o, _ := untilStuck(t, c, v, cur); o.Scanned.Height >= mined {
			t.Errorf("scanned up to %d, without the deposit in block %d", o.Scanned.Height, mined)
		}
	})

	t.Run("a block without receipts is not scanned", func(t *testing.T) {
		o, cur := untilStuck(t, withoutReceipts(t), v, nil)
		if o.Scanned.Height >= mined {
			t.Errorf("scanned up to %d, without the deposit in block %d", o.Scanned.Height, mined)
		}
		if o, _ = catchUp(t, w.chain(t), v, cur); len(o.Inflows) != 1 || o.Stuck != nil || o.Scanned.Height != o.Head.Height {
			t.Errorf("an endpoint with receipts finds %+v, scanned %+v, stuck: %v", o.Inflows, o.Scanned, o.Stuck)
		}
	})

	t.Run("only pruning lets the follower pass a block", func(t *testing.T) {
		v := v
		v.First = mined
		for code, passes := range map[int]bool{codePruned: true, -32603: false} {
			c := w.through(t, func(rw http.ResponseWriter, r *http.Request, body []byte, forward http.Handler) {
				if !bytes.Contains(body, []byte("eth_getBlockReceipts")) {
					forward.ServeHTTP(rw, r)
					return
				}
				_, _ = fmt.Fprintf(rw, `{"jsonrpc":"2.0","id":1,"error":{"code":%d,"message":"unavailable"}}`, code)
			})
			if o, _, err := c.Watch(t.Context(), v, nil); (err == nil) != passes || passes && o.Stuck == nil {
				t.Errorf("code %d: %v, stuck: %v", code, err, o.Stuck)
			}
		}
	})

	t.Run("a stalled endpoint is not confirmed", func(t *testing.T) {
		if has, _ := w.chain(t).Confirms(t.Context(), chains.View{}, stalled); has {
			t.Errorf("a node at block %d confirms that block %d is the newest, with %d to read",
				w.number(t, "latest"), stalled.Head.Height, stalled.Behind)
		}
	})
}
