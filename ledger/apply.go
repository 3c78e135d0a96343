package ledger

import (
	"crypto/sha256"
	"fmt"

	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// Result is what one command came to.
type Result struct {
	Header  Header
	Code    Code
	Events  []Event
	Request *Request // that the command is; nil: none. Not under the head
	Panics  []string // the text of each panic, for the operator's log. Not under the head

	Archived *Segment // the finished records that it removed from the state, or nil. State.Archive commits to them
}

// NewState is the state before the first command.
func NewState(g Genesis) (*State, error) {
	if err := g.Validate(); err != nil {
		return nil, fmt.Errorf("genesis: %w", err)
	}
	h := g.Hash()
	s := &State{
		Version: g.Version, Genesis: g, Cluster: h, Head: h,
		Millis: g.Millis, Raw: g.Millis, NextOutflow: 1, NextBatch: 1,
		Epochs: []Epoch{g.Epoch}, Params: g.Params, Listing: g.Listing(),
	}
	for _, m := range g.Epoch.Members {
		s.Seats.put(m.ID.String(), Seat{})
	}
	for _, p := range g.Pools {
		a, _ := s.Asset(p.Asset)
		s.Pools.put(p.Asset, lending.NewPool(p, a, s.Time()))
	}
	s.LastTick = s.Time() / lending.AccrualSeconds
	s.LastInsured = s.Time() / lending.InsuranceSeconds
	return s, nil
}

// MaxCommand is the largest command, in bytes (spec: consensus §9).
const MaxCommand = 64 << 10

// Execute applies the bytes of one log entry and folds them into the head.
// It never fails: what cannot be decoded is a refusal like any other, because
// the bytes are in the log and every replica must come to the same head.
func (s *State) Execute(raw []byte) Result { return s.ExecuteWith(raw, computed{}) }

// ExecuteWith is Execute with verdicts on signatures from v. Whatever v knows
// beforehand, the result and the state are the same.
func (s *State) ExecuteWith(raw []byte, v Verdicts) Result {
	return (&execution{s: s, verdicts: v}).execute(raw)
}

func (x *execution) execute(raw []byte) Result {
	s := x.s
	opening, root := s.Opening, s.Time()/core.RootSeconds
	code := x.run(raw)
	return x.close(raw, code, opening == nil && s.Opening != nil, s.Version >= 2 && s.Time()/core.RootSeconds > root)
}

// close ends a command that came to code, and which may have opened an epoch or come
// to the time of a root: the head covers what it left.
func (x *execution) close(raw []byte, code Code, opened, due bool) Result {
	s := x.s
	renewed := x.renew()
	s.Accounts.rw.Fold()
	s.Height++
	archived := s.archived
	s.archived = nil
	res := sha256.New()
	res.Write(Marshal([]any{code, x.events}))
	h := Header{Height: s.Height, Prev: s.Head, Command: sha256.Sum256(raw)}
	res.Sum(h.Result[:0])
	if s.scheduleRoot(due || opened || renewed, x.authorized) {
		if opened {
			s.Opening.Height = s.Height
		}
		h.Root = s.root()
		s.RootHeight, s.Root = s.Height, h.Root
	}
	s.Head = h.Head()
	if opened {
		s.Opening.Head, s.Opening.Root = s.Head, h.Root
	}
	return Result{Header: h, Code: code, Events: x.events, Request: x.request, Panics: x.panics, Archived: archived}
}

// root is S_i: the hash over all sections of the state, with Head still that
// of the height before, since H_i covers S_i. RootHeight and Root are those of
// the fold before. The accounts come in by a root of their own, which sums up what is
// owed to them, beside what the pools say of it; the addresses of ours by their
// running hash. From protocol version 4 on, the large tables come in by their digests.
func (s *State) root() Hash {
	rest := Marshal(bare(s))
	if s.Has(core.TableDigests) {
		for _, t := range largeTables(s) {
			digest := t.Digest()
			rest = append(rest, digest[:]...)
		}
	}
	c := lendingOf(s).Commit(sha256.Sum256(rest))
	snapshot := s.Frozen()
	snapshot.Accounts.rw.ForgetRecentRoots()
	c.State = snapshot
	s.Accounts.rw.Keep(c)
	if s.Has(core.ExtraRoots) {
		s.Accounts.rw.KeepRecent(c, s.Rooting.Regular == s.Height)
	}
	return c.Root
}

// Apply applies one command without folding it. It never fails: a refusal is a
// Code, and what panics is undone and comes back as BROKEN.
func (s *State) Apply(c Command) Code {
	x := &execution{s: s, verdicts: computed{}}
	code := x.apply(c)
	s.Accounts.rw.Fold()
	s.archived = nil
	return code
}

// execution is one command on its way: the state it works on and the effects
// so far.
type execution struct {
	s        *State
	events   []Event
	verdicts Verdicts
	request  *Request // that is applied; nil: an attestation, or nothing that decodes
	decoded  *Decoded // the command, if it is a request that was taken apart before

	authorized bool // the request's signature and nonce were accepted
	panics     []string

	payoutsPart *payoutsPart // reused by payouts; nil until it is needed
}

// moment is what an execution was, to go back to. It is a copy of the state, with
// which it shares every table (State.share): nothing is undone one by one.
type moment struct {
	s        State
	accounts lending.Accounts // as they were before they were shared
	events   []Event
}

// begin starts a part that is kept or taken back as a whole. The caller has the
// moment among its own variables: a copy of 2 kB, for which no room is allocated.
func (x *execution) begin(m *moment) {
	m.accounts, m.events = x.s.Accounts.rw.Begin(), x.events
	x.s.share()
	m.s = *x.s
}

// back ends a part that changes nothing.
func (x *execution) back(m *moment) {
	*x.s, x.events = m.s, m.events
	x.s.Accounts.rw = m.accounts
}

// keep ends a part that stays.
func (x *execution) keep(m *moment) { x.s.Accounts.rw.End(&m.accounts) }

// trial is an execution of its own on a copy, to be dropped.
func (x *execution) trial() *execution { return &execution{s: x.s.View(), verdicts: x.verdicts} }

// dryRun is a trial outside of any command.
func dryRun(s *State) *execution { return &execution{s: s.View(), verdicts: computed{}} }

func (x *execution) emit(e Event) { x.events = append(x.events, e) }

func (x *execution) run(raw []byte) Code {
	if x.decoded != nil {
		return x.apply(x.decoded.Command)
	}
	if len(raw) > MaxCommand {
		return Malformed
	}
	var c Command
	if err := Unmarshal(raw, &c); err != nil {
		return Malformed
	}
	return x.apply(c)
}

func (x *execution) apply(c Command) Code {
	if !c.Single() {
		return Malformed
	}
	return x.guarded(func(x *execution) Code {
		switch {
		case c.Intent != nil:
			return x.intent(c.Intent)
		case c.Rules != nil:
			return x.decideRules(c.Rules)
		}
		return x.attestation(c.Attestation)
	}, func() { x.commandPanicked(c) })
}

// guard runs f and keeps what it did unless f panics or leaves an invariant
// broken. Then all is as before, all outflows halt and the
// answer is BROKEN, the same on every replica since f is pure: a command that
// stopped one node would stop all, again at each replay (spec: consensus §1).
func (x *execution) guard(what string, f func(*execution) Code) Code {
	return x.guarded(f, func() { x.breaks(what) })
}

// guarded is guard with a function that decides what stops after the rollback (containment.go).
func (x *execution) guarded(f func(*execution) Code, panicked func()) (code Code) {
	var before moment
	x.begin(&before)
	defer func() {
		if r := recover(); r != nil {
			x.back(&before)
			x.panics = append(x.panics, fmt.Sprint(r))
			panicked() // not with r's text: it is the compiler's, and state must not depend on it
			code = Broken
		}
	}()
	postponing := x.s.postponingPools()
	if code = f(x); code == OK {
		x.recoverChanged(&before.s)
	}
	x.scheduleReturns(&before.s)
	x.closeRepaidEscrows(&before.s)
	x.followPlacements(&before.s)
	x.bookPostponedLosses(postponing)
	if err := x.s.checkTouched(&before.s); err != nil {
		panic(err)
	}
	x.keep(&before)
	return code
}

// breaks halts all outflows.
func (x *execution) breaks(what string) Code {
	x.s.OutflowsHalt = string(Broken) + ": " + what
	x.emit(Event{Name: "broken", Note: what})
	return Broken
}

// try runs f and keeps what it did only if f answers OK. What panics is for guard
// to take back.
func (x *execution) try(f func(*execution) Code) Code {
	var before moment
	x.begin(&before)
	code := f(x)
	if code == OK {
		x.keep(&before)
	} else {
		x.back(&before)
	}
	return code
}
