package ledger

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// bitcoinTasks are the timers of spec outflows §6.3 that plan something.
func (x *execution) bitcoinTasks() {
	if _, ok := x.s.Chain(Bitcoin); !ok {
		return
	}
	x.chainTask(Bitcoin, "rates", func(x *execution) { x.payouts().NoteRate() })
	x.chainTask(Bitcoin, "burn", func(x *execution) {
		if x.payouts().Every("burn", payouts.BurnSeconds) {
			x.payouts().BurnBoost()
		}
	})
	x.chainTask(Bitcoin, "boost", func(x *execution) {
		if x.payouts().Every("boost", x.s.Params.BoostSeconds) {
			x.payouts().PlanBoosted()
		}
	})
	x.chainTask(Bitcoin, "reuse", func(x *execution) {
		if x.payouts().Every("reuse", payouts.ReuseSeconds) {
			x.payouts().ReuseCoins()
		}
	})
	x.chainTask(Bitcoin, "consolidate", func(x *execution) {
		if x.payouts().Every("consolidate", payouts.ConsolidateSeconds) && x.s.payouts().CheapToday() {
			for _, role := range []string{address.RoleMinter, address.RolePool} {
				x.payouts().Consolidate(role, payouts.ManyCoins)
			}
		}
	})
}
