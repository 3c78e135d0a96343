package history

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// A statement reads across segments, the records in memory, and a disk that is written meanwhile.
func TestStatementReadsEveryRecordOnce(t *testing.T) {
	const last = 3000
	s := Open(small(t.TempDir(), 1000))
	defer s.Close()
	tell(s, 1, last-100)
	settle(t, s)
	tell(s, last-99, last)
	v := &ledger.State{Height: last}
	for _, below := range []uint64{0, 1500} {
		var got, want []uint64
		for h := uint64(last); h > 0; h-- {
			if touches(rec(h), account(1)) && (below == 0 || h < below) {
				want = append(want, h)
			}
		}
		err := s.Statement(t.Context(), v, account(1), below, func(step Step) bool {
			if !step.Current {
				got = append(got, step.Height)
			}
			now, _ := s.Now()
			tell(s, now+1, now+2)
			return true
		})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("below %d: %v, %v; want %v", below, got, err, want)
		}
	}

	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	steps := 0
	err := s.Statement(ctx, v, account(1), 0, func(Step) bool {
		steps++
		leave()
		return true
	})
	if !errors.Is(err, context.Canceled) || steps != 1 {
		t.Errorf("after the caller left: %d steps, %v", steps, err)
	}
}

func touches(r Record, id ledger.AccountID) bool {
	return r.Account == id || slices.ContainsFunc(r.Entries, func(e Entry) bool { return e.Event.Account == id })
}
