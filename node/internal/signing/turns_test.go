package signing

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

type allAlive struct{}

func (allAlive) Alive(p2p.ID) bool { return true }

type countBlames struct {
	mu sync.Mutex
	of map[tss.PartyID]int
}

func (b *countBlames) NoteBlame(err error, _ tss.Request) {
	var blame *tss.Blame
	errors.As(err, &blame)
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range blame.Culprits {
		b.of[c]++
	}
}

type signFunc func(context.Context, tss.Request) ([]tss.Signature, error)

func (f signFunc) SignEach(ctx context.Context, r tss.Request) ([]tss.Signature, error) {
	return f(ctx, r)
}

// The last of the roster, which is no party of turn 0, sends Joins of later turns and nothing else.
// A session needs all its parties within 700 ms and then 1.6 s.
func TestJoinsDoNotEndHealthySessions(t *testing.T) {
	for _, disturb := range []bool{false, true} {
		c, b := plantest.Paying(t)
		j := plan.Job{Batch: b, Attempt: b.Newest()}
		faulty := j.Attempt.Roster[3]
		sig := made(c, b, 0, 0).Sig
		members := map[ledger.MemberID]*workertest.Member{}
		for i, k := range c.Keys {
			if plantest.IDOf(k) != faulty {
				members[plantest.IDOf(k)] = workertest.New(c, i)
			}
		}
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			in := map[ledger.MemberID]tss.Request{} // the first session of each
			joined := map[tss.SessionID]map[ledger.MemberID]bool{}
			ended := map[tss.SessionID]bool{}
			blames := &countBlames{of: map[tss.PartyID]int{}}
			ws := map[ledger.MemberID]*Signer{}
			absent := func(r tss.Request) (out []tss.PartyID) {
				mu.Lock()
				defer mu.Unlock()
				for _, p := range r.Parties {
					if !joined[r.Session][ledger.MemberID(p)] && !ended[r.Session] {
						out = append(out, p)
					}
				}
				return out
			}
			for id, m := range members {
				ws[id] = NewSigner(m, Needs{
					Sigs: NewSignatures(m, workertest.Notes{}, nil), Sessions: NewSessions(m), Peers: allAlive{}, Accuser: blames,
					TSS: signFunc(func(ctx context.Context, r tss.Request) ([]tss.Signature, error) {
						mu.Lock()
						if _, ok := in[id]; !ok {
							in[id] = r
						}
						if joined[r.Session] == nil {
							joined[r.Session] = map[ledger.MemberID]bool{}
						}
						joined[r.Session][id] = true
						mu.Unlock()
						defer func() { mu.Lock(); delete(joined[r.Session], id); mu.Unlock() }()
						for i := 0; len(absent(r)) > 0; i++ {
							if i == 7 {
								return nil, &tss.Blame{Reason: tss.NotJoined, Culprits: absent(r)}
							}
							for _, p := range absent(r) {
								if w := ws[ledger.MemberID(p)]; w != nil {
									w.Sessions.takeJoin(id, r.Batch, r.Attempt, 0, uint64(r.Turn))
								}
							}
							if !worker.Sleep(ctx, 100*time.Millisecond) {
								return nil, ctx.Err()
							}
						}
						if !worker.Sleep(ctx, 1600*time.Millisecond) {
							return nil, ctx.Err()
						}
						if gone := absent(r); len(gone) > 0 {
							return nil, &tss.Blame{Reason: tss.Silent, Culprits: gone}
						}
						mu.Lock()
						ended[r.Session] = true
						mu.Unlock()
						return []tss.Signature{sig}, nil
					}),
				})
			}
			ctx, stop := context.WithTimeout(t.Context(), 5*time.Minute)
			defer stop()
			sent := 0
			var all, other sync.WaitGroup
			other.Go(func() {
				for disturb && worker.Sleep(ctx, time.Second) {
					for id, w := range ws {
						mu.Lock()
						r, ok := in[id]
						mu.Unlock()
						if !ok || slices.Contains(j.Attempt.Committee(uint64(r.Turn)), faulty) {
							continue
						}
						turn := uint64(r.Turn) + 1
						for !slices.Contains(j.Attempt.Committee(turn), id) {
							turn++
						}
						sent++
						w.Sessions.takeJoin(faulty, b.ID, j.Attempt.K, 0, turn)
					}
				}
			})
			begin := time.Now()
			for _, w := range ws {
				all.Go(func() {
					ins, _, _ := w.inputs(c.State, j)
					err := w.runTurns(ctx, j, tasksOf(ins, j.Attempt.M)[0], w.Log())
					if took := time.Since(begin); err != nil || took > 2*time.Second {
						t.Errorf("disturbed %v: after %v: %v", disturb, took, err)
					}
				})
			}
			all.Wait()
			stop()
			other.Wait()
			if disturb != (sent > 0) || !disturb && len(blames.of) > 0 {
				t.Errorf("disturbed %v: %d Joins sent, suspicions %v", disturb, sent, blames.of)
			}
		})
	}
}

// In a session of turn 0 at 7 of 10, a member is called to turn 84, the first without the first of the roster.
func TestCalledMemberJoinsTheNamedTurn(t *testing.T) {
	c, b := plantest.Paying(t, plantest.SevenOfTen)
	j := plan.Job{Batch: b, Attempt: b.Newest()}
	roster := j.Attempt.Roster
	m := workertest.New(c, c.State.Epoch().Seat(roster[1]))
	called, _ := j.Attempt.NextTurn(0, func(c []ledger.MemberID) bool { return !slices.Contains(c, roster[0]) })
	sig := made(c, b, 0, 0).Sig
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var joined []uint16
		w := NewSigner(m, Needs{
			Sigs: NewSignatures(m, workertest.Notes{}, nil), Sessions: NewSessions(m), Peers: allAlive{},
			TSS: signFunc(func(ctx context.Context, r tss.Request) ([]tss.Signature, error) {
				mu.Lock()
				joined = append(joined, r.Turn)
				mu.Unlock()
				if uint64(r.Turn) == called {
					return []tss.Signature{sig}, nil
				}
				<-ctx.Done()
				return nil, ctx.Err()
			}),
		})
		ctx, stop := context.WithCancel(t.Context())
		var caller sync.WaitGroup
		caller.Go(func() {
			for worker.Sleep(ctx, 100*time.Millisecond) {
				w.Sessions.takeJoin(roster[2], b.ID, j.Attempt.K, 0, called)
			}
		})
		ins, _, _ := w.inputs(c.State, plan.Job{Batch: b, Attempt: b.Newest()})
		err := w.runTurns(ctx, j, tasksOf(ins, 7)[0], w.Log())
		stop()
		caller.Wait()
		if err != nil || !slices.Equal(joined, []uint16{0, 84}) {
			t.Errorf("called to turn %d, joined %v: %v", called, joined, err)
		}
	})
}

// A member outside the first committee leaves the work to it, but not for ever.
func TestStandbyEnds(t *testing.T) {
	c, b := plantest.Paying(t)
	j := plan.Job{Batch: b, Attempt: b.Newest()}
	m := workertest.New(c, c.State.Epoch().Seat(j.Attempt.Roster[3]))
	sig := made(c, b, 0, 0).Sig
	synctest.Test(t, func(t *testing.T) {
		w := NewSigner(m, Needs{
			Sigs: NewSignatures(m, workertest.Notes{}, nil), Sessions: NewSessions(m), Peers: allAlive{},
			TSS: signFunc(func(context.Context, tss.Request) ([]tss.Signature, error) { return []tss.Signature{sig}, nil }),
		})
		ctx, stop := context.WithTimeout(t.Context(), signrules.StandbyLimit+3*time.Second)
		defer stop()
		begin := time.Now()
		ins, _, _ := w.inputs(c.State, j)
		if err := w.runTurns(ctx, j, tasksOf(ins, 3)[0], w.Log()); err != nil || time.Since(begin) < signrules.StandbyLimit {
			t.Errorf("after %v: %v", time.Since(begin), err)
		}
	})
}
