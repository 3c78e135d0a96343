package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Custodians are told to send nothing during a disaster recovery, so they need time to pay afterward, as after a halt.
func TestACustodianHasAGracePeriodAfterADisasterRecovery(t *testing.T) {
	for _, hours := range []uint64{3, 25} { // The ledger forgets a long recovery as soon as it ends.
		gracePeriodAfterRecovery(t, hours)
	}
}

func gracePeriodAfterRecovery(t *testing.T, hours uint64) {
	c := newCustodyCluster(t, withModelTimes)
	c.keep(c.kim)
	c.quenched()
	c.RunFor(hours * 3_600)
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
	c.accrue()
	if code := c.Ask(c.bob, c.liquidation(c.kim)); code != Grace {
		t.Errorf("just after a recovery of %d hours, a liquidation gives %s", hours, code)
	}
}
