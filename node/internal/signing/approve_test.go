package signing

import (
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/node/policy"
)

func operatorRules(s *policy.Screening, limits ...policy.Limit) OperatorRules {
	return func() ([]policy.Limit, *policy.Screening) { return limits, s }
}

// approverOf returns the Approver of member i.
func approverOf(t *testing.T, c *plantest.Cluster, i int) *Approver {
	t.Helper()
	n, err := NewApprover(workertest.New(c, i), operatorRules(nil), func() (bool, string) { return false, "" }, new(workertest.Promises))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// A member whose clock is far from ledger time withholds its approval and records no verdicts.
func TestApprovalNeedsTheTime(t *testing.T) {
	c, b := plantest.Paying(t) // whose ledger time is years ago
	n := approverOf(t, c, 0)
	if _, err := n.MayApprove(ledger.Approval{Height: c.State.Height}); err == nil {
		t.Error("approved with a clock years away")
	}
	if _, known := n.Verdict(plan.AttemptKey{Batch: b.ID}); known {
		t.Error("judged without approving")
	}
	// Before keys there is nothing to pay, and time starts where genesis says.
	n = approverOf(t, plantest.New(t), 0)
	if _, err := n.MayApprove(ledger.Approval{}); err != nil {
		t.Errorf("before keys: %v", err)
	}
	// A ledger whose time runs ahead of this member's clock.
	ahead := plantest.Running(t, func(g *ledger.Genesis) { g.Millis = uint64(time.Now().Add(24 * time.Hour).UnixMilli()) })
	if _, err := approverOf(t, ahead, 0).MayApprove(ledger.Approval{Height: ahead.State.Height}); err == nil {
		t.Error("approved with ledger time a day ahead")
	}
}
