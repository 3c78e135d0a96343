package signing

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/policy"
	"github.com/coffer-network/coffer/node/internal/signers"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// solvent is the real approver, except that custody is proven.
type solvent struct{ *Approver }

func (solvent) unproven(*ledger.State, ledger.Batch) string { return "" }

// obstaclesWithoutScreening returns what a member reports after it has tried to sign while its screening service is down.
func obstaclesWithoutScreening(t *testing.T, c *plantest.Cluster, b ledger.Batch, seat int) []client.Obstacle {
	t.Helper()
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer down.Close()
	m := workertest.New(c, seat)
	m.Consensus = workertest.Vouching(func() bool { return true })
	rules := func() ([]policy.Limit, *policy.Screening) { return nil, policy.NewScreening(down.URL) }
	approver := &Approver{Member: m, rules: rules, refusals: map[plan.AttemptKey]ledger.Refusal{}}
	w := NewSigner(m, Needs{Sessions: NewSessions(m), Approver: solvent{approver}, Observer: failingCheck("none")})
	err := w.signAttempt(t.Context(), plan.Job{Batch: b, Attempt: b.Newest()}, m.Log())
	w.Sessions.setbacks.checked(b, err)
	if len(w.Sessions.Refused()) == 0 {
		t.Fatalf("the member did not refuse: %v", err)
	}
	return w.Sessions.Refused()
}

// Screening fails closed, so two members whose service is down refuse every user's payout.
func TestScreeningOutageLeavesNoSpareSigner(t *testing.T) {
	c, b := plantest.Paying(t)
	reported := map[ledger.MemberID][]client.Obstacle{}
	for seat, m := range c.State.Epoch().Members[:2] {
		reported[m.ID] = obstaclesWithoutScreening(t, c, b, seat)
	}
	if spare := signers.Assess(c.State, nil, reported).SpareOn(b.Chain); spare >= 0 {
		t.Errorf("no payout on %s can be signed, but the cluster has %d spare signers: %v", b.Chain, spare, reported[c.State.Epoch().Members[0].ID])
	}
}
