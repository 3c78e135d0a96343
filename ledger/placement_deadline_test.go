package ledger_test

import (
	"testing"
)

// A leader who orders no entries for 21 seconds makes ledger time catch up. If that member is also a custodian, they know
// the deadline, and each such stall must not give them the whole return time again.
func TestAShortOutageAtTheDeadlineDoesNotRenewIt(t *testing.T) {
	c := newCustodyCluster(t, withModelTimes)
	c.keep(c.mallory)
	c.spend(c.mallory)
	first := c.placement(c.mallory).Deadline
	const stalls = 3
	for range stalls {
		if c.placement(c.mallory).Deadline < c.State.Millis+120_000 {
			break
		}
		c.untilDeadline(c.mallory, 20)
		accrual := (c.placement(c.mallory).Deadline + 14_999) / 15_000 * 15_000 // the one that would find the default
		for c.State.Millis+1_000 < accrual {
			c.Tick(1_000)
		}
		c.Pass(21)
	}
	if p := c.placement(c.mallory); p.Deadline > first+12*3_600_000 {
		t.Errorf("%d outages of 21 seconds have moved the deadline by %d hours", stalls, (p.Deadline-first)/3_600_000)
	}
}
