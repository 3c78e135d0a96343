package guardian

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan"
)

// The members count a small deposit before a flood, and the guardian gets that part of the log after the flood.
func TestAFloodDoesNotContradictATrueDeposit(t *testing.T) {
	for _, gifts := range []int{0, 8_192} {
		t.Run(fmt.Sprint(gifts), func(t *testing.T) {
			c := newServedCluster(t)
			g, _, account := c.funded()
			id := c.deposit(account, "btc", "546")
			for !c.State.Counted(id) {
				c.round()
			}
			bitcoin, vault := c.chains[ledger.Bitcoin], plan.ChainView(c.State, ledger.Bitcoin).Vaults[0]
			for range gifts {
				bitcoin.Deposit(vault, "btc", fixed.New(547))
			}
			bitcoin.Mine(1)
			c.look(g)
			for range 2 {
				c.minute()
				c.look(g)
			}
			if r := c.look(g); r.Root != c.State.Root {
				t.Errorf("the books have stopped: %s; %s; %s", r.Alarm, r.Waiting, g.excuse(progress{}))
			}
		})
	}
}
