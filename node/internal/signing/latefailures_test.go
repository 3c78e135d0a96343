package signing

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
	"github.com/prometheus/client_golang/prometheus"
)

// failingSet is a member with a payment to sign, and the request of its first turn.
type failingSet struct {
	*LateFailures
	dir string
	job plan.Job
	req tss.Request
}

func newFailingSet(t *testing.T) failingSet {
	t.Helper()
	c, b := plantest.Paying(t)
	f := failingSet{dir: t.TempDir(), job: plan.Job{Batch: b, Attempt: b.Newest()}}
	m := workertest.New(c, 0)
	committee := f.job.Attempt.Committee(0)
	m.ID = committee[0]
	var err error
	if f.LateFailures, err = NewLateFailures(m, f.dir); err != nil {
		t.Fatal(err)
	}
	f.req = tss.Request{Kind: tss.Sign, Key: signrules.KeyID(b.Key), Epoch: f.job.Attempt.Epoch, Try: f.job.Attempt.Try}
	for _, id := range committee {
		f.req.Parties = append(f.req.Parties, tss.PartyID(id))
	}
	return f
}

func (f failingSet) reject(r tss.Request) {
	f.Record(r, tss.LateFailure{Begun: time.Now(), Err: &tss.Blame{Culprits: r.Parties[2:], Reason: tss.Failed, Round: 2, Check: "S11"}})
}

// wantGauges compares the gauges that are not 0.
func (f failingSet) wantGauges(t *testing.T, want map[string]float64) {
	t.Helper()
	reg := prometheus.NewRegistry()
	f.Register(reg)
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			name := family.GetName()
			for _, l := range m.GetLabel() {
				name += " " + l.GetValue()
			}
			if v := m.GetGauge().GetValue(); v != 0 {
				got[name] = v
			}
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("gauges %v, want %v", got, want)
	}
}

func TestLateFailuresRefuseOnlyTheirSet(t *testing.T) {
	f := newFailingSet(t)
	f.reject(f.req)
	f.wantGauges(t, map[string]float64{"coffer_signer_sets avoided": 1})
	if f.Refuses(f.req) {
		t.Error("refused after one failure")
	}
	f.reject(f.req)
	f.reject(f.req)
	var err error
	if f.LateFailures, err = NewLateFailures(f.Member, f.dir); err != nil { // a restart
		t.Fatal(err)
	}
	f.wantGauges(t, map[string]float64{"coffer_signer_sets refused": 1})
	if !f.Refuses(f.req) {
		t.Error("not refused after three failures")
	}
	standing := f.standings(f.job, task{{}})
	for turn, want := range []signrules.Standing{signrules.Refused, signrules.Trusted, signrules.Trusted, signrules.Trusted} {
		if got := standing(f.job.Attempt.Committee(uint64(turn))); got != want {
			t.Errorf("the committee of turn %d is %s, want %s", turn, got, want)
		}
	}
	taproot := task{{}}
	taproot[0].Taproot = true
	if got := f.standings(f.job, taproot)(f.job.Attempt.Committee(0)); got != signrules.Trusted {
		t.Errorf("for FROST the set is %s", got)
	}
	refreshed := f.req
	if refreshed.Epoch++; f.Refuses(refreshed) {
		t.Error("refused with new key shares")
	}
}

func TestAlertIgnoresReplacedKeyShares(t *testing.T) {
	f := newFailingSet(t)
	v := f.View()
	k, _ := v.Keys.Get(ledger.KeyECDSA1)
	if k.Epoch == 0 {
		t.Fatal("the test needs an earlier epoch")
	}
	old := f.req
	old.Epoch = k.Epoch - 1
	f.reject(old)
	f.Record(f.req, tss.LateFailure{Abandoned: true, Begun: time.Now(), Err: &tss.Blame{Reason: tss.Disconnected}})
	f.wantGauges(t, map[string]float64{"coffer_abandoned_sessions": 1})
}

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
