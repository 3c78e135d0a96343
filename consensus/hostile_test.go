package consensus

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
)

var (
	hostileRuns = flag.Int("hostile.runs", series.Of(8, 24), "runs of TestOneHostileMember")
	hostileSeed = flag.Uint64("hostile.seed", 1, "seed of its first run")
)

// recoverWithin bounds how long the honest members may need after the hostile one has stopped. It
// allows for an exhausted term budget, and for rewinds of followers and of the leader.
const recoverWithin = 5 * time.Minute

// One member sends messages of every kind with boundary values, out of order and repeatedly, and
// answers requests in the same way. No honest node may end. After it has stopped, the others
// must order a payout and certify it, which lets them sign, and do so again after a restart.
// A seed fixes the attack; raft's timeouts remain random.
//
// Seen failing with each of these removed: the votes of a rules decision, possibleTerm, the limit
// on an entry's size, and rewinds.
func TestOneHostileMember(t *testing.T) {
	runs := uint64(*hostileRuns)
	if testing.Short() {
		runs = min(runs, 6)
	}
	for seed := *hostileSeed; seed < *hostileSeed+runs; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			n, settings := 4, Settings{}
			if seed%8 == 0 {
				n = 7
			}
			if seed%2 == 1 {
				settings = Settings{SnapshotThreshold: 40, SnapshotInterval: 2 * time.Second, TrailingLogs: 60}
			}
			virtual(t, n, settings, func(t *testing.T, c *cluster) {
				s := newSiege(t, c)
				if seed%4 == 2 {
					s.replace(2)
				}
				h := newHostile(s, rand.New(rand.NewPCG(seed, 0)))
				defer func() {
					if t.Failed() {
						t.Log(h.trace())
					}
				}()
				h.attack()
				s.recovers(seed%3 == 0)
			})
		})
	}
}

// siege is a running cluster under the newest rules, of which one member is about to misbehave.
type siege struct {
	*cluster
	faulty  *member
	honest  []*member
	former  []*member // they were replaced before the attack
	before  Receipt   // of a command that was certified before the attack
	rewinds int
	payouts int
	lines   *logLines

	certified []ledger.Approval // every certificate that an honest member was seen to hold
}

// strictLog refuses what raftlog refuses, which cannot run in virtual time.
type strictLog struct{ memoryLog }

func (l strictLog) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

func (l strictLog) StoreLogs(es []*raft.Log) error {
	last, err := l.LastIndex()
	for _, e := range es {
		if e.Index == 0 || last != 0 && e.Index != last+1 {
			return raftlog.ErrGap
		}
		if len(e.Data) > raftlog.MaxEntry {
			return raftlog.ErrTooLarge
		}
		last = e.Index
	}
	return errors.Join(err, l.memoryLog.StoreLogs(es))
}

func newSiege(t *testing.T, c *cluster) *siege {
	c.rules = ledger.NewestRules
	for _, m := range c.members {
		m.log = strictLog{newMemoryLog()}
	}
	lines := &logLines{lines: map[string]logLine{}}
	if !c.quiet.Enabled(t.Context(), slog.LevelError) { // CONSENSUS_LOG is not set
		c.quiet = slog.New(slog.NewTextHandler(lines, nil))
	}
	c.start(c.members...)
	s := &siege{cluster: c, lines: lines, before: c.submit(c.leader(), "plan before")}
	for _, m := range c.members {
		c.promised(m, s.before.Height)
	}
	var clocks sync.WaitGroup
	t.Cleanup(clocks.Wait)
	for _, m := range c.members {
		clocks.Go(func() { tellTime(t.Context(), m) })
	}
	return s
}

// tellTime attests the member's clock, as a node does.
func tellTime(ctx context.Context, m *member) {
	for ctx.Err() == nil {
		step, cancel := context.WithTimeout(ctx, 2*time.Second)
		if live := m.live.Load(); live != nil {
			_, _ = live.Submit(step, fmt.Appendf(nil, "clock %d", time.Now().UnixMilli()))
		}
		<-step.Done()
		cancel()
	}
}

func (s *siege) corrupt(m *member) {
	s.faulty, s.honest = m, s.others(m)
	m.hostile.Store(true)
}

// tend reopens members after a rewind, as the node does, and fails if one stopped for another reason.
func (s *siege) tend() {
	s.t.Helper()
	for _, m := range s.members {
		if !m.up() {
			continue
		}
		if cert, ok := m.Certificate(0); ok && !slices.Contains(s.certified, cert.Approval) {
			s.certified = append(s.certified, cert.Approval)
		}
		switch err := m.Err(); {
		case errors.Is(err, ErrRewind):
			s.rewinds++
			to, _ := m.guard.number(keyRewindTo)
			s.t.Logf("%s member %d (%s, log %s, obstructed %t) keeps its log up to %d: %v",
				time.Now().Format("04:05"), m.n, m.raft.State(), logTerms(m), m.obstructed(m.now()), to, err)
			s.stop(m)
			s.start(m)
		case err != nil:
			s.report()
			s.t.Fatalf("member %d ended: %v", m.n, err)
		}
	}
}

func (s *siege) sleep(d time.Duration) {
	s.t.Helper()
	for ; d > 0; d -= time.Second {
		time.Sleep(min(d, time.Second))
		s.tend()
	}
}

// pays reports whether the honest members order a payout in time, and each holds a certificate for it.
func (s *siege) pays(within time.Duration) bool {
	s.t.Helper()
	s.payouts++
	tx := fmt.Sprint("plan payout ", s.payouts)
	signs := func(m *member) bool {
		m.app.mu.Lock()
		plans := m.app.s.Plans
		m.app.mu.Unlock()
		i := slices.IndexFunc(plans, func(p toyPlan) bool { return p.Text == tx })
		if i < 0 {
			return false
		}
		_, ok := m.Certificate(plans[i].Height)
		return ok
	}
	for end := time.Now().Add(within); time.Now().Before(end); {
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
		_, _ = s.honest[0].Submit(ctx, []byte(tx))
		cancel()
		s.sleep(time.Second)
		if !slices.ContainsFunc(s.honest, func(m *member) bool { return !signs(m) }) {
			return true
		}
	}
	return false
}

func (s *siege) mustPay(when string, within time.Duration) {
	s.t.Helper()
	if s.pays(within) {
		return
	}
	s.report()
	s.t.Fatalf("%s, no payout was certified within %s (%d rewinds)", when, within, s.rewinds)
}

// recovers stops the faulty member, or restarts it as an honest one, and checks that the others continue with all
// that was certified.
func (s *siege) recovers(reformed bool) {
	s.t.Helper()
	s.stop(s.faulty)
	if reformed {
		s.start(s.faulty)
	}
	stopped := time.Now()
	s.mustPay("after the faulty member stopped", recoverWithin)
	s.t.Logf("certified %.0f s after the faulty member stopped, with %d rewinds", time.Since(stopped).Seconds(), s.rewinds)
	s.stop(s.honest...) // a state that does not follow from the log shows now
	s.start(s.honest...)
	s.mustPay("after a restart", recoverWithin)
	for _, m := range s.honest {
		for _, a := range s.certified {
			if head, err := m.Head(a.Height); a.Height <= m.Height() && (err != nil || head != a.Head) {
				s.t.Errorf("member %d lost the certified head of height %d (%v)", m.n, a.Height, err)
			}
		}
		if !slices.Contains(m.app.texts(), "plan before") {
			s.t.Errorf("member %d lost a payout from before the attack", m.n)
		}
	}
}
