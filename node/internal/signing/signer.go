package signing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
)

// inputKey identifies one signature. Retries of the same transaction share it.
type inputKey struct {
	batch, body uint64
	input       int
}

// Signer produces the signatures that the ledger plans, in sessions with other members of each attempt's roster.
type Signer struct {
	worker.Member
	Needs

	mu       sync.Mutex
	failedAt map[plan.AttemptKey]time.Time
	fences   map[lane]*sharedFence

	lastECDSA atomic.Int64 // the duration of the latest ECDSA session that succeeded
}

// Needs are the dependencies of a Signer.
type Needs struct {
	Sigs     *Signatures
	Sessions *Sessions
	TSS      interface {
		SignEach(context.Context, tss.Request) ([]tss.Signature, error)
	}
	Peers    interface{ Alive(p2p.ID) bool }
	Observer Observer
	Approver approving
	Accuser  accusing
	// Failures ranks the committees by their late ECDSA failures. If it is nil, all are trusted.
	Failures *LateFailures
	// Shares is read to check that this node holds a share of the key to which funds move.
	Shares shareReader
	// ECDSAWork is tss.Signer.ECDSAWork. If it is nil, this machine counts as idle.
	ECDSAWork func() time.Duration
}

// Observer provides a Signer with this node's view of the chains. Package observing implements it and documents the
// methods.
type Observer interface {
	Picture(chain string) chains.Observations
	Blind(chain string) string
}

// approving is the part of an Approver that a Signer uses.
type approving interface {
	unproven(*ledger.State, ledger.Batch) string
	refuses(context.Context, *ledger.State, plan.Job) string
	Verdict(plan.AttemptKey) (timely, known bool)
}

// accusing is the part of an Accuser that a Signer uses.
type accusing interface {
	NoteBlame(err error, r tss.Request)
}

// NewSigner returns a Signer that does nothing until it runs.
func NewSigner(m worker.Member, needs Needs) *Signer {
	return &Signer{Member: m, Needs: needs, failedAt: map[plan.AttemptKey]time.Time{}, fences: map[lane]*sharedFence{}}
}

// Run starts a goroutine for each attempt that the schedule admits, and cancels those that the ledger no longer
// plans. It returns when ctx ends, and calls advanced as worker.Supervise requires.
func (w *Signer) Run(ctx context.Context, advanced func()) {
	var jobs sync.WaitGroup
	defer jobs.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	running := map[plan.AttemptKey]context.CancelFunc{}
	var order schedule
	done := make(chan plan.AttemptKey, 64)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		advanced()
		v, changed := w.Watch()
		called := w.Sessions.takeCalled()
		wanted := map[plan.AttemptKey]bool{}
		var unsigned []candidate
		unsignedPayouts := map[uint64]bool{}
		for _, j := range plan.Signing(v, w.Self()) {
			k := j.Key()
			wanted[k] = true
			if w.hasAll(v, j) {
				continue
			}
			unsignedPayouts[j.Batch.ID] = j.Batch.Kind == ledger.BatchPay
			if isRunning := running[k] != nil; isRunning || !w.tooOften(k) {
				unsigned = append(unsigned, candidate{Job: j, running: isRunning, called: called[k], signatures: w.Sigs.count(j.Batch.ID, j.Attempt)})
			}
		}
		w.Sessions.setbacks.update(v, unsignedPayouts, time.Now())
		order.work = w.work(v)
		for _, j := range order.admit(unsigned, wanted, v.Millis, time.Now()) {
			jctx, stop := context.WithCancel(ctx)
			running[j.Key()] = stop
			jobs.Go(func() {
				w.runJob(jctx, j)
				select {
				case done <- j.Key():
				case <-ctx.Done():
				}
			})
		}
		for k, stop := range running {
			if !wanted[k] {
				stop()
			}
		}
		w.forget(v)
		if !worker.Sleep(ctx, min(time.Duration(v.Live.Len())*restPerBatch, maxRest)) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case k := <-done:
			running[k]()
			delete(running, k)
		case <-w.Sessions.newCall:
		case <-changed:
		case <-tick.C:
		}
		for len(done) > 0 {
			k := <-done
			running[k]()
			delete(running, k)
		}
	}
}

// A pass of Run takes a few microseconds for each open batch. Run rests in proportion after each pass, so that its
// cost does not grow with the rate of log entries or calls. maxRest leaves a call most of its 700 ms.
const (
	restPerBatch = 100 * time.Microsecond
	maxRest      = 50 * time.Millisecond
)

// work estimates how long the slowest necessary signer computes for an ECDSA signature. Slow peers count only while
// no signer is spare. Otherwise a faulty member could shrink the others' windows by answering slowly.
func (w *Signer) work(v *ledger.State) (work time.Duration) {
	if w.ECDSAWork != nil {
		work = w.ECDSAWork()
	}
	shared := time.Duration(w.lastECDSA.Load()) * ecdsaPlaces / windowPlaces
	if shared <= work {
		return work
	}
	spare := -v.Epoch().M
	for _, m := range v.Epoch().Members {
		if m.ID == w.Self() || w.Peers.Alive(p2p.ID(m.ID)) {
			spare++
		}
	}
	if spare > 0 {
		return work
	}
	return shared
}

// forget drops what is held in memory for settled batches. Their signatures stay in the keystore until the
// batches are archived.
func (w *Signer) forget(v *ledger.State) {
	w.Sigs.forget(v.BatchDone)
	w.mu.Lock()
	defer w.mu.Unlock()
	for k := range w.failedAt {
		if v.BatchDone(k.Batch) {
			delete(w.failedAt, k)
		}
	}
}

// tooOften reports whether an attempt failed on this node too recently to be tried again.
func (w *Signer) tooOften(k plan.AttemptKey) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.failedAt[k]) < 5*time.Second
}

func (w *Signer) hasAll(v *ledger.State, j plan.Job) bool {
	return w.Sigs.count(j.Batch.ID, j.Attempt) == j.Attempt.Signatures()
}

// fencePauses precede the early repetitions of all checks after the fence has failed. In a backlog, other members
// can plan and pay a free number while this member's query is under way, or while its ledger lags. After the usual five
// seconds, the attempt's session would already have failed.
var fencePauses = []time.Duration{200 * time.Millisecond, 400 * time.Millisecond, 800 * time.Millisecond}

// runJob signs one attempt, and records the failure if it cannot.
func (w *Signer) runJob(ctx context.Context, j plan.Job) {
	log := w.Log().With(slog.Uint64("batch", j.Batch.ID), slog.Uint64("attempt", j.Attempt.K))
	err := w.signAttempt(ctx, j, log)
	for _, pause := range fencePauses {
		if !errors.Is(err, ErrFence) || !worker.Sleep(ctx, pause) {
			break
		}
		if w.hasAll(w.View(), j) { // The other members have signed and sent this very attempt.
			return
		}
		err = w.signAttempt(ctx, j, log)
	}
	if err == nil || ctx.Err() != nil {
		return
	}
	log.Warn("this node did not sign the attempt", slog.Any("err", err))
	w.Sessions.setbacks.checked(j.Batch, err)
	var refused *refusal
	if errors.As(err, &refused) {
		w.Metrics().SigningRefused(refused.check)
	}
	w.mu.Lock()
	w.failedAt[j.Key()] = time.Now()
	w.mu.Unlock()
	if errors.Is(err, errGiveUp) {
		w.Sessions.GiveUp(j.Batch.ID, j.Attempt.K)
	}
}

var (
	errGiveUp = errors.New("attempt abandoned")
	errPolicy = errors.New("refusing to sign") // because of an outflow cap, a limit or screening
)

// refusal is the error of an attempt that failed one of this member's checks (spec: committee §5). Checks lists
// their names.
type refusal struct {
	check string
	err   error
}

func (r *refusal) Error() string { return r.err.Error() }
func (r *refusal) Unwrap() error { return r.err }

const (
	checkTransaction = "transaction" // S2, S4, S7: built, decoded and verified against the ledger
	checkTimely      = "timely"      // S3
	checkChain       = "chain"       // the chain view is not current (outflows R-3)
	checkFence       = "fence"       // the chain is ahead of the ledger (outflows C10)
	checkCollection  = "collection"  // the chain lacks a coin of an escrow's collection
	checkSolvency    = "solvency"    // S5: custody is not known to hold what is owed
)

// Checks lists the names of the checks under which the metrics count refusals to sign.
var Checks = []string{checkTransaction, checkTimely, checkChain, checkFence, checkCollection, checkSolvency, "caps", "limit", "screening"}

// signAttempt runs the checks in the specified order (spec: signing §2.1), and then the sessions. It is the only
// path by which a transaction reaches package tss.
func (w *Signer) signAttempt(ctx context.Context, j plan.Job, log *slog.Logger) error {
	if _, err := w.Proof().WaitCertificate(ctx, j.Attempt.Height); err != nil {
		return fmt.Errorf("wait for a certificate that covers height %d: %w", j.Attempt.Height, err)
	}
	v, _, vouched := worker.Proven(w)
	b, ok := v.Batches.Get(j.Batch.ID)
	if !vouched || !ok || b.Done || b.Newest().K != j.Attempt.K || b.Newest().At != j.Attempt.At {
		return nil // the attempt or the history has changed in the meantime
	}
	j.Batch, j.Attempt = b, b.Newest() // from the certified ledger, which may differ from the one that began the job
	if j.Batch.Kind == ledger.BatchPay {
		if why := w.Approver.unproven(v, j.Batch); why != "" {
			return &refusal{checkSolvency, fmt.Errorf("refusing to sign: solvency check failed: %s", why)}
		}
		if why := w.Approver.refuses(ctx, v, j); why != "" {
			return fmt.Errorf("%w: %s", errPolicy, why)
		}
	}
	inputs, spends, err := w.inputs(v, j)
	if err != nil {
		return &refusal{checkTransaction, err}
	}
	if j.Batch.Kind == ledger.BatchPay {
		if err := w.checkView(v, j.Batch); err != nil {
			return &refusal{checkChain, fmt.Errorf("refusing to sign: %w", err)}
		}
		// The approvals of other members can complete the certificate before this member has judged the attempt.
		timely, known := w.Approver.Verdict(j.Key())
		for ; !known; timely, known = w.Approver.Verdict(j.Key()) {
			if !worker.Sleep(ctx, 20*time.Millisecond) {
				return ctx.Err()
			}
		}
		if !timely {
			return &refusal{checkTimely, fmt.Errorf("%w: its planning time differs too much from the time at which this node received it", errGiveUp)}
		}
		if v.Evacuates(j.Batch) {
			if err := checkDestination(w.Shares, v, j.Batch); err != nil {
				return &refusal{checkTransaction, err}
			}
		}
		if err := w.checkFence(ctx, v, j.Batch, spends); err != nil {
			return &refusal{checkFence, err}
		}
	}
	if signrules.Collects(j.Attempt) {
		if err := w.checkEscrowCoins(ctx, spends); err != nil {
			return err
		}
	}
	w.Sessions.setbacks.checked(j.Batch, nil)
	// The sessions of an attempt run one after the other, because they compete for the same cores, and a failed
	// turn shows which member is missing for all of them.
	for _, t := range tasksOf(inputs, j.Attempt.M) {
		if w.signed(j, t) {
			continue
		}
		if err := w.runTurns(ctx, j, t, log.With(slog.Int("input", t.first()))); err != nil {
			return err
		}
	}
	return nil
}

// inputs returns what this node's own ledger and adapter say must be signed for a job.
func (w *Signer) inputs(v *ledger.State, j plan.Job) (inputs []chains.ToSign, spends []string, err error) {
	chain, _ := w.Chain(j.Batch.Chain)
	return signrules.Inputs(v, chain, j.Batch, j.Attempt)
}

// checkFence compares a chain with the ledger.
func (w *Signer) checkFence(ctx context.Context, v *ledger.State, b ledger.Batch, spends []string) error {
	chain := b.Chain
	fence := w.fenceOf(laneOf(b)) // before the adapter, so that a new fence never remembers the answers of an old endpoint
	c, ok := w.Chain(chain)
	if !ok {
		return fmt.Errorf("this node does not follow chain %q", chain)
	}
	if v.Evacuates(b) {
		// A thief may have taken other funds already. A move pays no user, so it cannot pay one twice.
		return checkUnspent(ctx, chain, c, spends)
	}
	if !ledger.IsUTXO(chain) {
		return new(Fence).Check(ctx, v, chain, sharedChain{c, fence}, spends, w.Observer.Picture(chain))
	}
	if err := fence.checkCoins(ctx, v, chain, c); err != nil {
		return err
	}
	if err := checkUnspent(ctx, chain, c, spends); err != nil {
		return err
	}
	return checkPicture(v, chain, w.Observer.Picture(chain))
}

// ForgetFence discards what the fence remembers of a chain. Call it when the chain's endpoints change.
func (w *Signer) ForgetFence(chain string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.fences, func(l lane, _ *sharedFence) bool { return l.chain == chain })
}

func (w *Signer) fenceOf(l lane) *sharedFence {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.fences[l] == nil {
		w.fences[l] = newSharedFence()
	}
	return w.fences[l]
}

// signed reports whether this node holds all signatures of a task.
func (w *Signer) signed(j plan.Job, t task) bool {
	return !slices.ContainsFunc(t.keys(j.Batch.ID, j.Attempt.Body), func(k inputKey) bool {
		_, ok := w.Sigs.get(k)
		return !ok
	})
}

// turnPause is the delay between two turns that a member starts. It lets the other parties see the failure and its
// culprit for themselves before they are called to the next turn.
const turnPause = 100 * time.Millisecond

// runTurns signs one task, or abandons it. It starts one turn at a time, and concurrently joins the turns to which
// other members call it. A session ends only by its own result or by a valid signature, never because of a call
// (spec: signing §3).
func (w *Signer) runTurns(ctx context.Context, j plan.Job, t task, log *slog.Logger) error {
	calls := w.Sessions.listenTurns(j, t.first())
	defer w.Sessions.unlistenTurns(j, t.first())
	ts, begin := signrules.NewTurns(w.Self(), j.Attempt), time.Now()
	ts.Inherit(w.Sessions.setbacks.suspects(j.Batch.ID, t.first()))
	results := make(chan sessionResult)
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		for ts.Running() > 0 { // a culprit must not escape by ending the task
			_ = w.settle(j, t, ts, <-results, log) // the task has its outcome already
		}
	}()
	join := func(c signrules.Call) error {
		committee := ts.Committee(c.Turn)
		req, err := w.request(j, t, c.Turn, committee)
		if err != nil {
			return err
		}
		go func() {
			begun := time.Now()
			sigs, err := w.runSession(ctx, committee, req)
			results <- sessionResult{c, req, begun, sigs, err}
		}()
		return nil
	}
	tick := time.NewTicker(turnPause)
	defer tick.Stop()
	for paused := false; !w.signed(j, t); {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		ts.Assess(w.View(), j.Batch.ID, func(m ledger.MemberID) bool { return w.Peers.Alive(p2p.ID(m)) })
		ts.Rank(w.Failures.standings(j, t))
		switch exhausted, err := ts.Step(calls.take(), paused, join); {
		case err != nil:
			return err
		case exhausted && ts.Running() > 0: // Those may still succeed, but must not delay the next attempt.
			w.Sessions.GiveUp(j.Batch.ID, j.Attempt.K)
		case exhausted:
			return fmt.Errorf("%w: no signing turn remains after %d failed turns", errGiveUp, ts.Failed())
		}
		select {
		case <-ctx.Done():
		case <-calls.wake:
		case <-tick.C:
			paused = false
			ts.Elapsed(time.Since(begin))
		case r := <-results:
			if err := w.settle(j, t, ts, r, log); err != nil || r.err == nil {
				return err
			}
			if r.From == w.Self() && !errors.Is(r.err, tss.ErrJoined) {
				paused = true
				tick.Reset(turnPause)
			}
		}
	}
	return nil
}

// sessionResult is the outcome of one turn's session.
type sessionResult struct {
	signrules.Call
	req   tss.Request
	begun time.Time
	sigs  []tss.Signature
	err   error
}

// settle handles the result of every signing session. An error ends the task.
func (w *Signer) settle(j plan.Job, t task, ts *signrules.Turns, r sessionResult, log *slog.Logger) error {
	ts.End(r.Turn)
	switch {
	case r.err == nil:
		w.Sigs.keep(j, t, ts.Committee(r.Turn), r.req, r.sigs)
		if r.req.SignsECDSA() {
			w.lastECDSA.Store(int64(time.Since(r.begun)))
		}
	case errors.Is(r.err, context.Canceled): // the task is over
	case errors.Is(r.err, tss.ErrJoined):
		log.Info("this node joined the session before a restart, moving to the next turn", slog.Uint64("turn", r.Turn))
	case errors.Is(r.err, tss.ErrBusy):
		ts.Postpone(r.Turn)
	case errors.Is(r.err, tss.ErrNoKeyShare), errors.Is(r.err, keystore.ErrSessionExpired):
		return fmt.Errorf("%w: %w", errGiveUp, r.err)
	default:
		var blame *tss.Blame
		if errors.As(r.err, &blame) {
			w.Accuser.NoteBlame(blame, r.req)
		}
		ts.Fail(r.Call, blame)
		w.Sessions.setbacks.record(j.Batch.ID, t.first(), ts.Suspects(), r.begun)
		log.Info("signing turn failed, moving to the next turn", slog.Uint64("turn", r.Turn), slog.Any("err", r.err))
	}
	return nil
}

func (w *Signer) request(j plan.Job, t task, turn uint64, committee []ledger.MemberID) (tss.Request, error) {
	v := w.View()
	r := tss.Request{
		Cluster: v.Cluster, Kind: tss.Sign, Key: signrules.KeyID(j.Batch.Key), Epoch: j.Attempt.Epoch, Try: j.Attempt.Try,
		Staged: j.Batch.Kind == ledger.BatchTest, At: j.Attempt.At, Batch: j.Batch.ID, Attempt: j.Attempt.K,
		Input: uint16(t.first()), Turn: uint16(turn),
		// An attempt has room for two failed sessions and a third one. The ledger gives retries more time.
		MaxDeadline: time.Duration(j.Attempt.Deadline-j.Attempt.Millis) * time.Millisecond * 2 / 5,
	}
	for _, m := range committee {
		r.Parties = append(r.Parties, tss.PartyID(m))
	}
	if !j.Batch.MovesFunds() {
		if r.Key.Curve == tss.Ed25519 { // The test uses the protocol that will sign the payouts.
			r.Kind = tss.Frost
		}
		r.Digest = t[0].Signed()
		r.Session = tss.SessionName(r)
		return r, nil
	}
	r.PlannedMillis, r.Chain = j.Attempt.Millis, j.Batch.Chain
	k, ok := v.Keys.Get(j.Batch.Key)
	if !ok {
		return r, fmt.Errorf("key %s is not active", j.Batch.Key)
	}
	if r.Key.Curve == tss.Ed25519 || t[0].Taproot { // every release that knows these payouts signs them with FROST
		r.Kind = tss.Frost
	}
	if t[0].Taproot {
		var err error
		if r.Each, err = t.each(k); err != nil {
			return r, err
		}
	} else {
		child, err := derivedPub(k, t[0].ToSign)
		if err != nil {
			return r, err
		}
		r.Digest, r.Tweak = t[0].Signed(), child.Delta
	}
	r.Session = tss.SessionName(r)
	return r, nil
}

// runSession runs the session of one turn.
func (w *Signer) runSession(ctx context.Context, committee []ledger.MemberID, r tss.Request) ([]tss.Signature, error) {
	w.Sessions.Note(r, committee)
	defer w.Sessions.Drop(r.Session)
	start := time.Now()
	sigs, err := w.TSS.SignEach(ctx, r)
	if !errors.Is(err, context.Canceled) {
		w.Metrics().Session(string(r.Key.Curve), err, time.Since(start))
	}
	return sigs, err
}
