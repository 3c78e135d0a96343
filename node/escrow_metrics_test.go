package node

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/prometheus/client_golang/prometheus"
)

const absentGauge = -1

func wantEscrowGauges(t *testing.T, when string, v *ledger.State, undone uint64, want map[string]float64) {
	t.Helper()
	got := map[string]float64{}
	ofEscrows(v, undone, func(d *prometheus.Desc, value float64, labels ...string) {
		name := strings.TrimPrefix(fqName.FindStringSubmatch(d.String())[1], "coffer_escrow_")
		got[strings.Join(append([]string{name}, labels...), " ")] = value
	})
	for name, value := range want {
		if is, ok := got[name]; ok != (value != absentGauge) || ok && is != value {
			t.Errorf("%s: %s is %v (exported: %t), want %v", when, name, is, ok, value)
		}
	}
}

func TestEscrowGauges(t *testing.T) {
	type gauges = map[string]float64
	wantEscrowGauges(t, "without loans", plantest.Running(t).State, 0, gauges{"loans ACTIVE": 0, "exit_blocks": absentGauge, "undone_age_seconds": absentGauge})

	l := plantest.ActiveEscrow(t)
	wantEscrowGauges(t, "healthy", l.State, 0, gauges{"loans ACTIVE": 1, "unliquidated": 0, "exit_blocks": 8_616})
	l.Price(33_000)
	wantEscrowGauges(t, "unhealthy, but not paid out", l.State, 0, gauges{"unliquidated": 0})
	payout := l.Payment()
	payout.Attempts = payout.Attempts[:1] // The payment wins against the cancellation that the price has caused.
	l.Settle(payout, ledger.OutcomePaid)
	wantEscrowGauges(t, "unhealthy", l.State, 0, gauges{"unliquidated": 1})
	l.Seize()
	l.Tick(30_000)
	wantEscrowGauges(t, "seized", l.State, 0, gauges{"unliquidated": 0, "loans SEIZED": 1, "liquidation_age_seconds SEIZED": 30})
	l.Cosign()
	l.Tick(9_000)
	wantEscrowGauges(t, "collecting", l.State, 0, gauges{"liquidation_age_seconds SEIZED": 0, "liquidation_age_seconds COLLECTING": 40, "permit_age_seconds": 0})

	l = plantest.ActiveEscrow(t)
	l.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: l.Record().Contract.Terms.Exit - 2_000, Hash: "b"}})
	l.Price(50_000)
	wantEscrowGauges(t, "due", l.State, 0, gauges{"unliquidated": 1, "exit_blocks": 2_000})

	l = plantest.ActiveEscrow(t)
	l.Repay()
	l.Tick(20_000)
	wantEscrowGauges(t, "repaid", l.State, 0, gauges{"permit_age_seconds": 20, "exit_blocks": absentGauge})
}

func TestUndoneLiquidationIsReportedAfterAReplay(t *testing.T) {
	l := plantest.ActiveEscrow(t)
	l.Seize()
	a := &app{state: l.State.Frozen().View(), judges: newVerifier(1, prometheus.NewRegistry()), changed: make(chan struct{}), log: slog.New(slog.DiscardHandler)}
	defer a.judges.close()
	applied := len(l.Log)
	l.Tick(ledger.CosignMillis + 60_000)
	l.WantPhase(ledger.EscrowActive)
	_, err := a.Apply(l.Log[applied:])
	noError(t, err)
	wantEscrowGauges(t, "undone", a.state, a.escrowUndone.Load(), map[string]float64{"undone_age_seconds": 60})
}
