package plan

import (
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// "A member joins attempt k only if |own clock − ledger time at which k was
// planned| ≤ 60 s at the moment it first approves a head over that plan; the
// verdict is stored" (spec: consensus R5a).
func TestJudgePlans(t *testing.T) {
	c, b := paying(t)
	a := b.Newest()
	at := time.UnixMilli(int64(a.Millis))
	k := AttemptKey{Batch: b.ID, Attempt: 0}
	for name, tc := range map[string]struct {
		height uint64
		now    time.Time
		known  map[AttemptKey]bool
		want   []Verdict
	}{
		"at once":                        {a.Height, at, nil, []Verdict{{Batch: b.ID, Attempt: 0, Timely: true}}},
		"a minute late":                  {a.Height, at.Add(time.Minute), nil, []Verdict{{Batch: b.ID, Attempt: 0, Timely: true}}},
		"later":                          {a.Height, at.Add(time.Minute + time.Millisecond), nil, []Verdict{{Batch: b.ID, Attempt: 0, Timely: false}}},
		"a minute early":                 {a.Height, at.Add(-time.Minute), nil, []Verdict{{Batch: b.ID, Attempt: 0, Timely: true}}},
		"earlier":                        {a.Height, at.Add(-time.Minute - time.Millisecond), nil, []Verdict{{Batch: b.ID, Attempt: 0, Timely: false}}},
		"a head below the plan":          {a.Height - 1, at, nil, nil},
		"judged before, too late":        {a.Height, at, map[AttemptKey]bool{k: false}, []Verdict{{Batch: b.ID, Attempt: 0, Timely: false}}},
		"judged before, in time":         {a.Height, at.Add(time.Hour), map[AttemptKey]bool{k: true}, []Verdict{{Batch: b.ID, Attempt: 0, Timely: true}}},
		"another attempt was judged":     {a.Height, at, map[AttemptKey]bool{{Batch: b.ID, Attempt: 1}: false}, []Verdict{{Batch: b.ID, Attempt: 0, Timely: true}}},
		"judged, though the head is low": {0, at, map[AttemptKey]bool{k: true}, []Verdict{{Batch: b.ID, Attempt: 0, Timely: true}}},
	} {
		if got := Judge(c.State, tc.height, tc.now, tc.known); !slices.Equal(got, tc.want) {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
	// The next attempt gets its own verdict, whatever that of the previous one was.
	c.Some(2, ledger.KindGaveUp, ledger.GaveUp{Batch: b.ID})
	next := c.Payment().Newest()
	now := time.UnixMilli(int64(next.Millis))
	if got := Judge(c.State, next.Height, now, map[AttemptKey]bool{k: false}); !slices.Equal(got, []Verdict{{Batch: b.ID, Attempt: 1, Timely: true}}) {
		t.Errorf("attempt 1: %+v", got)
	}
	// Settled batches and test signatures get no verdict.
	c.Some(3, ledger.KindFinal, ledger.FinalFact{Batch: b.ID, Outcome: ledger.OutcomePaid, TxID: "t", Fee: fixed.New(next.Bitcoin.Fee), Height: 213, Block: "x"})
	if got := Judge(c.State, 1<<40, now, nil); len(got) != 0 {
		t.Errorf("settled: %+v", got)
	}
	if got := Judge(opened(t).State, 1<<40, now, nil); len(got) != 0 {
		t.Errorf("tests: %+v", got)
	}
}
