package signing

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/tss"
)

// Every session fails here, so the member goes through all sets that it would sign with.
func TestSignerPrefersSetsThatHaveNotFailed(t *testing.T) {
	for name, c := range map[string]struct {
		rejections  int
		called      bool
		first, ever bool // the set is joined first, and at all
	}{
		"trusted": {0, false, true, true},
		"avoided": {1, false, false, true},
		"refused": {3, true, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFailingSet(t)
			for range c.rejections {
				f.reject(f.req)
			}
			synctest.Test(t, func(t *testing.T) {
				var joined []bool // by session: whether it was of the set
				var w *Signer
				w = NewSigner(f.Member, Needs{
					Sigs: NewSignatures(f.Member, workertest.Notes{}, nil), Sessions: NewSessions(f.Member), Peers: allAlive{}, Failures: f.LateFailures,
					TSS: signFunc(func(_ context.Context, r tss.Request) ([]tss.Signature, error) {
						joined = append(joined, slices.Equal(r.Parties, f.req.Parties))
						if c.called {
							w.Sessions.takeJoin(membersOf(f.req.Parties)[1], f.job.Batch.ID, f.job.Attempt.K, 0, 0)
						}
						time.Sleep(time.Second)
						return nil, errors.New("failed")
					}),
				})
				v := w.View()
				ins, _, err := w.inputs(v, f.job)
				if err != nil {
					t.Fatal(err)
				}
				if err := w.runTurns(t.Context(), f.job, tasksOf(ins, f.job.Attempt.M)[0], w.Log()); !errors.Is(err, errGiveUp) {
					t.Fatal(err)
				}
				if joined[0] != c.first || slices.Contains(joined, true) != c.ever {
					t.Errorf("sessions of the set among those joined: %v", joined)
				}
			})
		})
	}
}
