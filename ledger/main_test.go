package ledger

import (
	"runtime/debug"
	"testing"
)

// The tests allocate much and keep little, so collecting less often saves time.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}
