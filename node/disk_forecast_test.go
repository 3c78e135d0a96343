package node

import (
	"math"
	"testing"
	"time"
)

// The forecast uses the last week's consumption, and ends where the node would reject its clients.
func TestDaysOfDisk(t *testing.T) {
	const gib = 1 << 30
	var d trend
	now := time.Unix(0, 0)
	days := func(free uint64) int {
		left, known := d.days(now, free, 2*gib)
		if !known {
			return -1
		}
		return int(math.Round(left))
	}
	d.note(now, 100*gib)
	if got := days(99 * gib); got != -1 {
		t.Errorf("at once: %d days", got)
	}
	for hour := range uint64(480) { // a GiB a day, after ten days two
		now = now.Add(time.Hour)
		d.note(now, 100*gib-hour*gib/24-(max(hour, 240)-240)*gib/24)
	}
	if got := days(70 * gib); got != 34 {
		t.Errorf("%d days, want those of 68 GiB at 2 GiB a day", got)
	}
	if got := days(1 * gib); got != 0 {
		t.Errorf("below the limit: %d days", got)
	}
	if got := days(100 * gib); got != -1 {
		t.Errorf("a disk that does not fill: %d days", got)
	}
	if len(d.seen) != trendKeeps {
		t.Errorf("%d samples", len(d.seen))
	}
}
