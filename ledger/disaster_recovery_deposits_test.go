package ledger_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// The lost history may have credited a deposit and signed a payout with it. If members attest the
// deposit only after a rotation, it is not in the books, and just its move invalidates that payout.
func TestRecoveryWaitsForADepositAtARetiredAddress(t *testing.T) {
	w := newBitcoinWorld(t)
	w.dropGasFloats()
	f := InflowFact{Chain: Bitcoin, ID: fmt.Sprintf("%064x:0", w.State.Height), Address: w.supplyAddresses()[0].Address, Asset: "btc", Amount: fixed.New(50_000_000), Height: w.height(), Block: "block-1"}
	w.unspent[f.ID], w.address[f.ID] = 50_000_000, f.Address
	(&seats{Cluster: w.Cluster}).quenched()
	finishKeyShares(w.Cluster)
	w.skipEthereum()
	w.rotate()
	w.blocks(8)
	if len(w.payments()) > 0 || !w.State.Quenching() {
		t.Fatalf("%d moves are open: %+v", len(w.payments()), w.State.Quenched)
	}
	w.Tick(w.State.Params.FeeMaxAgeMillis + 1000)
	w.All(KindInflow, f)
	w.Mine(Bitcoin, 12)
	if w.Tick(1000); !w.State.Quenching() {
		t.Fatal("without a fee rate, the recovery ends although the deposit is unspent")
	}
	if w.blocks(10); w.State.Quenching() {
		t.Error("the recovery does not end")
	}
	w.evacuated()
}
