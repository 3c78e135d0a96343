package solana

import (
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

// A stranger sends dust to ten addresses of their own. The step that reads it also brings every
// other deposit, the recent block that payouts need, and the estimates, so its work must be bounded.
func TestDustDoesNotLengthenAStep(t *testing.T) {
	w := open(t)
	list := chains.Watch(nil)
	const addresses = 10
	for i := range addresses {
		at := addressOf(fmt.Sprint(t.Name(), i))
		list.Add(at, 0)
		w.give(at, leastBalance)
		for j := range stepTransactions - 1 {
			w.give(at, uint64(1+j))
		}
		w.mine(1)
	}
	honest := addressOf(t.Name() + "honest")
	list.Add(honest, 0)
	w.give(honest, 10*sol)
	w.mine(1)
	proxy := rpcproxy.Start(w.cfg.URL)
	defer proxy.Close()
	w.cfg.URL = proxy.URL
	c, v := w.adapter(), chains.View{Watched: list}
	o, cursor, err := c.Watch(t.Context(), v, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := proxy.Calls("getTransaction"); got > stepBudget+stepTransactions/2 {
		t.Errorf("one step read %d transactions", got)
	}
	if !slices.ContainsFunc(o.Inflows, func(in chains.Seen) bool { return in.Fact.Address == honest }) {
		t.Error("the first step does not report the deposit of 10 SOL")
	}
	o, _ = w.drain(v, &cursor)
	if len(o.Inflows) != addresses*stepTransactions+1 {
		t.Errorf("in the end %d deposits are reported", len(o.Inflows))
	}
}
