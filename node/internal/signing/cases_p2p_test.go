package signing

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

// overwire is a member's transport, with a change to what it sends.
type overwire struct {
	Transport
	x    *signerGroup
	from tss.PartyID
}

func (o overwire) Send(ctx context.Context, to tss.PartyID, frame []byte) error {
	if f := o.x.net.Filter; f != nil {
		frame = f(o.from, to, frame)
	}
	return o.Transport.Send(ctx, to, frame)
}

// connected are signers that reach one another over libp2p alone, with the
// handlers that Open gives them.
func connected(t *testing.T) *signerGroup {
	t.Helper()
	var peers []p2p.Peer
	x := signersOver(t, func(x *signerGroup, n *party) tss.Transport {
		n.peers = workertest.Host(t, n.key)
		peers = append(peers, p2p.Peer{ID: n.peers.ID(), Addr: n.peers.Addr(), Role: p2p.Member})
		return overwire{Transport{n.peers}, x, tss.PartyID(n.Self())}
	})
	for _, n := range x.nodes {
		HearSessions(n, n.peers, n.tss)
		AnswerPeers(n.peers, nil, n.accuser)
		if err := n.peers.SetPeers(peers); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range x.nodes {
		for _, p := range peers {
			workertest.Await(t, "members connect", func() bool { return n.peers.ID() == p.ID || n.peers.Connected(p.ID) })
		}
	}
	return x
}

func (a *Accuser) heldCases() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.cases)
}

// betrayal has the first of the roster send one party of its session a bad message.
// It returns both, what the session was, and the bad frame.
func (x *signerGroup) betrayal() (traitor, victim *party, r tss.Request, bad []byte, err error) {
	x.t.Helper()
	parties := x.b.Newest().Committee(0)
	traitor = x.node(x.b.Newest().Roster[0])
	victim = x.node(parties[slices.IndexFunc(parties, func(m ledger.MemberID) bool { return m != traitor.ID })])
	var mu sync.Mutex
	x.net.Filter = func(from, to tss.PartyID, frame []byte) []byte {
		if ledger.MemberID(from) != traitor.ID || ledger.MemberID(to) != victim.ID || frame[0] != firstToOne {
			return frame
		}
		mu.Lock()
		defer mu.Unlock()
		bad = x.resigned(traitor.key, frame, unknownField)
		return bad
	}
	witness, r, err := x.session(0)
	mu.Lock()
	defer mu.Unlock()
	if witness != victim || bad == nil {
		x.t.Fatalf("%s, of whom nothing was to be seen, ended first: %v", witness.ID, err)
	}
	return traitor, victim, r, bad, err
}

// What one party of a session saw reaches the other members over libp2p: the bad
// envelope goes from the traitor to its victim, the case from there to all others by
// the loop and the handler of a node, and each judges it; f+1 words convict. Seen
// failing without the handler in AnswerPeers ("the others hold the case") and with
// Accuser.Run sending nothing (the same).
func TestCaseTravels(t *testing.T) {
	x := connected(t)
	traitor, victim, r, _, err := x.betrayal()
	victim.accuser.NoteBlame(err, r)
	ctx, stop := context.WithCancel(t.Context())
	var turns atomic.Int64
	var showing sync.WaitGroup
	showing.Go(func() { victim.accuser.Run(ctx, func() { turns.Add(1) }) })
	defer showing.Wait()
	defer stop()
	others := slices.DeleteFunc(slices.Clone(x.nodes), func(n *party) bool { return n == traitor || n == victim })
	workertest.Await(t, "the others hold the case", func() bool {
		return !slices.ContainsFunc(others, func(n *party) bool { return n.accuser.heldCases() != 1 })
	})
	workertest.Await(t, "all have taken it", func() bool {
		victim.accuser.mu.Lock()
		defer victim.accuser.mu.Unlock()
		return !slices.ContainsFunc(slices.Collect(maps.Values(victim.accuser.cases)), func(h *heldCase) bool { return len(h.todo) > 0 })
	})
	if traitor.accuser.heldCases() != 0 {
		t.Error("the culprit is shown its own case")
	}
	for i, n := range x.nodes {
		if n == traitor {
			continue
		}
		said := x.speak(n)
		if len(said) != 1 || said[0].Member != traitor.ID || said[0].Check != "A1" || said[0].Session != ledger.Hash(r.Session) {
			t.Fatalf("node %d says %+v", i, said)
		}
		if n == victim { // it alone was there; f+1 are convinced without it
			continue
		}
		if x.c.State.LastUntil(traitor.ID) != 0 {
			t.Error("one word is enough")
		}
		x.c.Say(i, ledger.KindBlame, said[0])
	}
	if x.c.State.LastUntil(traitor.ID) == 0 {
		t.Error("f+1 words do not convict")
	}
}

// What a hostile node sends as a case has a refusal with a name and leaves nothing
// behind; the true one, sent a hundred times a second, is judged twice a second and
// held once, and keeps nobody else waiting; and a traitor that fills what is held
// against it with sessions of its own invention is accused all the same. Seen
// failing with a case decoded before its sender's turn is asked for ("garbage at
// once"), without that turn ("judged 1"), and with the limit of held cases over all
// who show them ("the true one").
func TestHostileCases(t *testing.T) {
	x := connected(t)
	traitor, victim, r, bad, err := x.betrayal()
	var blame *tss.Blame
	if !errors.As(err, &blame) {
		t.Fatal(err)
	}
	shown, _ := blame.CaseOf(r)
	judge := x.nodes[slices.IndexFunc(x.nodes, func(n *party) bool { return n != traitor && n != victim })]
	at := p2p.ID(judge.ID)
	rested := func() { // nobody's last case is of now
		judge.accuser.mu.Lock()
		defer judge.accuser.mu.Unlock()
		clear(judge.accuser.judged)
	}
	code := func(from *p2p.Host, body []byte) byte {
		t.Helper()
		_, err := from.Request(t.Context(), at, worker.RequestCase, body)
		remote, ok := errors.AsType[*p2p.RemoteError](err)
		switch {
		case err == nil:
			return 0
		case !ok:
			t.Fatalf("no answer: %v", err)
		}
		return remote.Code
	}

	// Two that hold no seat: one whom the judge lets follow, one whom nobody knows.
	follower, stranger := workertest.Host(t, ed25519.NewKeyFromSeed(plantest.SeedOf("follower", 0))), workertest.Host(t, ed25519.NewKeyFromSeed(plantest.SeedOf("stranger", 0)))
	var peers []p2p.Peer
	for _, n := range x.nodes {
		peers = append(peers, p2p.Peer{ID: n.peers.ID(), Addr: n.peers.Addr(), Role: p2p.Member})
	}
	if err := judge.peers.SetPeers(append(slices.Clone(peers), p2p.Peer{ID: follower.ID(), Role: p2p.Follower})); err != nil {
		t.Fatal(err)
	}
	for _, h := range []*p2p.Host{follower, stranger} {
		if err := h.SetPeers([]p2p.Peer{{ID: at, Addr: judge.peers.Addr(), Role: p2p.Member}}); err != nil {
			t.Fatal(err)
		}
	}
	workertest.Await(t, "the follower connects", func() bool { return follower.Connected(at) && judge.peers.Connected(follower.ID()) })
	workertest.Await(t, "the stranger is refused", func() bool { return judge.peers.Refused(p2p.RefusedNotMember) > 0 })
	if _, err := stranger.Request(t.Context(), at, worker.RequestCase, shown.Marshal()); err == nil {
		t.Error("a stranger's case was taken")
	}
	if _, err := traitor.peers.Request(t.Context(), at, worker.RequestCase, make([]byte, p2p.MaxRequest+1)); !errors.Is(err, p2p.ErrTooLarge) {
		t.Errorf("oversize: %v", err) // that the receiver refuses one too: TestOversizeRequestIsRefused in p2p
	}

	// elsewhere is the bad frame as the traitor might sign it in another session.
	elsewhere := func(change func(*tss.Request)) tss.Case {
		r := r
		change(&r)
		c, _ := (&tss.Blame{}).CaseOf(r)
		c.Envelopes = [][]byte{x.resigned(traitor.key, bad, func(w *wire) { w.Session, w.Batch, w.Turn = tss.SessionName(r), r.Batch, r.Turn })}
		return c
	}
	unknown := elsewhere(func(r *tss.Request) { r.Batch = 9_999 })
	misnamed := shown
	misnamed.Named.Turn++
	many := shown
	many.Envelopes = slices.Repeat(shown.Envelopes, 20)
	long := shown
	long.Envelopes = [][]byte{bytes.Repeat([]byte{firstToOne}, 40<<10)} // a frame of its kind has 24 KiB
	for _, tc := range []struct {
		what string
		from *p2p.Host
		body []byte
		code byte
	}{
		{"of one without a seat", follower, shown.Marshal(), caseNoSeat},
		{"nothing", traitor.peers, nil, caseMalformed},
		{"garbage", traitor.peers, bytes.Repeat([]byte{0x9f}, p2p.MaxRequest), caseMalformed},
		{"cut short", traitor.peers, shown.Marshal()[:100], caseMalformed},
		{"of a batch nobody planned", traitor.peers, unknown.Marshal(), caseUnknown},
		{"of a session it does not name", traitor.peers, misnamed.Marshal(), caseUnproven},
		{"of twenty envelopes", traitor.peers, many.Marshal(), caseUnproven},
		{"of an envelope too long", traitor.peers, long.Marshal(), caseUnproven},
	} {
		rested()
		if got := code(tc.from, tc.body); got != tc.code || judge.accuser.heldCases() != 0 || len(x.speak(judge)) != 0 {
			t.Errorf("%s: code %d, want %d; %d held", tc.what, got, tc.code, judge.accuser.heldCases())
		}
	}
	rested()
	if first, second := code(traitor.peers, nil), code(traitor.peers, nil); first != caseMalformed || second != caseEarly {
		t.Errorf("garbage at once after garbage: codes %d and %d", first, second)
	}

	// Its own inventions first, each of which convicts it.
	for i := range uint16(maxCases + 4) {
		want := byte(0)
		if i >= maxCases {
			want = caseTooMany
		}
		rested()
		own := elsewhere(func(r *tss.Request) { r.Turn = 100 + i })
		if got := code(traitor.peers, own.Marshal()); got != want {
			t.Fatalf("invention %d: code %d, want %d", i, got, want)
		}
	}
	// Then the true one over and over, from the one who saw it.
	var judged, early atomic.Int64
	begin := time.Now()
	var wg sync.WaitGroup
	rested()
	for range 4 {
		wg.Go(func() {
			for time.Since(begin) < 2*time.Second || early.Load() < 20 && time.Since(begin) < time.Minute {
				_, err := victim.peers.Request(t.Context(), at, worker.RequestCase, shown.Marshal())
				remote, ok := errors.AsType[*p2p.RemoteError](err)
				switch {
				case err == nil:
					judged.Add(1)
				case ok && remote.Code == caseEarly:
					early.Add(1)
				default:
					t.Errorf("the true one: %v", err)
					return
				}
			}
		})
	}
	wg.Wait()
	if most := 1 + int64(time.Since(begin)/judgeEvery); judged.Load() < 1 || judged.Load() > most || early.Load() < 20 {
		t.Errorf("judged %d times, at most %d wanted, refused %d times", judged.Load(), most, early.Load())
	}
	third := x.nodes[slices.IndexFunc(x.nodes, func(n *party) bool { return n != traitor && n != victim && n != judge })]
	if got := code(third.peers, shown.Marshal()); got != 0 {
		t.Errorf("another member's is answered with code %d", got)
	}
	if judge.accuser.heldCases() != maxCases+1 {
		t.Errorf("%d cases are held", judge.accuser.heldCases())
	}
	if !slices.ContainsFunc(x.speak(judge), func(f ledger.Blame) bool { return f.Session == ledger.Hash(r.Session) }) {
		t.Error("the true one is not among what is said")
	}
	if files, err := os.ReadDir(filepath.Join(judge.accuser.dir, "evidence")); err != nil || len(files) != maxCases+1 {
		t.Errorf("%d files of evidence, %v", len(files), err)
	}
}
