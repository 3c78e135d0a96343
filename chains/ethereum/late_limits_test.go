package ethereum

import (
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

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
		for {
			var o chains.Observations
			if o, cur, err = c.Watch(t.Context(), v, cur); err != nil || len(o.Inflows)+len(o.Ignored) > 0 {
				return
			}
			if o.Again == 0 {
				t.Fatal("the rescan ends with no deposit, no warning and no error")
			}
		}
	})

	t.Run("a block without receipts is not scanned", func(t *testing.T) {
		o, _ := catchUp(t, withoutReceipts(t), v, nil)
		if len(o.Inflows) == 0 && o.Scanned != nil && o.Scanned.Height >= mined {
			t.Errorf("scanned up to %d, without the deposit in block %d", o.Scanned.Height, mined)
		}
	})

	t.Run("a stalled endpoint is not confirmed", func(t *testing.T) {
		if has, _ := w.chain(t).Confirms(t.Context(), chains.View{}, stalled); has {
			t.Errorf("a node at block %d confirms that block %d is the newest, with %d to read",
				w.number(t, "latest"), stalled.Head.Height, stalled.Behind)
		}
	})
}
