package lending

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// A capacity is at least one minimum withdrawal, at most its amount, and a part
// of it while a divisor says so.
func TestCapacity(t *testing.T) {
	p := Pool{Param: core.PoolParam{MinWithdraw: n("50")}, Cash: n("10000"), Reserved: n("500"), Suspended: n("500")}
	for _, tc := range []struct {
		bps     uint64
		most    string
		divisor uint64
		want    string
	}{
		{0, "0", 1, "0"}, {500, "0", 1, "550"}, {500, "0", 4, "137"}, {500, "200", 1, "200"}, {500, "200", 4, "50"},
		{10, "0", 1, "50"}, {0, "300", 1, "300"}, {0, "300", 4, "75"}, {0, "7", 1, "50"}, {1_000_000, "0", 1, "1100000"},
	} {
		if got := p.Capacity(tc.bps, n(tc.most), tc.divisor); got != n(tc.want) {
			t.Errorf("%d bps, at most %s, by %d: %s, want %s", tc.bps, tc.most, tc.divisor, got, tc.want)
		}
	}
}
