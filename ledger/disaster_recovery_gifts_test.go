package ledger

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// A disaster recovery books every coin that arrives at a vault, and a coin at a retired vault is then
// moved. Anybody can keep such moves open, so the recovery must not wait for them.
func TestGiftsToARetiredVaultDoNotDelayARecovery(t *testing.T) {
	w := newBitcoinWorld(t)
	old, _ := w.s.Vault(Bitcoin, address.RoleMinter)
	before := w.s.Coins.keys()
	w.dropGasFloats()
	w.rekey()
	(&seats{cluster: w.cluster}).quenched()
	w.finishKeyShares()
	w.skipEthereum()
	for block := 0; w.s.quenching(); block++ {
		if block == 60 {
			t.Fatal("payouts do not resume")
		}
		if w.block(); block%3 == 0 && w.s.quenching() {
			f := InflowFact{Chain: Bitcoin, ID: fmt.Sprintf("%064x:0", w.s.Height), Address: old.Address, Asset: "btc", Amount: fixed.New(2_000), Height: w.height(), Block: "block-1"}
			w.unspent[f.ID], w.address[f.ID] = 2_000, old.Address
			w.some(3, KindInflow, f)
		}
	}
	for _, outpoint := range before {
		if w.s.Coins.has(outpoint) {
			t.Errorf("coin %s was not spent", outpoint)
		}
	}
	w.blocks(30)
	w.evacuated()
}
