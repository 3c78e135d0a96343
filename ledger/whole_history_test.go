package ledger_test

import (
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/history"
)

// TestHistoryAddsUp records runs of the whole-ledger test as a node does, under the newest rules and under
// version 2. The movements of every account must add up to its balances without the help of an opening
// balance, and each must have a cause. It continues until it has seen every asset and every wanted kind of
// movement.
func TestHistoryAddsUp(t *testing.T) {
	const mostRuns = 1_000
	leastRuns := series.Of[uint64](1, 12)
	missing := strings.Fields(`btc eth icp ltc sol usdc.icp usdc.sol usdt.eth credited outflow-state liquidated liquidates reversed
		repaid-from-supply debt-written-off bond-locked interest accrued-interest pending-payout collateral-seized liquidation-payment
		refund-adjustment socialised-loss claim-settled loss-recovered payout-debited`)
	if !series.Long() {
		missing = nil
	}
	seen := map[string]int{}
	run := uint64(0)
	for ; !t.Failed() && (run < leastRuns || run < mostRuns && len(missing) > 0); run++ {
		h := &recordedRun{t: t, run: run, seen: seen, accounts: map[ledger.AccountID]bool{}}
		h.whole, h.released = history.Open(history.Config{}), history.Open(history.Config{})
		PlayWholeLedger(t, run, []uint64{0, 0, 2}[run%3], h.observe)
		h.check()
		if run%4 == 0 { // This check reads every history many times.
			h.checkPeriods()
		}
		missing = slices.DeleteFunc(missing, func(word string) bool { return seen[word] > 0 })
	}
	t.Logf("%d runs: %v", run, seen)
	if len(missing) > 0 && !t.Failed() {
		t.Errorf("no movement of %v in %d runs", missing, run)
	}
}

func TestHistoryShowsReinstatedDebtAsDebt(t *testing.T) {
	h := &recordedRun{t: t, seen: map[string]int{}, accounts: map[ledger.AccountID]bool{}}
	h.whole, h.released = history.Open(history.Config{}), history.Open(history.Config{})
	borrower := PlayReinstatement(t, h.observe)
	h.check()
	var reinstated []history.Movement
	h.read(h.whole, h.state.Frozen(), borrower, func(step history.Step, m history.Movement) {
		if m.Kind == ledger.EventReinstated || m.Kind == "" && step.Entries[m.Entry].Event.Name == ledger.EventReinstated {
			reinstated = append(reinstated, m)
		}
	})
	if len(reinstated) != 1 || reinstated[0].Balance != history.Debt || reinstated[0].Amount.Sign() >= 0 {
		t.Errorf("the movements of the reinstatement are %+v", reinstated)
	}
}

// recordedRun holds two histories of one run. In released, the first records are those of release 0.2.0.
type recordedRun struct {
	t               *testing.T
	run             uint64
	seen            map[string]int
	accounts        map[ledger.AccountID]bool
	state           *ledger.State
	recorder        *history.Recorder
	whole, released *history.Store
	records         int
}

func (h *recordedRun) observe(s *ledger.State, r ledger.Result) {
	rec := history.Record{Height: r.Header.Height}
	if h.state = s; h.recorder != nil {
		rec = h.recorder.Record(s, r)
	}
	if h.recorder == nil || s.Height%97 == 0 { // the end of a batch
		h.recorder = history.NewRecorder(s.Frozen())
	}
	if !rec.Tracked && !slices.ContainsFunc(r.Events, func(e ledger.Event) bool { return e.Name == "socialised" || e.Name == ledger.EventBadDebtShared }) {
		rec = history.Record{Height: rec.Height} // A store in memory has room for few records.
	}
	h.whole.Applied(rec)
	for _, c := range rec.Holdings {
		h.accounts[c.Account] = true
	}
	tracked := rec.Tracked
	if h.records < 60 {
		rec.Tracked, rec.Holdings = false, nil
	}
	h.released.Applied(rec)
	if tracked {
		if h.records++; h.records%40 == 0 {
			h.check()
		}
	}
}

func (h *recordedRun) check() {
	v := h.state.Frozen()
	for id := range v.Accounts.All() {
		h.accounts[id] = true
	}
	for _, id := range slices.Sorted(maps.Keys(h.accounts)) {
		var balances, stated, statedEarlier sums
		h.read(h.whole, v, id, func(step history.Step, m history.Movement) {
			h.checkMovement(id, step, m)
			balances.add(fmt.Sprint(m.Asset, "/", m.Balance), m.Amount)
			stated.addStated(step, m)
		})
		if got, want := balances.texts(), balancesOf(v, id); !maps.Equal(got, want) {
			h.t.Errorf("run %d, height %d: the movements of %s add up to %v, want %v", h.run, v.Height, id, got, want)
		}
		h.checkSummary(v, id)
		h.read(h.released, v, id, statedEarlier.addStated)
		if got, want := statedEarlier.texts(), stated.texts(); !maps.Equal(got, want) {
			h.t.Errorf("run %d, height %d: earlier records of %s state %v, want %v", h.run, v.Height, id, got, want)
		}
	}
}

// checkSummary requires a summary that explains every balance, and whose sales add up to its totals.
func (h *recordedRun) checkSummary(v *ledger.State, id ledger.AccountID) {
	sum, err := h.whole.Summary(h.t.Context(), v, id)
	if err != nil {
		h.t.Fatal(err)
	}
	var left sums
	for side, changes := range sum.Changes {
		for cause, n := range changes {
			switch h.seen["summary "+string(cause)]++; {
			case cause == history.CauseUnknown:
				h.t.Errorf("run %d: %v of %s has %s without a cause", h.run, side, id, n)
			case slices.Contains([]history.Cause{history.CauseLiquidated, history.CauseSold, history.CauseWrittenOff}, cause):
				left.add(fmt.Sprint(side, cause), n)
			}
		}
	}
	for _, x := range sum.Sales {
		for side, units := range map[history.Side]string{{Asset: x.DebtPool, Debt: true}: x.Debt, {Asset: x.CollateralPool}: x.Collateral} {
			if n, ok := new(big.Int).SetString(units, 10); ok {
				left.add(fmt.Sprint(side, x.Cause), n)
			}
		}
	}
	if _, escrow := v.Escrows.Get(id); !escrow && len(left.texts()) > 0 {
		h.t.Errorf("run %d: the sales of %s differ from its totals by %v", h.run, id, left.texts())
	}
}

// checkPeriods divides every account's history into consecutive periods. Each must open with the
// balances that the one before it left, and the last must end with the current ones.
func (h *recordedRun) checkPeriods() {
	v := h.state.Frozen()
	for _, id := range slices.Sorted(maps.Keys(h.accounts)) {
		var times []uint64
		h.read(h.whole, v, id, func(step history.Step, _ history.Movement) { times = append(times, step.Millis) })
		slices.Reverse(times)
		times = slices.Compact(times)
		cuts := []time.Time{{}}
		for i := 1; i < len(times); i += 1 + len(times)/6 { // between two steps, and exactly at one
			cuts = append(cuts, time.UnixMilli(int64(times[i-1]+times[i]+1)/2), time.UnixMilli(int64(times[i])))
		}
		cuts = append(cuts, time.Time{})
		var balances sums
		for i, from := range cuts[:len(cuts)-1] {
			var opening sums
			want := balances.texts()
			period, err := h.whole.Period(h.t.Context(), v, id, from, cuts[i+1])
			if err != nil {
				h.t.Fatal(err)
			}
			err = period.Steps(h.t.Context(), func(step history.Step) bool {
				for _, m := range step.Movements {
					if key := fmt.Sprint(m.Asset, "/", m.Balance); m.Kind == history.KindOpeningBalance {
						opening.add(key, m.Amount)
					} else {
						h.checkMovement(id, step, m)
						balances.add(key, m.Amount)
					}
				}
				return true
			})
			if got := opening.texts(); err != nil || !maps.Equal(got, want) {
				h.t.Fatalf("run %d: period %d of %s opens with %v, want %v: %v", h.run, i, id, got, want, err)
			}
		}
		if got, want := balances.texts(), balancesOf(v, id); !maps.Equal(got, want) {
			h.t.Errorf("run %d: the periods of %s add up to %v, want %v", h.run, id, got, want)
		}
	}
}

func (h *recordedRun) read(store *history.Store, v *ledger.State, id ledger.AccountID, each func(history.Step, history.Movement)) {
	err := store.Statement(h.t.Context(), v, id, 0, func(step history.Step) bool {
		for _, m := range step.Movements {
			each(step, m)
		}
		return true
	})
	if err != nil {
		h.t.Fatal(err)
	}
}

type sums map[string]*big.Int

func (s *sums) add(key string, n *big.Int) {
	if *s == nil {
		*s = sums{}
	}
	if sum := (*s)[key]; sum != nil {
		n = new(big.Int).Add(sum, n)
	}
	(*s)[key] = n
}

// addStated counts the movements whose amounts events state, which every release has recorded.
func (s *sums) addStated(step history.Step, m history.Movement) {
	switch m.Kind {
	case "":
		s.add(m.Asset+" "+step.Entries[m.Entry].Event.Name, m.Amount)
	case history.KindSeized, history.KindLiquidationPayment:
		s.add(m.Asset+" "+m.Kind, m.Amount)
	}
}

// texts are the sums that are not 0.
func (s *sums) texts() map[string]string {
	out := map[string]string{}
	for key, sum := range *s {
		if sum.Sign() != 0 {
			out[key] = sum.String()
		}
	}
	return out
}

func (h *recordedRun) checkMovement(id ledger.AccountID, step history.Step, m history.Movement) {
	kind, wrong := m.Kind, false
	switch kind {
	case "":
		kind = step.Entries[m.Entry].Event.Name
	case history.KindOpeningBalance, history.KindAdjustment:
		wrong = true
	case history.KindInterest, history.KindAccruedInterest: // Only the rounding of a socialised loss makes supply shrink.
		wrong = m.Balance == history.Suspense || m.Balance == history.Debt && m.Amount.Sign() > 0 ||
			m.Balance == history.Supplied && m.Amount.Cmp(big.NewInt(-10)) < 0
	case "credited", "outflow", "inflow-waiting", "repay-seen", "loan-opened", ledger.EventLiquidated, ledger.EventLiquidates:
		wrong = true // These events do not cause a movement beyond their own amount.
	}
	if wrong && !h.t.Failed() {
		h.t.Errorf("run %d: account %s has the movement %+v in %+v", h.run, id, m, step.Record)
	}
	h.seen[kind]++
	h.seen[m.Asset]++
}

// balancesOf are an account's balances as the API shows them, without those that are 0.
func balancesOf(v *ledger.State, id ledger.AccountID) map[string]string {
	out := map[string]string{}
	positions, _ := v.PositionOf(id)
	for _, p := range positions {
		out[fmt.Sprint(p.Pool, "/", history.Supplied)] = p.Supplied.String()
		out[fmt.Sprint(p.Pool, "/", history.Debt)] = "-" + p.Owed.String()
	}
	for asset := range v.Pools.All() {
		e, _ := v.Suspense.Get(id + "/" + asset)
		out[fmt.Sprint(asset, "/", history.Suspense)] = e.Amount.String()
	}
	maps.DeleteFunc(out, func(_, amount string) bool { return amount == "0" || amount == "-0" })
	return out
}
