package signing

import (
	"encoding/hex"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/tss"
)

// Sessions tracks this node's running sessions, the turns to which other members call it, and the attempts that it
// has abandoned. It is safe for concurrent use.
type Sessions struct {
	worker.Member

	mu     sync.Mutex
	begun  map[tss.SessionID]client.Session
	turns  map[turnKey]*calls
	gaveUp map[plan.AttemptKey]ledger.GaveUp
	called map[plan.AttemptKey]bool // attempts with a call for which no task was listening

	newCall chan struct{} // signals an addition to called

	setbacks setbacks
}

// NewSessions returns an empty Sessions.
func NewSessions(m worker.Member) *Sessions {
	return &Sessions{
		Member: m, begun: map[tss.SessionID]client.Session{}, turns: map[turnKey]*calls{}, gaveUp: map[plan.AttemptKey]ledger.GaveUp{},
		called: map[plan.AttemptKey]bool{}, newCall: make(chan struct{}, 1),
	}
}

// Note records that the session of r has begun with the given members.
func (w *Sessions) Note(r tss.Request, committee []ledger.MemberID) {
	names := worker.Names(w.View(), committee)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.begun[r.Session] = client.Session{
		Session: hex.EncodeToString(r.Session[:]), Batch: r.Batch, Attempt: r.Attempt, Input: uint64(r.Input), Turn: uint64(r.Turn),
		Parties: names, Since: time.Now(),
	}
}

// Drop records that a session has ended.
func (w *Sessions) Drop(id tss.SessionID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.begun, id)
}

// Running returns the sessions that have begun and not ended.
func (w *Sessions) Running() map[tss.SessionID]client.Session {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.begun)
}

// GiveUp records that this node has abandoned an attempt, for the node to attest.
func (w *Sessions) GiveUp(batch, attempt uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gaveUp[plan.AttemptKey{Batch: batch, Attempt: attempt}] = ledger.GaveUp{Batch: batch, Attempt: attempt}
}

// GivenUp returns the attempts that this node has abandoned, and forgets those of batches that are settled in v.
func (w *Sessions) GivenUp(v *ledger.State) (out []ledger.GaveUp) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for k, g := range w.gaveUp {
		if v.BatchDone(k.Batch) {
			delete(w.gaveUp, k)
			continue
		}
		out = append(out, g)
	}
	return out
}

// OnJoin passes another member's Join to the task that it concerns, if it is a valid call to a turn.
func (w *Sessions) OnJoin(j tss.JoinSeen) {
	w.takeJoin(ledger.MemberID(j.From), j.Batch, j.Attempt, int(j.Input), uint64(j.Turn))
}

// maxPendingCalls bounds the calls of one sender that a task has not looked at yet. A sender
// repeats its Join every 100 ms while it waits, so a dropped call comes again.
const maxPendingCalls = 8

// calls carries checked Joins to the task that they concern. Each sender has its own share of
// the queue, so that a flood displaces nobody else's call.
type calls struct {
	attempt ledger.Attempt
	wake    chan struct{}

	mu      sync.Mutex
	pending []signrules.Call
}

func (q *calls) put(c signrules.Call) {
	q.mu.Lock()
	defer q.mu.Unlock()
	held := 0
	for _, p := range q.pending {
		if p.From == c.From {
			held++
		}
	}
	if held == maxPendingCalls || slices.Contains(q.pending, c) {
		return
	}
	q.pending = append(q.pending, c)
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// take empties the queue.
func (q *calls) take() []signrules.Call {
	q.mu.Lock()
	defer q.mu.Unlock()
	taken := q.pending
	q.pending = nil
	return taken
}

// listenTurns opens the queue of calls for the task that begins with input.
func (w *Sessions) listenTurns(j plan.Job, input int) *calls {
	q := &calls{attempt: j.Attempt, wake: make(chan struct{}, 1)}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.turns[turnKey{j.Batch.ID, j.Attempt.K, input}] = q
	return q
}

func (w *Sessions) unlistenTurns(j plan.Job, input int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.turns, turnKey{j.Batch.ID, j.Attempt.K, input})
}

type turnKey struct {
	batch, attempt uint64
	input          int
}

// takeJoin handles a session that a member has begun and this node has not. It counts as a call only if it concerns
// the newest attempt, the turn is in range, and its committee contains both members. If this node is not working on
// that task, the call makes the Signer begin the attempt, and the sender's next Join finds the task.
func (w *Sessions) takeJoin(from ledger.MemberID, batch, attempt uint64, input int, turn uint64) {
	b, ok := w.View().Batches.Get(batch)
	if !ok || b.Done || b.Newest().K != attempt {
		return
	}
	c := signrules.Call{From: from, Turn: turn}
	w.mu.Lock()
	q := w.turns[turnKey{batch, attempt, input}]
	w.mu.Unlock()
	switch {
	case q != nil && c.Valid(w.Self(), q.attempt):
		q.put(c)
	case q == nil && c.Valid(w.Self(), b.Newest()):
		w.noteCalled(plan.AttemptKey{Batch: batch, Attempt: attempt})
	}
}

func (w *Sessions) noteCalled(k plan.AttemptKey) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.called[k] = true
	select {
	case w.newCall <- struct{}{}:
	default:
	}
}

// takeCalled returns and forgets the attempts with a call for which no task was listening.
func (w *Sessions) takeCalled() map[plan.AttemptKey]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	called := w.called
	w.called = map[plan.AttemptKey]bool{}
	return called
}
