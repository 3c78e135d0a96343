package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

const twoDays = 172_800

// withModelTimes restores the default return time and grace period.
func withModelTimes(g *Genesis) {
	g.Params.CustodianReturnSeconds, g.Params.OutageGraceSeconds = nil, 0
}

// The cluster is down for 47 hours, in which the coin's term ends. Ledger time lags when it recalls the coin.
func TestRecallDuringCatchUpLeavesTheWholeReturnTime(t *testing.T) {
	c := newCustodyCluster(t, withModelTimes)
	c.keep(c.kim)
	c.mine(PlacementTermBlocks - 100)
	c.inPhase(c.kim, PlacementKept, "")

	restart := c.State.Millis + 47*3_600_000
	c.Mine(Bitcoin, 47*6)
	c.Pass((restart - c.State.Millis) / 1000)
	c.inPhase(c.kim, PlacementDue, RecallTerm)
	c.within("the seconds from the first moment at which the recall can be seen", (c.placement(c.kim).Deadline-restart)/1000, twoDays-600, twoDays+600)

	c.RunFor(3*3_600 + 600)
	if collateral := c.supplied(c.kim, "usdt.eth"); c.Ask(c.bob, c.liquidation(c.kim)) == OK {
		t.Errorf("three hours after the recall, a liquidation takes %d base units of USDT", collateral-c.supplied(c.kim, "usdt.eth"))
	}
}

func TestReturningTheWholeCoinInTimeIsNoDefault(t *testing.T) {
	c := newCustodyCluster(t, withModelTimes)
	c.keep(c.kim)
	coin := c.placement(c.kim).Sats
	c.WithdrawBTC(c.alice, "80000000")
	c.WithdrawBTC(c.bob, At(&c.State.Pools, "btc").Cash.String())
	c.accrue()
	c.inPhase(c.kim, PlacementDue, RecallUtilization)
	c.Settle()
	c.Settle()
	c.RunFor(36 * 3_600)
	c.repay(c.kim, coin)
	c.RunFor(13 * 3_600)
	c.inPhase(c.kim, PlacementEnded, "")
}

func TestMaxRepayFromSupplyOfAKeptCoinIsWhatTheRequestRepays(t *testing.T) {
	c := newCustodyCluster(t, func(g *Genesis) { g.Pools[0].SameAsset = true })
	c.keep(c.kim)
	c.Deposit(c.id(c.kim), "btc", PurposeSupply, "5000000")
	shown, debt := unitsOf(c.State.MaxRepayFromSupply(c.id(c.kim), "btc")), c.owed(c.kim)
	c.Accepts(c.kim, address.Command{Action: address.ActionRepayFromSupply, Pool: "btc", Amount: c.State.Grammar().MaxAmount("btc")})
	repaid := debt - c.owed(c.kim)
	c.within("the limit that was shown", shown, repaid-2, repaid+2)
}
