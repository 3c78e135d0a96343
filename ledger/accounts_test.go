package ledger

import (
	"reflect"
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// What a command leaves may be read by many at once, as a preview is: its
// accounts keep nothing of what they are asked. Seen red with a command that goes on
// as one when it is kept.
func TestReadersKeepNothing(t *testing.T) {
	unpacked := func(s *State) int { return reflect.ValueOf(s.Accounts.rw).FieldByName("recent").Len() }
	s, ids := scaleState(t, 40)
	s.Accounts.rw.Fold()
	x := &execution{s: s.View(), verdicts: computed{}}
	if code := x.guard("preview", func(x *execution) Code {
		return x.try(func(x *execution) Code {
			_, code := lendingOf(x.s).Supply(ids[0], "btc", fixed.New(1000))
			if kept := unpacked(x.s); kept != 1 {
				t.Errorf("a command keeps %d accounts of one", kept)
			}
			return code
		})
	}); code != OK {
		t.Fatal(code)
	}
	for name, v := range map[string]*State{"kept": x.s, "view": s.View(), "frozen": s.Frozen(), "state": s} {
		before := unpacked(v)
		for _, id := range ids {
			v.Accounts.get(id)
		}
		if after := unpacked(v); after != before {
			t.Errorf("%s: reading left %d accounts behind", name, after-before)
		}
	}
}
