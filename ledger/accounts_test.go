package ledger_test

import (
	"reflect"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// What a command leaves may be read by many at once, as a preview is: its
// accounts keep nothing of what they are asked. Seen red with a command that goes on
// as one when it is kept.
func TestReadersKeepNothing(t *testing.T) {
	unpacked := func(s *State) int { return reflect.ValueOf(LendingOf(s).Accounts).Elem().FieldByName("recent").Len() }
	s, ids := scaleState(t, 40)
	LendingOf(s).Accounts.Fold()
	x := DryRun(s)
	if code := x.Guard("preview", func(x *Execution) Code {
		return x.Try(func(x *Execution) Code {
			_, code := LendingOf(x.State()).Supply(ids[0], "btc", fixed.New(1000))
			if kept := unpacked(x.State()); kept != 1 {
				t.Errorf("a command keeps %d accounts of one", kept)
			}
			return code
		})
	}); code != OK {
		t.Fatal(code)
	}
	for name, v := range map[string]*State{"kept": x.State(), "view": s.View(), "frozen": s.Frozen(), "state": s} {
		before := unpacked(v)
		for _, id := range ids {
			v.Accounts.Get(id)
		}
		if after := unpacked(v); after != before {
			t.Errorf("%s: reading left %d accounts behind", name, after-before)
		}
	}
}
