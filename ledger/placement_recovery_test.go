package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Custodians are told to send nothing during a disaster recovery, so they need time to pay afterward, as after a halt.
func TestACustodianHasAGracePeriodAfterADisasterRecovery(t *testing.T) {
	c := newCustodyCluster(t, withModelTimes)
	c.keep(c.kim)
	c.quenched()
	c.RunFor(3 * 3_600)
	c.btcAt(98_000)
	c.RunFor(120)
	if !c.State.ReturnsHalted() {
		t.Fatal("custodians may pay during the recovery")
	}
	c.rejects(c.bob, c.liquidation(c.kim), Grace)

	c.ActivateNext()
	c.ProveKeys()
	for _, role := range address.ChainOf(Ethereum).Vaults {
		vault, _ := c.State.Vault(Ethereum, role)
		c.All(KindFloat, FloatFact{Chain: Ethereum, Address: vault.Address, Amount: TenEther})
	}
	c.settled()
	if c.RefreshFees(); c.State.ReturnsHalted() {
		t.Fatal("the recovery has not ended")
	}
	if code := c.Ask(c.bob, c.liquidation(c.kim)); code != Grace {
		t.Errorf("%d seconds after the custodian may pay again, a liquidation gives %s", (c.State.Millis-c.State.Quenched.Over)/1000, code)
	}
}
