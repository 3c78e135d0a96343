package ethereum

import (
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

// A guardian searches for the payouts of a downloaded segment, whose receipts its chain node may have pruned.
func TestARescannedPayoutWithoutAReceiptFailsNoStep(t *testing.T) {
	w := newWorld(t)
	b := w.Batch(t)
	c, p := w.behind(t)
	_, raw := chaintest.Signed(t, c, b.Anchor.Attempts[0], b.Key)
	if err := c.Broadcast(t.Context(), raw.Bytes); err != nil {
		t.Fatal(err)
	}
	w.Mine(t, 1)
	mined := w.number(t, "latest")
	w.Mine(t, 200)
	v := chains.View{Watched: chains.Watch(b.Addresses)}
	_, cur := catchUp(t, w.chain(t), v, nil)

	p.Always("eth_getBlockReceipts", rpcproxy.Result(nil))
	c.longest.Store(100) // The endpoint has returned longer lists of logs, so this block's list is trusted.
	v.Anchors = []chains.Anchor{b.Anchor}
	cur, err := c.Rescan(cur, mined)
	if err != nil {
		t.Fatal(err)
	}
	var o chains.Observations
	for range 20 {
		w.Mine(t, 1)
		o, cur, err = c.Watch(t.Context(), v, cur)
	}
	if err != nil || o.Head.Height != w.number(t, "latest") {
		t.Errorf("new blocks are no longer followed: %v", err)
	}
	if len(o.Spends) != 1 || o.Spends[0].Final || o.Stuck == nil {
		t.Errorf("the spends are %+v and Stuck is %v, want one undecided spend and its cause", o.Spends, o.Stuck)
	}
}
