package signing

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/internal/signtime"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/tss"
)

// The times of a mock session: the defaults of package tss, and an ECDSA signature's work.
const (
	mockResend = 100 * time.Millisecond
	mockWork   = 1600 * time.Millisecond
	mockEarly  = 5 * time.Second
)

// conduct is the behavior of a faulty party in one session.
type conduct int

const (
	staysAway     conduct = iota // never joins
	fallsSilent                  // joins and abandons the session
	liesProvably                 // sends everybody a message that convicts it
	dawdles                      // keeps the session alive until its deadline
	withholdsLast                // learns the signature, and keeps its last message back
	// The following ones leave some honest party without the name of the culprit.
	spoilsUnnamed // makes the result wrong, so that all parties are suspected
	joinsSome     // joins for all but one party, who leaves and is suspected by the others
	framesOne     // falls silent towards one party, with the same effect
	conducts
)

// signingWorld is the members of one run, with a mock network and mock sessions between them.
type signingWorld struct {
	*signingShape
	signingScenario
	seed   uint64
	begin  time.Time
	honest map[ledger.MemberID]*honestSigner
	tasks  sync.WaitGroup

	mu         sync.Mutex
	sessions   map[tss.SessionID]*mockSession
	attempt    int             // index of the newest
	ongoing    context.Context // ends with that attempt
	endAttempt context.CancelFunc
	planned    time.Time
	leaked     bool // the faulty members know the signature
	broken     error
	trace      []string
}

// mockSession records what the honest parties of one session have done.
type mockSession struct {
	joined, left map[ledger.MemberID]time.Time
	unanswered   map[[2]ledger.MemberID]int // Joins, by sender and receiver
	done         bool
}

// honestSigner is a member across its restarts.
type honestSigner struct {
	worker.Member
	world   *signingWorld
	backoff signtime.Backoff
	running atomic.Int64 // sessions

	mu     sync.Mutex
	notes  workertest.Notes
	blames map[tss.PartyID]int
	up     *Signer // nil while it is down
}

func (h *honestSigner) Get(name string) ([]byte, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.notes.Get(name)
}

func (h *honestSigner) PutAll(values map[string][]byte) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.notes.PutAll(values)
}

func (h *honestSigner) process() *Signer {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.up
}

func (h *honestSigner) setProcess(w *Signer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.up = w
}

func (h *honestSigner) NoteBlame(err error, _ tss.Request) {
	var b *tss.Blame
	errors.As(err, &b)
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range b.Culprits {
		h.blames[c]++
	}
}

// Alive is wrong about some members at first, and differently for each observer.
func (h *honestSigner) Alive(m p2p.ID) bool {
	x := h.world
	if time.Since(x.begin) < x.doubts[[2]ledger.MemberID{h.Self(), m}] {
		return false
	}
	if peer := x.honest[m]; peer != nil {
		return peer.process() != nil
	}
	return !x.down[m]
}

// Request delivers signatures.
func (h *honestSigner) Request(ctx context.Context, to p2p.ID, kind byte, body []byte) ([]byte, error) {
	if !worker.Sleep(ctx, h.world.latency(h.Self(), to)) {
		return nil, ctx.Err()
	}
	return nil, h.world.deliver(ctx, h.Self(), to, kind, body)
}

func (x *signingWorld) deliver(ctx context.Context, from, to ledger.MemberID, kind byte, body []byte) (err error) {
	h := x.honest[to]
	if h == nil {
		return nil
	}
	switch w := h.process(); {
	case w == nil:
		err = errors.New("down")
	case kind == worker.RequestSignature:
		_, err = w.Sigs.take(ctx, from, body)
	default:
		_, err = w.Sigs.takeSeveral(ctx, from, body)
	}
	return err
}

// dice depend on the seed and the subject alone, not on the order in which goroutines run.
func (x *signingWorld) dice(subject ...any) *rand.Rand {
	h := fnv.New64a()
	fmt.Fprint(h, subject...)
	return rand.New(rand.NewPCG(x.seed, h.Sum64()))
}

// latency differs for every link, so that two events hardly ever happen at the same instant.
func (x *signingWorld) latency(from, to ledger.MemberID) time.Duration {
	r := rand.NewPCG(x.seed, uint64(from[1])<<24|uint64(from[2])<<16|uint64(to[1])<<8|uint64(to[2]))
	return time.Millisecond + time.Duration(r.Uint64()%uint64(40*time.Millisecond))
}

func (x *signingWorld) sendJoin(to ledger.MemberID, j tss.JoinSeen) {
	h := x.honest[to]
	if h == nil {
		return
	}
	x.tasks.Go(func() {
		time.Sleep(x.latency(ledger.MemberID(j.From), to))
		w := h.process()
		if w == nil {
			return
		}
		owed := h.owesAnswer(w, j)
		if w.Sessions.OnJoin(j); !owed {
			return
		}
		time.Sleep(time.Nanosecond)
		owed = h.owesAnswer(w, j)
		x.mu.Lock()
		defer x.mu.Unlock()
		s := x.sessions[j.Session]
		if _, joined := s.joined[to]; !owed || joined {
			return
		}
		// One Join can meet a limit that a session imposed for an instant. It is then repeated.
		link := [2]ledger.MemberID{ledger.MemberID(j.From), to}
		if s.unanswered[link]++; s.unanswered[link] > 1 {
			x.broken = fmt.Errorf("%s did not join turn %d, to which honest %s called it", tss.PartyID(to), j.Turn, j.From)
		}
	})
}

// owesAnswer reports whether a Join is an honest member's call that no limit can apply to.
func (h *honestSigner) owesAnswer(w *Signer, j tss.JoinSeen) bool {
	x := h.world
	if x.honest[ledger.MemberID(j.From)] == nil {
		return false
	}
	job, _ := x.newest()
	w.Sessions.mu.Lock()
	listens := w.Sessions.turns[turnKey{j.Batch, j.Attempt, int(j.Input)}] != nil
	w.Sessions.mu.Unlock()
	last, shared := job.Attempt.LastTurn(), 0 // running sessions that the sender may have called
	for id, s := range w.Sessions.Running() {
		x.mu.Lock()
		both := x.sessions[id] != nil && !x.sessions[id].joined[ledger.MemberID(j.From)].IsZero()
		x.mu.Unlock()
		if round := last / ledger.TurnLimit; both && s.Turn%round == uint64(j.Turn)%round {
			return false
		} else if both {
			shared++
		}
	}
	signed := w.signed(job, x.task)
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.up == w && listens && !signed && job.Attempt.K == j.Attempt && uint64(j.Turn) <= last &&
		shared < signrules.CallsAtOnce && h.blames[j.From] < signrules.SpoiltCalls
}

// newest returns the attempt that the ledger has planned now, and a context that ends with it.
func (x *signingWorld) newest() (plan.Job, context.Context) {
	x.mu.Lock()
	defer x.mu.Unlock()
	j := x.jobs[x.attempt]
	if first := x.jobs[0].Attempt; x.bumpAfter > 0 { // Unlike a retry, a bump does not double the attempt's time.
		j.Attempt.Deadline = j.Attempt.Millis + first.Deadline - first.Millis
	}
	return j, x.ongoing
}

func (x *signingWorld) calm() bool { return x.calmAt > 0 && time.Since(x.begin) >= x.calmAt }

// SignEach is a session as one honest party sees it.
func (h *honestSigner) SignEach(ctx context.Context, r tss.Request) (_ []tss.Signature, err error) {
	x := h.world
	x.mu.Lock()
	s := x.sessions[r.Session]
	if s == nil {
		s = &mockSession{joined: map[ledger.MemberID]time.Time{}, left: map[ledger.MemberID]time.Time{}, unanswered: map[[2]ledger.MemberID]int{}}
		x.sessions[r.Session] = s
	}
	_, again := s.joined[h.Self()]
	if !again {
		s.joined[h.Self()] = time.Now()
	}
	x.mu.Unlock()
	if again {
		return nil, tss.ErrJoined
	}
	p := x.partyOf(h, s, r)
	h.running.Add(1)
	defer func() {
		h.running.Add(-1)
		if b, ok := errors.AsType[*tss.Blame](err); ok && b.Reason != tss.Malformed && b.Reason != tss.Failed {
			h.backoff.TimedOut(p.backoff)
		}
		x.mu.Lock()
		defer x.mu.Unlock()
		s.left[h.Self()] = time.Now()
		if *signerSeed == 0 {
			return
		}
		x.trace = append(x.trace, fmt.Sprintf("%.2f to %.2f s: %s in attempt %d, turn %d: %v",
			s.joined[h.Self()].Sub(x.begin).Seconds(), time.Since(x.begin).Seconds(), tss.PartyID(h.Self()), r.Attempt, r.Turn, err))
	}()
	if err := p.join(ctx); err != nil {
		return nil, err
	}
	err = p.run(ctx)
	j, _ := x.newest()
	if w := h.process(); ctx.Err() != nil && w != nil && j.Attempt.K == r.Attempt && !w.signed(j, x.task) {
		x.mu.Lock()
		x.broken = fmt.Errorf("%s ended turn %d, which all had joined, without a signature", tss.PartyID(h.Self()), r.Turn)
		x.mu.Unlock()
	}
	if err != nil {
		return nil, err
	}
	return x.good, nil
}

// mockParty is one honest party of a mock session.
type mockParty struct {
	*signingWorld
	s       *mockSession
	r       tss.Request
	self    ledger.MemberID
	peers   []ledger.MemberID // the other honest parties
	faulty  []ledger.MemberID
	conduct conduct
	spoiler ledger.MemberID // of the faulty parties, the one that shows the conduct
	victim  ledger.MemberID
	backoff float64
}

// limits returns the party's timeouts with the settings that operators get.
func (p *mockParty) limits() signtime.Limits {
	return signtime.Settings{}.ECDSA(len(p.r.Parties), p.r.MaxDeadline).Extend(p.otherSessions+int(p.honest[p.self].running.Load()), p.backoff)
}

func (x *signingWorld) partyOf(h *honestSigner, s *mockSession, r tss.Request) *mockParty {
	p := &mockParty{signingWorld: x, s: s, r: r, self: h.Self(), backoff: h.backoff.Factor()}
	var honest []ledger.MemberID
	for _, party := range r.Parties {
		if m := ledger.MemberID(party); x.honest[m] == nil {
			p.faulty = append(p.faulty, m)
		} else if honest = append(honest, m); m != h.Self() {
			p.peers = append(p.peers, m)
		}
	}
	if len(p.faulty) > 0 {
		d := x.dice("session", r.Attempt, r.Turn)
		p.conduct, p.spoiler, p.victim = oneOf(d, x.repertoire...), oneOf(d, p.faulty...), oneOf(d, honest...)
		if x.oneVictim {
			p.victim = honest[0]
		}
	}
	return p
}

func oneOf[T any](d *rand.Rand, all ...T) T { return all[d.IntN(len(all))] }

// blameAfter ends a party's session with a blame after a while.
func blameAfter(ctx context.Context, d time.Duration, why tss.Reason, culprits ...ledger.MemberID) error {
	if !worker.Sleep(ctx, d) {
		return ctx.Err()
	}
	b := &tss.Blame{Reason: why, Proven: why == tss.Malformed}
	for _, m := range culprits {
		b.Culprits = append(b.Culprits, tss.PartyID(m))
	}
	return b
}

// join repeats its Join until it has every party's. The Join of a party that has left since still
// counts for a while, as in package tss.
func (p *mockParty) join(ctx context.Context) error {
	for waited := time.Duration(0); ; waited += mockResend {
		p.mu.Lock()
		missing := slices.DeleteFunc(slices.Clone(p.peers), func(m ledger.MemberID) bool {
			_, ok := p.s.joined[m]
			return ok && (p.s.left[m].IsZero() || p.s.joined[p.self].Sub(p.s.left[m]) < mockEarly)
		})
		p.mu.Unlock()
		for _, m := range p.faulty {
			if p.down[m] || p.calm() || m == p.spoiler && (p.conduct == staysAway || p.conduct == joinsSome && p.victim == p.self) {
				missing = append(missing, m)
			}
		}
		switch {
		case len(missing) == 0:
			return nil
		case waited >= p.limits().Join:
			return blameAfter(ctx, 0, tss.NotJoined, missing...)
		}
		for _, m := range missing {
			p.sendJoin(m, tss.JoinSeen{From: tss.PartyID(p.self), Session: p.r.Session, Batch: p.r.Batch, Attempt: p.r.Attempt, Input: p.r.Input, Turn: p.r.Turn})
		}
		if !worker.Sleep(ctx, mockResend) {
			return ctx.Err()
		}
	}
}

// run is the rounds of a session that all parties seem to have joined.
func (p *mockParty) run(ctx context.Context) error {
	if len(p.faulty) > 0 && p.conduct == liesProvably {
		return blameAfter(ctx, mockResend, tss.Malformed, p.spoiler)
	}
	if !worker.Sleep(ctx, mockWork) {
		return ctx.Err()
	}
	p.mu.Lock()
	gone := slices.DeleteFunc(slices.Clone(p.peers), func(m ledger.MemberID) bool { return p.s.done || p.s.left[m].IsZero() })
	p.s.done = len(gone) == 0
	p.leaked = p.leaked || p.s.done && len(p.faulty) > 0 && p.conduct == withholdsLast
	p.mu.Unlock()
	limits := p.limits()
	silence := min(limits.Silence, limits.Deadline-mockWork)
	switch {
	case len(gone) > 0:
		return blameAfter(ctx, silence-mockWork, tss.Silent, gone...)
	case len(p.faulty) == 0:
		return nil
	case p.conduct == dawdles:
		if !worker.Sleep(ctx, limits.Deadline-mockWork) {
			return ctx.Err()
		}
		return blameAfter(ctx, max(0, p.limits().Deadline-limits.Deadline), tss.Deadline, p.spoiler)
	case p.conduct == spoilsUnnamed:
		return blameAfter(ctx, 0, tss.Failed, slices.Concat(p.peers, p.faulty)...)
	case (p.conduct == framesOne || p.conduct == joinsSome) && p.victim != p.self:
		return blameAfter(ctx, silence, tss.Silent, p.victim)
	}
	return blameAfter(ctx, silence, tss.Silent, p.spoiler)
}
