package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// The API and the app show this time to a custodian who is about to be liquidated.
func TestACustodianIsToldWhenTheGracePeriodEnds(t *testing.T) {
	c := newCustodyCluster(t, withModelTimes)
	c.keep(c.kim)
	c.quenched()
	c.btcAt(98_000)
	c.RunFor(120)
	c.ActivateNext()
	c.ProveKeys()
	for _, role := range address.ChainOf(Ethereum).Vaults {
		vault, _ := c.State.Vault(Ethereum, role)
		c.All(KindFloat, FloatFact{Chain: Ethereum, Address: vault.Address, Amount: TenEther})
	}
	c.settled()
	c.RefreshFees()
	c.accrue()
	why, until := c.State.LiquidationDelay(c.id(c.kim))
	if why != DelayOutage || c.State.ReturnsHalted() {
		t.Fatalf("the delay is %q", why)
	}
	c.RunFor(c.State.OutageGraceSeconds() + 60)
	if code := c.Ask(c.bob, c.liquidation(c.kim)); code == OK && c.State.Millis < until {
		t.Errorf("the custodian was liquidated %d minutes before the announced end of the grace period", (until-c.State.Millis)/60_000)
	}
}
