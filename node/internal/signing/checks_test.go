package signing

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

// failingCheck is an approver and an observer that object only to the check that it names.
type failingCheck string

func (f failingCheck) objection(check string) string {
	if string(f) == check {
		return "the check fails"
	}
	return ""
}

func (f failingCheck) unproven(*ledger.State, ledger.Batch) string { return f.objection("solvency") }
func (f failingCheck) Blind(string) string                         { return f.objection("chain view") }
func (f failingCheck) Verdict(plan.AttemptKey) (bool, bool)        { return f != "planning time", true }
func (failingCheck) Picture(string) chains.Observations            { return chains.Observations{} }

func (f failingCheck) refuses(context.Context, *ledger.State, plan.Job) string {
	return f.objection("operator's rules")
}

// The other tests examine each check alone. This one shows that the signer makes them before it joins a session.
func TestNoSessionAfterAFailedCheck(t *testing.T) {
	c, b := plantest.Paying(t)
	j, sig := plan.Job{Batch: b, Attempt: b.Newest()}, made(c, b, 0, 0).Sig
	for _, failing := range []failingCheck{"none", "proven state", "solvency", "operator's rules", "chain view", "planning time", "fence"} {
		m := workertest.New(c, c.State.Epoch().Seat(j.Attempt.Committee(0)[0]))
		m.Consensus = workertest.Vouching(func() bool { return failing != "proven state" })
		chain := &consuming{Chain: m.Chains[b.Chain]}
		if failing == "fence" {
			chain.gone = []string{b.Anchor}
		}
		m.Chains[b.Chain] = chain
		attempt := func(t *testing.T) {
			joined := false
			w := NewSigner(m, Needs{
				Sigs: NewSignatures(m, workertest.Notes{}, nil), Sessions: NewSessions(m), Peers: allAlive{}, Observer: failing, Approver: failing,
				TSS: signFunc(func(context.Context, tss.Request) ([]tss.Signature, error) {
					joined = true
					return []tss.Signature{sig}, nil
				}),
			})
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			if err := w.signAttempt(ctx, j, m.Log()); joined != (failing == "none") {
				t.Errorf("joined a session: %t, error: %v", joined, err)
			}
		}
		t.Run(string(failing), func(t *testing.T) { synctest.Test(t, attempt) })
	}
}

// The chain shows a spend of a coin that is free in the member's ledger. Only a ledger that learns of it may sign.
func TestAJobRepeatsTheFenceWithItsNewerLedger(t *testing.T) {
	for _, learns := range []bool{true, false} {
		c, b := plantest.Paying(t)
		j, sig := plan.Job{Batch: b, Attempt: b.Newest()}, made(c, b, 0, 0).Sig
		m := workertest.New(c, c.State.Epoch().Seat(j.Attempt.Committee(0)[0]))
		m.Consensus = workertest.Vouching(func() bool { return true })
		withoutCoin := c.State.Frozen()
		deposit := c.Inflow(c.Open(plantest.WalletOf(t, 7)), "btc", "100000000", "block-2")
		c.All(ledger.KindInflow, deposit)
		c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 230, Hash: "c"}})
		m.Show(c.State.Frozen())
		m.Chains[b.Chain] = &consuming{Chain: m.Chains[b.Chain], gone: []string{deposit.ID}}
		synctest.Test(t, func(t *testing.T) {
			var joinedAfter time.Duration
			began, joined := time.Now(), false
			w := NewSigner(m, Needs{
				Sigs: NewSignatures(m, workertest.Notes{}, nil), Sessions: NewSessions(m), Peers: allAlive{},
				Observer: failingCheck("none"), Approver: failingCheck("none"),
				TSS: signFunc(func(context.Context, tss.Request) ([]tss.Signature, error) {
					joined, joinedAfter = true, time.Since(began)
					return []tss.Signature{sig}, nil
				}),
			})
			if learns {
				time.AfterFunc(fencePauses[0]+fencePauses[1]/2, func() { m.Show(withoutCoin) })
			}
			if w.runJob(t.Context(), j); joined != learns || joined && joinedAfter != fencePauses[0]+fencePauses[1] {
				t.Errorf("the ledger learns: %t, but the member joined: %t, after %s", learns, joined, joinedAfter)
			}
		})
	}
}
