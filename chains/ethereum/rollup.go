package ethereum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
)

// A rollup has too many blocks to read them all. Its follower finds deposits in the logs of ranges of safe blocks
// (rollup_deposits.go) and spends by their nonces (rollup_spends.go), and verifies only the blocks that contain
// either (rollup_blocks.go). The head of its chain view is the safe block up to which the logs have been read, so
// a spend can lie above the head.
//
// The follower paces itself, because providers charge for calls. A step in which nothing is due sends no request,
// and only matches what is known against the view.

const (
	// surveyEvery is the pause between two readings of the newest blocks and the fees, which take about seven
	// calls. It and noncesEvery end just before a step of a caller that waits for 15 seconds.
	surveyEvery = 59 * time.Second
	// noncesEvery is the pause between two checks whether a new transaction has been mined.
	noncesEvery = 14 * time.Second
	// retryEvery is the pause after a transient error in work on older blocks.
	retryEvery = 4 * time.Second
	// localFinality tells a development chain, which is followed without pauses, from a public rollup. The
	// latter cannot finalize a block faster than Ethereum does, in 13 minutes.
	localFinality = 5 * time.Minute
	// stalledAfter is the age of the latest block from which the follower assumes an outage.
	stalledAfter = 5 * time.Minute
)

// rollup is the follower of an OP Stack or Arbitrum network.
type rollup struct {
	*Chain
	now func() time.Time

	public atomic.Bool // The chain's finality is that of a public network, so the pauses apply.
	failed atomic.Bool // A request has failed, so the next step must show that the endpoint works.

	verified  blockCache
	balances  balanceCache
	paid      feeCache
	sent      sentTransactions
	confirmed confirmations

	mu        sync.Mutex // Held during a step. It guards the fields below.
	survey    survey
	advanced  time.Time // when the latest block last changed
	seenLocal time.Time // when the finality was last that of a development chain
	head      string    // the head after the last step
	headSince time.Time
	checked   string // the block of the highest spend when all spends were last found in the best chain
	nonces    nonceSchedule
	searches  searchMemory
	limits    logLimits
	estimated map[estimateKey]*ledger.GasReport // nil: the endpoint gave no estimate
	backward  setback                           // of the audit and the rescans
	locating  setback                           // of the search for spends

	rescanFails bool // The error in backward is, or includes, that of a rescan.
}

// survey is what the endpoint last said about the newest blocks and the fees.
type survey struct {
	at                  time.Time
	latest, safe, final header
	fee                 *ledger.FeeReport
	stale               error // chains.ErrStale if finality has stalled
}

// due reports whether a pause that began at a time is over.
func (r *rollup) due(since time.Time, pause time.Duration) bool {
	waited := r.now().Sub(since)
	return !r.public.Load() || waited >= pause || waited < 0
}

// setback is the last failure of work on older blocks. Such work never fails a step, and stays pending.
type setback struct {
	err         error
	first, last time.Time // of the failures in a row
}

// note records the result of an attempt.
func (b *setback) note(now time.Time, err error) {
	if b.err == nil {
		b.first = now
	}
	b.err, b.last = err, now
}

// stuck returns the error, unless it is transient and has not lasted for a minute yet.
func (b setback) stuck() error {
	if follow.Transient(b.err) && b.last.Sub(b.first) < surveyEvery {
		return nil
	}
	return b.err
}

// retries reports whether a task may run in this step. A stuck task waits until the headers are read again.
func (r *rollup) retries(b setback, surveyed bool) bool {
	return b.err == nil || surveyed || b.stuck() == nil && r.due(b.last, retryEvery)
}

func (r *rollup) watch(ctx context.Context, v chains.View, cur chains.Cursor) (o chains.Observations, _ chains.Cursor, err error) {
	defer endpoint.Contain(&err)
	r.mu.Lock()
	defer r.mu.Unlock()
	s, err := r.load(r.progress.Resume(cur))
	if err != nil {
		return o, nil, err
	}
	s.Begin(v.First)
	s.prune(v) // Pruning first ensures that everything a step finds is shown at least once.
	if s.EndRescans(v) {
		r.backward = setback{}
	}
	s.Admit(v, r.param.Start)
	s.Audit.list(r.tokens, s.Next)
	if err = r.step(ctx, s, v); err == nil {
		o, err = r.observe(ctx, s, v)
	}
	if err != nil {
		r.failed.Store(true)
	}
	next := s.cursor()
	if err == nil && r.public.Load() || follow.Transient(err) {
		r.progress.Keep(cur, next) // The caller also discards a view that no other endpoint confirms yet.
	}
	return o, next, err
}

// step does the work that is due. After a transient error, the state is valid.
func (r *rollup) step(ctx context.Context, s *rollupState, v chains.View) error {
	if err := r.checkChain(ctx); err != nil {
		return err
	}
	surveyed := r.failed.Swap(false) || r.due(r.survey.at, surveyEvery)
	if surveyed {
		if err := r.takeSurvey(ctx); err != nil {
			return err
		}
		if err := r.checkBranch(ctx, s, v); err != nil {
			return err
		}
		r.estimated = nil
		r.planScan(s, v)
	}
	scanning := s.behind() > 0
	if err := r.scan(ctx, s, v, r.budget()); err != nil {
		return err
	}
	if surveyed || scanning {
		if err := r.finalize(ctx, s); err != nil {
			return fmt.Errorf("finalized block: %w", err)
		}
	}
	if r.retries(r.backward, surveyed) {
		audited := r.audit(ctx, s, v, r.budget())
		more := r.budget()
		rescanned := s.RescanRanges(v, more, func(first, last uint64, addresses []string, w follow.Want) (uint64, error) {
			return r.readBackward(ctx, s, first, last, addresses, w, nil, more)
		})
		r.backward.note(r.now(), errors.Join(audited, rescanned))
		r.rescanFails = rescanned != nil
	}
	if r.rescanFails && r.backward.stuck() != nil {
		s.RescanStuck()
	}
	return cmp.Or(r.findSpends(ctx, s, v, surveyed, r.budget()), transport(ctx.Err()), s.Shrink(v))
}

// budget returns a function that reports whether a task may send more requests in this step.
func (r *rollup) budget() (more func() bool) {
	exhausted := r.rpc.at.Budget(stepRequests)
	return func() bool { return !exhausted() }
}

func (r *rollup) takeSurvey(ctx context.Context) error {
	// In this order, a block that arrives between two calls cannot put one height above the next.
	found, err := r.headers(ctx, "finalized", "safe", "latest")
	if err != nil {
		return err
	}
	next := survey{at: r.now(), final: found[0], safe: found[1], latest: found[2]}
	if next.latest.Hash == "" {
		return fmt.Errorf("%w: it has no latest block", chains.ErrBehind)
	}
	if next.safe.Height < next.final.Height {
		next.safe = next.final
	}
	if next.latest.Hash != r.survey.latest.Hash {
		if r.advanced = next.latest.made(); r.advanced.After(next.at) {
			r.advanced = next.at
		}
	}
	// Without fee reports, the ledger plans nothing on the network and protects its borrowers. Nitro makes no
	// blocks without traffic, so a chain that has finalized all of its blocks may only be quiet.
	quiet := r.quiet(next.latest, next.final)
	if quiet || next.at.Sub(r.advanced) < stalledAfter {
		if next.fee, err = r.feeReport(ctx, next.latest); err != nil {
			return fmt.Errorf("fee: %w", err)
		}
	}
	if next.stale, err = r.staleness(ctx, next); err != nil {
		return err
	}
	r.survey = next
	lag := next.latest.made().Sub(next.final.made())
	if quiet && r.public.Load() {
		return nil // Its finality has caught up, but is no faster than before.
	}
	if lag < localFinality || next.final.Height == 0 && next.latest.Height < rangeBlocks {
		r.seenLocal = next.at
	}
	r.public.Store(next.at.Sub(r.seenLocal) > localFinality) // A short outage does not slow a development chain down.
	return nil
}

// observe builds the chain view. It sends requests only for balances, fees and estimates that are not known yet.
func (r *rollup) observe(ctx context.Context, s *rollupState, v chains.View) (o chains.Observations, err error) {
	o = s.Observe(r.name, s.behind())
	o.Stuck = errors.Join(r.backward.stuck(), r.locating.stuck())
	for _, left := range s.Unsearched {
		o.Again, o.Scanned = o.Again+left, nil
	}
	if a := s.Audit; a.left() > 0 {
		o.Again, o.Scanned = o.Again+a.left(), nil
	}
	maps.Copy(o.Blocks, s.Doubted)
	maps.DeleteFunc(o.Blocks, func(_ uint64, hash string) bool { return hash == "" })
	if s.Final > 0 {
		o.Tip = ledger.HeightReport{Chain: r.name, Height: s.Final, Hash: s.FinalHash}
		o.Blocks[s.Final] = s.FinalHash
	}
	o.Spends, err = s.Match(v, r.payload, func(seen *chains.SeenSpend, p follow.Spend, by *ledger.Attempt) (err error) {
		o.Blocks[p.Height] = p.Block
		if p.Height > o.Head.Height {
			seen.Depth = 1
		}
		if seen.Final = p.Height <= s.Final; seen.Final && by != nil {
			seen.Outcome, seen.Kept = p.Outcome, p.Kept
			seen.Fee, err = r.feePaid(ctx, minedTx{p.Height, p.Block, p.TxID})
		}
		return err
	}, func(p follow.Spend) bool { return beyond(v.Sequence, p.Resource) })
	if err != nil {
		return o, err
	}
	r.paid.keep(o.Spends)
	r.vaults.Store(&v.Vaults)
	if o.Gas, err = r.gasReports(ctx, v.Gas); err != nil {
		return o, fmt.Errorf("gas: %w", err)
	}
	if o.Behind > 0 {
		return o, nil
	}
	if fee := r.survey.fee; fee != nil && !errors.Is(o.Stuck, chains.ErrNoState) {
		report := *fee
		o.Fee = &report
	}
	o.MarkBlind(r.survey.stale)
	err = r.observeBalances(ctx, s.State, v, &o, func(height uint64) (string, error) { return r.blockOnBranch(ctx, s, height) })
	return o, err
}
