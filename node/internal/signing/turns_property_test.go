package signing

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

var (
	signerFor  = flag.Duration("signer.for", 0, "run TestHonestMembersSign on new seeds for this long")
	signerSeed = flag.Uint64("signer.seed", 0, "replay one run of TestHonestMembersSign and print its sessions")
)

// TestHonestMembersSign runs the real turns and the real intake of signatures in virtual time,
// with mock sessions, at 3 of 4 and at 7 of 10. Honest members start at different times with
// different suspicions, and one may restart. Faulty members spoil sessions, and send Joins and
// signatures with boundary values. Within the scenario's bound every honest member must hold
// signatures that complete the transaction, and must still hold them after a restart. On the way
// no call may end a session, and a member that is free must join the turn that it is called to.
func TestHonestMembersSign(t *testing.T) {
	shapes := signingShapes(t)
	first, runs := uint64(1), series.Of[uint64](12, 60)
	switch {
	case *signerSeed != 0:
		first, runs = *signerSeed, 1
	case *signerFor > 0:
		first, runs = uint64(time.Now().UnixNano()), math.MaxInt32
	}
	took := map[string][]time.Duration{}
	slowest := map[string]uint64{}
	failures := 0
	for seed, begin := first, time.Now(); seed < first+runs && failures < 3 && (*signerFor == 0 || time.Since(begin) < *signerFor); seed++ {
		x := &signingWorld{signingShape: shapes[seed%uint64(len(shapes))], seed: seed, sessions: map[tss.SessionID]*mockSession{}}
		x.draw()
		var d time.Duration
		var err error
		synctest.Test(t, func(t *testing.T) { d, err = x.play(t.Context()) })
		if *signerSeed != 0 {
			t.Logf("faulty %v, conduct %v\n%s", x.faulty, x.repertoire, strings.Join(x.trace, "\n"))
		}
		if err != nil {
			failures++
			t.Errorf("-signer.seed %d (%s): %v", seed, x.class, err)
		}
		if len(took[x.class]) == 0 || d > took[x.class][len(took[x.class])-1] {
			slowest[x.class] = seed
		}
		took[x.class] = append(took[x.class], d)
		slices.Sort(took[x.class])
	}
	for _, class := range slices.Sorted(maps.Keys(took)) {
		ds := took[class]
		t.Logf("%s: %d runs, median %v, 99th percentile %v, longest %v (seed %d)", class, len(ds), ds[len(ds)/2], ds[len(ds)*99/100], ds[len(ds)-1], slowest[class])
	}
}

// With a full window, a session may last two minutes. One member drags out its sessions, and calls more of them
// either at once or shortly before the first one ends. The others must sign before the fee bump.
func TestOneSlowMemberCostsOneSession(t *testing.T) {
	shape := signingShapes(t)[0]
	for seed := range series.Of[uint64](8, 64) {
		x := &signingWorld{signingShape: shape, seed: seed, sessions: map[tss.SessionID]*mockSession{}}
		x.signingScenario = signingScenario{
			faulty: shape.jobs[0].Attempt.Roster[seed%4:][:1], repertoire: []conduct{dawdles}, pause: time.Second,
			otherSessions: 3, callsAfter: time.Duration(seed/4%2) * 90 * time.Second, bound: 3 * time.Minute,
		}
		synctest.Test(t, func(t *testing.T) {
			if _, err := x.play(t.Context()); err != nil {
				t.Errorf("seed %d: %v", seed, err)
			}
		})
	}
}

// signingShape is a cluster with a planned payment and the signatures that complete it.
type signingShape struct {
	epoch    ledger.Epoch
	members  map[ledger.MemberID]*workertest.Member
	jobs     []plan.Job      // the attempts that the ledger plans, one after the other
	views    []*ledger.State // of each
	task     task
	good     []tss.Signature
	chain    chains.Chain
	unsigned chains.Unsigned
}

func signingShapes(t *testing.T) []*signingShape {
	t.Helper()
	of := func(c *plantest.Cluster, b ledger.Batch) *signingShape {
		s := &signingShape{epoch: c.State.Epoch(), members: map[ledger.MemberID]*workertest.Member{}}
		for i, k := range c.Keys {
			s.members[plantest.IDOf(k)] = workertest.New(c, i)
		}
		s.chain = workertest.Chains(t, c.State.Genesis)[b.Chain]
		var err error
		if s.unsigned, err = s.chain.Build(b.Newest()); err != nil {
			t.Fatal(err)
		}
		if s.task = tasksOf(s.unsigned.Inputs, s.epoch.M)[0]; s.task[0].Taproot {
			s.good = taprootSignatures(c, s.task)
		} else {
			s.good = []tss.Signature{made(c, b, 0, 0).Sig}
		}
		for k := range uint64(40) {
			b = c.Batch(b.ID)
			s.jobs, s.views = append(s.jobs, plan.Job{Batch: b, Attempt: b.Newest()}), append(s.views, c.State.Frozen())
			for i := range s.epoch.F + 1 { // who gives up decides the next order
				c.Say((int(k)+3*i)%len(c.Keys), ledger.KindGaveUp, ledger.GaveUp{Batch: b.ID, Attempt: k})
			}
		}
		return s
	}
	c, j := payingTaproot(t)
	return []*signingShape{of(payingEthereum(t)), of(c, j.Batch), of(plantest.Paying(t, plantest.SevenOfTen))}
}

// signingScenario holds the parameters of a run that a seed determines.
type signingScenario struct {
	class      string
	faulty     []ledger.MemberID
	down       map[ledger.MemberID]bool // faulty members that have merely crashed
	doubts     map[[2]ledger.MemberID]time.Duration
	repertoire []conduct
	oneVictim  bool
	pause      time.Duration // between a faulty member's messages; 0 if it sends none of its own accord
	calmAt     time.Duration // when the faulty members stop; 0 if never
	bound      time.Duration // from calmAt

	otherSessions int           // that each member runs for other payouts, which extend its timeouts
	slowSuccesses int           // earlier sessions that a faulty member completed just within their limits
	bumpAfter     time.Duration // when a fee bump replaces an attempt; 0 if never
	callsAfter    time.Duration // the age of an attempt at which the faulty members begin their messages
}

func (x *signingWorld) draw() {
	d := x.dice("scenario")
	order := slices.Clone(x.jobs[0].Attempt.Roster)
	d.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	s := signingScenario{
		faulty: order[:1+d.IntN(x.epoch.F)], down: map[ledger.MemberID]bool{},
		doubts: map[[2]ledger.MemberID]time.Duration{}, oneVictim: d.IntN(2) == 0,
		pause: oneOf(d, 0, 100*time.Millisecond, 300*time.Millisecond, time.Second, time.Second), bound: 5 * time.Minute,
	}
	honest := order[len(s.faulty):]
	for range d.IntN(2 * len(order)) {
		s.doubts[[2]ledger.MemberID{oneOf(d, honest...), oneOf(d, order...)}] = time.Duration(d.Int64N(int64(5 * time.Second)))
	}
	for range 1 + d.IntN(3) {
		s.repertoire = append(s.repertoire, conduct(d.IntN(int(conducts))))
	}
	switch {
	case len(s.faulty) > 1 && slices.Max(s.repertoire) >= spoilsUnnamed:
		// As few as one committee in 120 is honest, and failures do not say which.
		s.class, s.calmAt = "several unnamed spoilers that stop", time.Duration(1+d.IntN(60))*time.Second
	case len(s.faulty) > 1:
		s.class = "several faulty members that go on"
	default:
		s.class = "one faulty member that goes on"
		s.slowSuccesses = oneOf(d, 0, 5)
	}
	s.otherSessions, s.bumpAfter = oneOf(d, 0, 3), oneOf(d, 0, 3*time.Minute)
	if len(s.faulty) > 1 { // Each of them can cost a whole session, which takes two minutes under load.
		s.bound *= time.Duration(len(s.faulty))
	}
	s.class = fmt.Sprintf("%d of %d, %s", x.epoch.M, x.epoch.N(), s.class)
	x.signingScenario = s
}

// play returns how long after calmAt all honest members held the signatures.
func (x *signingWorld) play(ctx context.Context) (time.Duration, error) {
	ctx, stop := context.WithCancel(ctx)
	x.plan(ctx, 0)
	x.begin, x.honest = time.Now(), map[ledger.MemberID]*honestSigner{}
	for id, m := range x.members {
		if !slices.Contains(x.faulty, id) {
			x.honest[id] = &honestSigner{Member: m, world: x, notes: workertest.Notes{}, blames: map[tss.PartyID]int{}}
			for range x.slowSuccesses {
				b := &x.honest[id].backoff
				b.Succeeded(0.95 * b.Factor())
			}
		}
	}
	restarts := oneOf(x.dice("restart"), x.jobs[0].Attempt.Roster...)
	for id, h := range x.honest {
		d := x.dice("life", id)
		upTo := func(most time.Duration) time.Duration { return time.Duration(d.Int64N(int64(most))) }
		x.tasks.Go(func() {
			late := upTo(oneOf(d, 50*time.Millisecond, 50*time.Millisecond, 3*time.Second))
			if id == restarts {
				h.live(ctx, late, upTo(8*time.Second))
				worker.Sleep(ctx, upTo(3*time.Second))
			}
			h.live(ctx, late, time.Hour)
		})
	}
	for _, m := range x.faulty {
		x.tasks.Go(func() { x.misbehave(ctx, m) })
	}
	for !x.allSigned() && time.Since(x.begin) < x.calmAt+x.bound {
		time.Sleep(250 * time.Millisecond)
		if x.attemptIsOver() && x.attempt+1 < len(x.jobs) {
			x.plan(ctx, x.attempt+1)
		}
	}
	took := max(0, time.Since(x.begin)-x.calmAt)
	for _, h := range x.honest {
		h.setProcess(nil)
	}
	stop()
	x.tasks.Wait()
	for _, m := range x.members {
		m.Show(m.View()) // The next run reuses the member, so its channel must not outlive this bubble.
	}
	for id, h := range x.honest {
		if err := x.completes(NewSignatures(h.Member, h, nil)); err != nil {
			return took, fmt.Errorf("%s after %v and a restart: %w", tss.PartyID(id), took, err)
		}
	}
	return took, x.broken
}

// plan makes attempt k the newest.
func (x *signingWorld) plan(ctx context.Context, k int) {
	for _, m := range x.members {
		m.Show(x.views[k])
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if k > 0 {
		x.endAttempt()
	}
	x.attempt, x.planned = k, time.Now()
	x.ongoing, x.endAttempt = context.WithCancel(ctx)
}

// attemptIsOver follows the ledger: f+1 members gave up, the fee was bumped, or the deadline has passed.
func (x *signingWorld) attemptIsOver() bool {
	j, _ := x.newest()
	gaveUp := 0
	if x.pause > 0 && !x.calm() {
		gaveUp = len(x.faulty)
	}
	for _, h := range x.honest {
		if w := h.process(); w != nil && slices.ContainsFunc(w.Sessions.GivenUp(w.View()), func(g ledger.GaveUp) bool { return g.Attempt == j.Attempt.K }) {
			gaveUp++
		}
	}
	return gaveUp > x.epoch.F || time.Since(x.planned) > cmp.Or(x.bumpAfter, time.Duration(j.Attempt.Deadline-j.Attempt.Millis)*time.Millisecond)
}

func (x *signingWorld) allSigned() bool {
	for _, h := range x.honest {
		if w := h.process(); w == nil || !w.signed(x.jobs[0], x.task) {
			return false
		}
	}
	return true
}

// completes checks that what a member holds makes a transaction, and can be shown by the API.
func (x *signingWorld) completes(held *Signatures) error {
	var sigs []chains.Signature
	for _, k := range x.task.keys(x.jobs[0].Batch.ID, x.jobs[0].Attempt.Body) {
		var stored Signature
		if b, _ := held.keys.Get(k.name()); ledger.Unmarshal(b, &stored) != nil {
			return errors.New("not signed")
		}
		if s, ok := held.get(k); !ok || s.Sig != stored.Sig || stored.Millis > uint64(time.Now().UnixMilli()) || stored.Turn > math.MaxUint16 {
			return fmt.Errorf("stored unchecked: recovery id %d, time %d, turn %d", stored.Sig.RecID, stored.Millis, stored.Turn)
		}
		sigs = append(sigs, chains.Signature{R: stored.Sig.R, S: stored.Sig.S, RecID: stored.Sig.RecID})
	}
	_, err := x.chain.Finish(x.unsigned, sigs)
	return err
}

// live runs a member's process from one start to the next stop.
func (h *honestSigner) live(ctx context.Context, late, span time.Duration) {
	x := h.world
	w := NewSigner(h.Member, Needs{Sigs: NewSignatures(h.Member, h, h), Sessions: NewSessions(h.Member), TSS: h, Peers: h, Accuser: h})
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	h.setProcess(w)
	shared, signed := make(chan struct{}), make(chan struct{})
	go func() { defer close(shared); w.Sigs.Share(life, func() {}) }()
	go func() {
		defer close(signed)
		for worker.Sleep(life, late); life.Err() == nil && !w.signed(x.jobs[0], x.task); {
			h.work(life, w)
		}
	}()
	worker.Sleep(ctx, span)
	h.setProcess(nil)
	end()
	<-shared
	<-signed
}

// work takes turns in the newest attempt. Like Signer.Run, it pauses for 5 s after giving up.
func (h *honestSigner) work(life context.Context, w *Signer) {
	x := h.world
	j, ongoing := x.newest()
	ctx, cancel := context.WithCancel(life)
	defer cancel()
	defer context.AfterFunc(ongoing, cancel)()
	worker.Sleep(ctx, x.latency(j.Attempt.Roster[0], h.Self()))
	if err := w.runTurns(ctx, j, x.task, w.Log()); errors.Is(err, errGiveUp) {
		w.Sessions.GiveUp(j.Batch.ID, j.Attempt.K)
		worker.Sleep(ctx, 5*time.Second)
	}
}

// misbehave sends Joins and signatures, each to some members and some of them twice.
func (x *signingWorld) misbehave(ctx context.Context, self ledger.MemberID) {
	d := x.dice("messages", self)
	for x.pause > 0 && worker.Sleep(ctx, x.pause+time.Duration(d.IntN(1e6))) && !x.calm() {
		x.mu.Lock()
		early := time.Since(x.planned) < x.callsAfter
		x.mu.Unlock()
		if early {
			continue
		}
		for _, to := range x.jobs[0].Attempt.Roster {
			for range oneOf(d, 0, 1, 1, 2) {
				x.sendJoin(to, x.faultyJoin(d, self, to))
			}
		}
		kind, body := x.faultySignatures(d)
		for range 1 + d.IntN(2) {
			_ = x.deliver(ctx, self, oneOf(d, x.jobs[0].Attempt.Roster...), kind, body) // most are refused
		}
	}
}

// boundary is usually the right value, and otherwise one at the edge of a range.
func boundary(d *rand.Rand, right uint64) uint64 {
	if d.IntN(8) > 0 {
		return right
	}
	return oneOf(d, 0, right-1, right+1, math.MaxUint16, math.MaxUint16+1, math.MaxInt64, 1<<63, math.MaxUint64)
}

func (x *signingWorld) faultyJoin(d *rand.Rand, from, to ledger.MemberID) tss.JoinSeen {
	j, _ := x.newest()
	a := j.Attempt
	round := a.LastTurn() / ledger.TurnLimit
	turn := oneOf(d, d.Uint64N(round), d.Uint64N(3*round), d.Uint64N(a.LastTurn()), a.LastTurn()-d.Uint64N(round))
	if d.IntN(4) > 0 {
		turn, _ = a.NextTurn(turn, func(c []ledger.MemberID) bool { return slices.Contains(c, from) && slices.Contains(c, to) })
	}
	return tss.JoinSeen{
		From: tss.PartyID(from), Session: tss.SessionID{byte(d.Uint32())}, Epoch: boundary(d, a.Epoch), Batch: boundary(d, j.Batch.ID),
		Attempt: boundary(d, a.K), Input: uint16(boundary(d, 0)), Turn: uint16(boundary(d, turn)),
	}
}

// faultySignatures are some of a session's. R and S are right only once a faulty party has learnt them.
func (x *signingWorld) faultySignatures(d *rand.Rand) (kind byte, body []byte) {
	x.mu.Lock()
	leaked := x.leaked
	x.mu.Unlock()
	j, _ := x.newest()
	a := j.Attempt
	s := Signature{
		Batch: boundary(d, j.Batch.ID), Body: boundary(d, a.Body), Attempt: boundary(d, a.K), Turn: boundary(d, d.Uint64N(a.LastTurn())),
		Session: ledger.Hash{byte(d.IntN(2))}, Millis: boundary(d, 1),
	}
	if s.Parties = a.Committee(s.Turn); d.IntN(8) == 0 {
		s.Parties = oneOf(d, nil, a.Roster, s.Parties[1:])
	}
	var ss []Signature
	for i, sig := range x.good {
		if !leaked || d.IntN(8) == 0 {
			sig.S = oneOf(d, [32]byte{}, [32]byte(slices.Repeat([]byte{0xff}, 32)))
		}
		sig.RecID ^= oneOf[byte](d, 0, 0, 1, 1, 2, 27, 255)
		if s.Input, s.Sig = boundary(d, uint64(i)), sig; d.IntN(4) > 0 {
			ss = append(ss, s)
		}
	}
	if kind, body = worker.RequestSignatures, ledger.Marshal(ss); len(ss) > 0 && d.IntN(2) == 0 {
		kind, body = worker.RequestSignature, ledger.Marshal(oneOf(d, ss...))
	}
	if d.IntN(16) == 0 {
		body = body[:d.IntN(len(body))]
	}
	return kind, body
}
