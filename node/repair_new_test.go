package node

import "testing"

// A node that waits for its log gives no vote, so a new cluster of such nodes would never elect a leader.
func TestRepair_LeavesANodeThatNeverRanAlone(t *testing.T) {
	r := newRuin(t)
	if done, err := Repair(r.dirs[0], []byte("p")); done != (Repairs{}) || err != nil {
		t.Errorf("repaired %+v, %v", done, err)
	}
}
