package guardian

import (
	"context"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// partialChain shows no transactions, and says that those of one asset cannot be read.
type partialChain struct {
	chains.Chain
	unreadable string
}

func (c partialChain) Watch(ctx context.Context, v chains.View, cursor chains.Cursor) (chains.Observations, chains.Cursor, error) {
	o, next, err := c.Chain.Watch(ctx, v, cursor)
	o.Inflows, o.Spends, o.Unreadable = nil, nil, []string{c.unreadable}
	return o, next, err
}

func TestAnUnreadableTokenHidesNoTheftOfAnotherAsset(t *testing.T) {
	w := newVigil(t)
	w.g.injected[ledger.ICP] = partialChain{w.chains[ledger.ICP], "usdc.icp"}
	w.expectUnproven("usdc.icp cannot be read")
	w.rob("icp", fixed.New(1))
	w.expectTheft("1 base units of icp")
}

func TestADepositOfAnUnreadableAssetIsNotTakenForFalse(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	g.injected[ledger.Bitcoin] = partialChain{c.chains[ledger.Bitcoin], "btc"}
	f := c.Inflow(account, "btc", oneBitcoin, "b")
	f.ID = c.deposit(account, "btc", oneBitcoin)
	c.All(ledger.KindInflow, f)
	c.chains[ledger.Bitcoin].Mine(6)
	c.Tick(60_000)
	c.publish()
	if c.stops(g, ""); strings.Contains(g.excuse(progress{}), "contradicts") {
		t.Errorf("the deposit is taken for false: %s", g.excuse(progress{}))
	}
}
