package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A sweep is unmined when a disaster recovery begins. Both floats are full.
func TestSweepGetsMoreGasDuringARecovery(t *testing.T) {
	NeedsRules(t, 5)
	base := newEVMWorld(t)
	base.receive(base.depositAddress(), evmToken, thousandUSDT)
	base.until("the sweep is planned", func() bool { return len(base.openFeeCaps(base.depositAddress())) > 0 })
	base.beginRecovery()
	for name, gwei := range map[string]uint64{"unchanged": 1, "risen": 9} {
		t.Run(name, func(t *testing.T) {
			w := base.copy(t)
			w.FeeRate(Ethereum, gwei*Gwei, Gwei)
			if !w.recoversAt(gwei, 150) {
				w.logOpenBatches()
				for id := range w.State.Queue.All() {
					t.Logf("queued: %s", At(&w.State.Outflows, id).Kind)
				}
				t.Errorf("the recovery does not end at %d gwei: %s", gwei, w.State.QuenchWaits())
			}
		})
	}
}
