package node

import (
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/prometheus/client_golang/prometheus"
)

var (
	descEscrows      = desc("coffer_escrow_loans", "Escrow loans that have been granted and have not ended, by phase.", "phase")
	descUnliquidated = desc("coffer_escrow_unliquidated", "Escrow loans that are unhealthy or due, are past any grace period, and have not been liquidated.")
	descCollection   = desc("coffer_escrow_liquidation_age_seconds", "Seconds of ledger time since the oldest open liquidation of an escrow loan began. SEIZED waits for the guardians, and COLLECTING for the cluster's signatures and Bitcoin's finality.", "phase")
	descUndone       = desc("coffer_escrow_undone_age_seconds", "Seconds of ledger time since the liquidation of an escrow loan was last undone. Absent if none was in the log entries that this node has applied since it started.")
	descPermit       = desc("coffer_escrow_permit_age_seconds", "Seconds of ledger time for which the oldest planned permit has been waiting for the cluster's signature.")
	descExit         = desc("coffer_escrow_exit_blocks", "Bitcoin blocks until the nearest exit height of an open escrow loan. Absent if there is none.")
	descAboveCeiling = desc("coffer_escrow_above_ceiling", "Always 0, because an escrow loan's fixed rate keeps its debt below the most that a liquidation can collect.")

	escrowDescs = []*prometheus.Desc{descEscrows, descUnliquidated, descCollection, descUndone, descPermit, descExit, descAboveCeiling}
)

// undoesLiquidation reports whether a log entry undid the liquidation of an escrow loan. The state keeps no trace of
// that.
func undoesLiquidation(r ledger.Result) bool {
	return slices.ContainsFunc(r.Events, func(e ledger.Event) bool { return e.Name == ledger.EventEscrowUndone })
}

// ofEscrows reports the escrow loans. undone is the ledger time at which a liquidation was last undone, or 0.
func ofEscrows(v *ledger.State, undone uint64, gauge func(d *prometheus.Desc, v float64, labels ...string)) {
	seconds := func(since uint64) float64 { return float64(v.Millis-min(since, v.Millis)) / 1000 }
	tip, _ := v.Tips.Get(ledger.Bitcoin)
	loans, oldest := map[ledger.EscrowPhase]float64{}, map[ledger.EscrowPhase]float64{}
	for e := range v.LentEscrows() {
		if len(loans) == 0 { // The nearest exit comes first.
			gauge(descExit, float64(e.Contract.Terms.Exit)-float64(tip.Height))
		}
		if loans[e.Phase]++; e.Liquidating() {
			oldest[e.Phase] = max(oldest[e.Phase], seconds(e.Collection.Deadline-ledger.CosignMillis))
		}
	}
	gauge(descAboveCeiling, 0)
	gauge(descEscrows, loans[ledger.EscrowActive], ledger.EscrowActive.String())
	for _, p := range []ledger.EscrowPhase{ledger.EscrowSeized, ledger.EscrowCollecting} {
		gauge(descEscrows, loans[p], p.String())
		gauge(descCollection, oldest[p], p.String())
	}
	var unliquidated, permit float64
	for _, id := range v.EscrowsAtRisk() {
		if _, code := v.QuoteCollection(id); code != ledger.Healthy && code != ledger.Grace {
			unliquidated++
		}
	}
	gauge(descUnliquidated, unliquidated)
	for id := range v.Live.All() {
		if b, _ := v.Batches.Get(id); b.Kind == ledger.BatchEscrow && b.Newest().Escrow.TxID == "" {
			permit = max(permit, seconds(b.Planned))
		}
	}
	gauge(descPermit, permit)
	if undone != 0 {
		gauge(descUndone, seconds(undone))
	}
}
