package ledger_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A disaster recovery books every coin that arrives at a vault, and a coin at a retired vault is then
// moved. Anybody can keep such moves open, so the recovery must not wait for them.
func TestGiftsToARetiredVaultDoNotDelayARecovery(t *testing.T) {
	w := newBitcoinWorld(t)
	old, _ := w.State.Vault(Bitcoin, address.RoleMinter)
	before := Keys(&w.State.Coins)
	w.dropGasFloats()
	w.Rekey()
	(&seats{Cluster: w.Cluster}).quenched()
	finishKeyShares(w.Cluster)
	w.skipEthereum()
	for block := 0; w.State.Quenching(); block++ {
		if block == 60 {
			t.Fatal("payouts do not resume")
		}
		if w.block(); block%3 == 0 && w.State.Quenching() {
			f := InflowFact{Chain: Bitcoin, ID: fmt.Sprintf("%064x:0", w.State.Height), Address: old.Address, Asset: "btc", Amount: fixed.New(2_000), Height: w.height(), Block: "block-1"}
			w.unspent[f.ID], w.address[f.ID] = 2_000, old.Address
			w.Some(3, KindInflow, f)
		}
	}
	for _, outpoint := range before {
		if Has(&w.State.Coins, outpoint) {
			t.Errorf("coin %s was not spent", outpoint)
		}
	}
	w.blocks(30)
	w.evacuated()
}
