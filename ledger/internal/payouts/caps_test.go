package payouts

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// cappedPool returns a state in which 1,000 units of the asset "x" may leave in an hour, and 2,400 in a day.
func cappedPool() *State {
	env := core.Env{Version: core.NewestRules, Millis: 1_700_000_000_000}
	s := &State{
		Env:       env,
		Committee: committee.State{Env: env, Quarantine: new(storage.Table[string, uint64])},
		Pools:     new(lending.Pools),
		Buckets:   new(storage.Table[string, Buckets]),
		Draws:     new(storage.Table[string, Draw]),
		Solvency:  new(storage.Table[string, custody.Solvency]),
	}
	s.Pools.Put("x", lending.Pool{Param: core.PoolParam{Asset: "x", CapHourBps: 1_000, CapDayBps: 2_400}, Cash: fixed.New(10_000)})
	return s
}

func payoutOf(gross uint64) core.Outflow {
	return core.Outflow{ID: 1, Account: "a", Asset: "x", Gross: fixed.New(gross)}
}

func TestCapsRefillInProportionToTime(t *testing.T) {
	s := cappedPool()
	s.Draw(payoutOf(600))
	if !s.CapsLet(payoutOf(400)) || s.CapsLet(payoutOf(401)) {
		t.Error("after a payout of 600 the hourly cap does not leave exactly 400")
	}
	start := s.Millis
	for _, c := range []struct{ millis, hour, day uint64 }{
		{3_599, 600, 600}, {3_600, 599, 600}, {core.HourMillis / 2, 100, 550}, {core.HourMillis, 0, 500}, {core.DayMillis, 0, 0},
	} {
		s.Millis = start + c.millis
		if hour, day := s.Caps("x"); hour.Drawn != fixed.New(c.hour) || day.Drawn != fixed.New(c.day) {
			t.Errorf("after %d ms: %s and %s are drawn, want %d and %d", c.millis, hour.Drawn, day.Drawn, c.hour, c.day)
		}
	}
}

func TestPayoutAboveTheCapNeedsFullBuckets(t *testing.T) {
	s := cappedPool()
	if !s.CapsLet(payoutOf(5_000)) {
		t.Error("full buckets do not admit a payout above their capacity")
	}
	s.Draw(payoutOf(1))
	if s.CapsLet(payoutOf(5_000)) {
		t.Error("buckets that are not full admit a payout above their capacity")
	}
}

func TestQuarantineQuartersTheCaps(t *testing.T) {
	s := cappedPool()
	s.Committee.Quarantine.Put("member", s.Millis+1)
	if hour, day := s.Capacities("x"); hour != fixed.New(250) || day != fixed.New(600) {
		t.Errorf("during a quarantine: %s and %s", hour, day)
	}
	s.Committee.Quarantine.Put("member", s.Millis)
	if hour, day := s.Capacities("x"); hour != fixed.New(1_000) || day != fixed.New(2_400) {
		t.Errorf("after a quarantine: %s and %s", hour, day)
	}
}
