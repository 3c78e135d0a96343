package sim

import (
	"math"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
)

// Solana holds a payout's first attempt back until a retry is signed too, and then executes both. Random runs
// almost never get there. The auditor requires the failed attempt's fee in the books.
func TestFault65_SecondAttemptFailsInABlock(t *testing.T) {
	scenes(t, []string{ledger.Solana}, func(sc *scene) {
		sol := sc.chain(ledger.Solana).(*numbered)
		sol.floor = math.MaxUint64
		sc.at(func(point, *member) {})
		sc.until("first attempt", 400, func() bool { return len(sol.queue) == 1 })
		for _, m := range sc.members {
			m.giveUp(plan.AttemptKey{Batch: sc.batch, Attempt: sc.first.K})
		}
		sc.until("second attempt", 400, func() bool { return len(sol.queue) == 2 })
		sol.floor = 0
		sc.ends()
		if sc.rep.TooLate != 1 {
			sc.t.Errorf("%d attempts failed in a block, want 1", sc.rep.TooLate)
		}
	})
}
