package signing

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/tss"
)

// Only the parties of a session see what a culprit sent, and they may be fewer
// than the f+1 members whose words count. So a party shows the signed envelopes
// to everybody with a seat, who makes the same checks and says Blame by itself
// (spec: signing §10). Nobody's word is believed on the way: a case that does not
// convict here costs its sender an answer and nothing else.

// caseKey: one session is one failure, whoever shows it and by whichever check.
type caseKey struct {
	culprit ledger.MemberID
	session ledger.Hash
}

// heldCase is what this node found proven.
type heldCase struct {
	blame ledger.Blame
	from  ledger.MemberID // who showed it first; this node itself
	at    time.Time
	body  []byte                   // what goes to the others; nil: another party saw it
	todo  map[ledger.MemberID]bool // who has not taken it
	sent  time.Time
}

const (
	// caseLife is how long this node says what it found proven: the ledger takes
	// it within seconds, or is stopped for longer than anybody waits for it.
	caseLife = 10 * time.Minute
	// caseShown is how long it is shown to who does not take it: f+1 of those who
	// are there suffice.
	caseShown = time.Minute
	// maxCases against one member that another has shown and are held. A culprit can
	// sign any number; one a minute counts.
	//
	// Why not of all who show them together: a culprit that shows one bad session
	// here and another there fills them, and is never convicted of the real one.
	maxCases = 16
	// judgeEvery bounds what one member has this one compute and read: about 10 ms
	// a case. A refused one comes again in a second.
	judgeEvery = 500 * time.Millisecond
)

// Why a case is not taken: the codes of the answer (p2p.RemoteError).
const (
	caseNoSeat    = p2p.CodeFirstFree + iota // its sender holds no seat in the epoch in force here
	caseEarly                                // within judgeEvery of its sender's last one
	caseMalformed                            // it does not decode
	caseUnknown                              // of a batch that the ledger does not know, here or yet
	caseUnproven                             // it convicts nobody
	caseTooMany                              // maxCases of its sender against that member are held
)

// Accuser records which members violated the signing protocol. It sends its evidence to the other members, and
// verifies theirs (spec: signing §10). It is safe for concurrent use.
type Accuser struct {
	worker.Member
	dir   string // the data directory, below which evidence is kept
	court court
	peers worker.Asker

	mu     sync.Mutex
	blames map[ledger.MemberID]blamed
	cases  map[caseKey]*heldCase         // what this node found proven lately
	judged map[ledger.MemberID]time.Time // when a member last had a case judged here
}

// court makes a session's checks on what is shown of it.
type court interface {
	Judge(c tss.Case, known tss.Known) (tss.Verdict, error)
}

// NewAccuser returns an Accuser that verifies evidence with court and saves it under the data directory dir.
func NewAccuser(m worker.Member, dir string, court court, peers worker.Asker) *Accuser {
	return &Accuser{
		Member: m, dir: dir, court: court, peers: peers,
		blames: map[ledger.MemberID]blamed{}, cases: map[caseKey]*heldCase{}, judged: map[ledger.MemberID]time.Time{},
	}
}

func refuseCase(code byte, format string, a ...any) error {
	return &p2p.RemoteError{Code: code, Text: "case: " + fmt.Sprintf(format, a...)}
}

// judge makes a session's checks on a case, against this node's own ledger.
func (a *Accuser) judge(v *ledger.State, c tss.Case) (ledger.Blame, error) {
	b, ok := v.Batches.Get(c.Named.Batch)
	if !ok && v.BatchDone(c.Named.Batch) {
		return ledger.Blame{}, refuseCase(caseUnknown, "batch %d has been archived", c.Named.Batch)
	}
	if !ok {
		return ledger.Blame{}, refuseCase(caseUnknown, "batch %d is not known to this node yet", c.Named.Batch)
	}
	// No name of a session binds the try of its KeyShares. A payment is signed
	// with those in force, a test signature perhaps with others.
	var known tss.Known
	if k, ok := v.Keys.Get(c.Named.Key); ok && b.MovesFunds() && b.Key == k.ID && k.Epoch == c.Named.Epoch {
		known.Try = k.Try
	}
	if tss.Kind(c.Named.Kind) == tss.Frost {
		known.Signs, known.Each = a.signs(v, b, c.Named)
	}
	d, err := a.court.Judge(c, known)
	if err != nil {
		return ledger.Blame{}, refuseCase(caseUnproven, "%v", err)
	}
	// Anybody can sign a contradiction with a key made up for the purpose.
	if m := ledger.MemberID(d.Culprit); !v.Epoch().Has(m) && (v.Next == nil || !v.Next.Epoch.Has(m)) {
		return ledger.Blame{}, refuseCase(caseUnproven, "%s is not a member", m)
	}
	return ledger.Blame{
		Member: ledger.MemberID(d.Culprit), Evidence: d.Evidence, Session: ledger.Hash(d.Session), Round: uint8(d.Round), Check: d.Check,
		Batch: c.Named.Batch, Attempt: c.Named.Attempt,
	}, nil
}

// signs is what this node's ledger has a session of a payment sign, in one of both ways; nil: it
// does not know, or not any more.
func (a *Accuser) signs(v *ledger.State, b ledger.Batch, n tss.Named) (one []byte, each []tss.One) {
	i := slices.IndexFunc(b.Attempts, func(x ledger.Attempt) bool { return x.K == n.Attempt })
	if i < 0 {
		return nil, nil
	}
	chain, _ := a.Chain(b.Chain)
	inputs, err := signrules.Planned(v, chain, b, b.Attempts[i])
	if err != nil {
		return nil, nil
	}
	for _, t := range tasksOf(inputs, len(n.Parties)) {
		if t.first() != int(n.Input) {
			continue
		}
		if !t[0].Taproot {
			return t[0].Signed(), nil
		}
		k, _ := v.Keys.Get(n.Key)
		each, _ = t.each(k)
		return nil, each
	}
	return nil, nil
}

// accuse shows the others what this node saw as a party, if they can judge it.
func (a *Accuser) accuse(b *tss.Blame, r tss.Request) {
	c, ok := b.CaseOf(r)
	if !ok {
		return
	}
	v := a.View()
	f, err := a.judge(v, c)
	if err != nil {
		a.Log().Info("a member failed a session, but only the session's participants can verify the evidence", slog.Any("blame", b), slog.Any("why", err))
		return
	}
	body := c.Marshal()
	if len(body) > p2p.MaxRequest {
		a.Log().Warn("evidence is too large to send to the other members", slog.Any("blame", b), slog.Int("bytes", len(body)))
		body = nil
	}
	a.hold(v, f, a.Self(), body)
}

// takeCase judges what another member shows.
func (a *Accuser) takeCase(_ context.Context, from p2p.ID, body []byte) ([]byte, error) {
	m := ledger.MemberID(from)
	v := a.View()
	if !v.Epoch().Has(m) {
		return nil, refuseCase(caseNoSeat, "%s is not a member", m)
	}
	a.mu.Lock()
	early := time.Since(a.judged[m]) < judgeEvery
	if !early {
		a.judged[m] = time.Now()
	}
	a.mu.Unlock()
	if early { // before anything of it is decoded: that is work too
		return nil, refuseCase(caseEarly, "at most one is accepted every %s", judgeEvery)
	}
	c, err := tss.ReadCase(body)
	if err != nil {
		return nil, refuseCase(caseMalformed, "%v", err)
	}
	f, err := a.judge(v, c)
	if err != nil {
		a.Log().Warn("rejected a peer's evidence of a signing protocol violation", slog.String("peer", worker.Name(a.View(), m)), slog.Any("err", err))
		return nil, err
	}
	if !a.hold(v, f, m, nil) {
		return nil, refuseCase(caseTooMany, "already holding %d of your cases against %s", maxCases, f.Member)
	}
	for _, e := range c.Envelopes {
		if err := a.keepEvidence(e); err != nil {
			a.Log().Error("cannot save evidence of a signing protocol violation", slog.Any("err", err))
			break
		}
	}
	return nil, nil
}

// hold keeps what is to be said, and shown if this node saw it. False: too many of
// whom it is from.
func (a *Accuser) hold(v *ledger.State, f ledger.Blame, from ledger.MemberID, body []byte) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	k := caseKey{f.Member, f.Session}
	held := 0
	for x, h := range a.cases {
		if x.culprit == k.culprit && h.from == from {
			held++
		}
	}
	h := a.cases[k]
	switch {
	case h != nil && (h.body != nil || body == nil):
		return true
	case h == nil && held >= maxCases:
		return false
	case h == nil:
		h = &heldCase{blame: f, from: from, at: time.Now()}
		a.cases[k] = h
	}
	h.body, h.todo = body, map[ledger.MemberID]bool{}
	for _, m := range v.Epoch().Members {
		if body != nil && m.ID != a.Self() && m.ID != f.Member {
			h.todo[m.ID] = true
		}
	}
	a.Log().Warn("a member violated the signing protocol", slog.String("member", f.Member.String()[:8]), slog.String("check", f.Check),
		slog.Uint64("batch", f.Batch), slog.String("evidence", f.Evidence.String()))
	return true
}

// Proven returns the violations that this node has verified within the last ten minutes, sorted by session, for the
// node to attest.
func (a *Accuser) Proven() (out []ledger.Blame) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for k, h := range a.cases {
		if time.Since(h.at) > caseLife {
			delete(a.cases, k)
			continue
		}
		out = append(out, h.blame)
	}
	slices.SortFunc(out, func(a, b ledger.Blame) int { return bytes.Compare(a.Session[:], b.Session[:]) })
	return out
}

// Run sends this node's evidence to each member once a second, until the member accepts it or a minute has passed.
// It returns when ctx ends, and calls advanced as worker.Supervise requires.
func (a *Accuser) Run(ctx context.Context, advanced func()) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for {
		advanced()
		type send struct {
			k    caseKey
			to   ledger.MemberID
			body []byte
		}
		var sends []send
		a.mu.Lock()
		for k, h := range a.cases {
			if time.Since(h.sent) < time.Second || time.Since(h.at) > caseShown {
				continue
			}
			h.sent = time.Now()
			for m := range h.todo {
				sends = append(sends, send{k, m, h.body})
			}
		}
		a.mu.Unlock()
		for _, x := range sends {
			asking.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
				defer cancel()
				if _, err := a.peers.Request(ctx, p2p.ID(x.to), worker.RequestCase, x.body); err != nil {
					return // again in a second
				}
				a.mu.Lock()
				defer a.mu.Unlock()
				if h := a.cases[x.k]; h != nil {
					delete(h.todo, x.to)
				}
			})
		}
		if !rest(ctx, a.Member, 100*time.Millisecond) {
			return
		}
	}
}
