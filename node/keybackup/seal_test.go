package keybackup

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/tss/keystore"
)

// A backup holds the active key shares, those that a rollback restores, and those staged for an epoch activation. It
// omits those that a rollback or a failed try has abandoned. If no epoch was recorded, the newest shares that were ever
// active count as the active ones.
func TestPlanBackup(t *testing.T) {
	id := func(epoch, try uint64) keystore.ShareID { return keystore.ShareID{Key: "k", Epoch: epoch, Try: try} }
	const S, A, R, W = keystore.Staged, keystore.Active, keystore.Retired, keystore.Wiped
	type states = map[keystore.ShareID]keystore.ShareState
	note := func(epoch uint64, of keystore.ShareID) datadir.InForce {
		return datadir.InForce{Epoch: epoch, Shares: []keystore.ShareID{of}}
	}
	for when, tc := range map[string]struct {
		now  datadir.InForce
		held states
		want string
	}{
		"the first epoch":     {note(1, id(1, 2)), states{id(1, 1): S, id(1, 2): A}, "1/2"},
		"after a refresh":     {note(3, id(3, 1)), states{id(1, 1): W, id(2, 1): R, id(3, 1): A}, "2/1 3/1"},
		"not retired yet":     {note(3, id(3, 1)), states{id(2, 1): A, id(3, 1): A}, "2/1 3/1"},
		"after a rollback":    {note(3, id(1, 1)), states{id(1, 1): R, id(2, 1): R}, "1/1"},
		"a flip cut short":    {note(2, id(2, 1)), states{id(1, 1): A, id(2, 1): S}, "1/1 2/1"},
		"staged":              {note(3, id(1, 1)), states{id(1, 1): R, id(2, 7): S, id(4, 1): S, id(4, 2): S}, "1/1 4/1 4/2"},
		"not held":            {note(2, id(2, 1)), states{id(1, 1): A}, "1/1 2/1"},
		"no note":             {datadir.InForce{}, states{id(1, 1): R, id(2, 1): A, id(3, 1): S}, "1/1 2/1 3/1"},
		"no note, a rollback": {datadir.InForce{}, states{id(1, 1): R, id(2, 1): R}, "1/1 2/1"},
	} {
		if tc.now.Epoch == 0 {
			tc.now = datadir.NewestInForce(tc.held)
		}
		var got []string
		for _, x := range planBackup(tc.now, tc.held) {
			got = append(got, fmt.Sprintf("%d/%d", x.Epoch, x.Try))
		}
		slices.Sort(got)
		if s := strings.Join(got, " "); s != tc.want {
			t.Errorf("%s: %s, want %s", when, s, tc.want)
		}
	}
}
