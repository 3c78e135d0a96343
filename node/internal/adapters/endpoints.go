package adapters

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// endpoints combines several endpoints of one chain. It queries them in rotation, which spreads the load, and fails
// over to the next one.
//
// A chain view counts only if another endpoint confirms its newest block, and thereby all earlier ones, and reports
// the same balances. An endpoint that lies or lags is therefore not trusted while another one works; the member
// waits and reports the problem. An endpoint is disregarded if it has not responded for downAfter, reports that it
// is syncing, or for standsAfter has lacked the others' blocks and shown no new one. If all others are disregarded,
// the remaining endpoint is trusted alone.
type endpoints struct {
	chains.Chain // the first endpoint, for the methods that involve no second one

	mu   sync.Mutex
	all  []*source
	turn int
}

type source struct {
	chains.Chain
	head    uint64
	missing time.Time // since when it lacks the others' blocks and shows no new one, or zero
	down    time.Time // since when it has not responded, or zero
	failed  time.Time // when it last failed
}

func (x *source) counts() bool {
	return (x.missing.IsZero() || time.Since(x.missing) < standsAfter) && (x.down.IsZero() || time.Since(x.down) < downAfter)
}

const (
	// standsAfter must be far longer than any interval between two blocks, or a lying endpoint is trusted while the
	// honest one waits for a block. Bitcoin finds none for six hours with probability e^-36, or e^-18 after losing
	// half of its hash rate.
	standsAfter = 6 * time.Hour
	// downAfter is much longer than a brief outage, which must not cause a lying endpoint to be trusted.
	downAfter = 2 * time.Minute
	// failedFor is how long an endpoint is queried last after a failure.
	failedFor = 30 * time.Second
	// confirmWithin is the timeout of a confirmation.
	confirmWithin = 5 * time.Second
)

// ErrUnconfirmed means that no second endpoint confirms a chain view. Nothing is attested from such a view.
var ErrUnconfirmed = errors.New("no second endpoint of the chain confirms the first endpoint's view")

// indexSharer is an adapter that keeps an index of recent blocks. Endpoints take turns, so each would
// download the others' blocks for a new account if it had an index of its own.
type indexSharer interface{ ShareIndex(chains.Chain) }

// Several combines the adapters of one chain.
func Several(list []chains.Chain) chains.Chain {
	e := &endpoints{Chain: list[0]}
	for _, a := range list {
		if s, ok := a.(indexSharer); ok {
			s.ShareIndex(list[0])
		}
		e.all = append(e.all, &source{Chain: a})
	}
	return e
}

// BlockIndex implements chains.Indexer. The endpoints share the index of the first one.
func (e *endpoints) BlockIndex() chains.BlockIndex { return chains.IndexOf(e.Chain) }

// order returns the endpoints in the current rotation, with those that failed recently in bad.
func (e *endpoints) order() (good, bad []*source) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range e.all {
		if x := e.all[(e.turn+i)%len(e.all)]; time.Since(x.failed) < failedFor {
			bad = append(bad, x)
		} else {
			good = append(good, x)
		}
	}
	return good, bad
}

// note records an endpoint's response, and reports whether the endpoint still counts.
func (e *endpoints) note(x *source, head uint64, has bool, err error) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err != nil && !errors.Is(err, chains.ErrBehind) {
		if x.failed = time.Now(); x.down.IsZero() {
			x.down = x.failed
		}
		return x.counts()
	}
	x.failed, x.down = time.Time{}, time.Time{}
	switch {
	case has && (head != x.head || x.missing.IsZero()):
		x.head, x.missing = head, time.Time{}
	case !has && x.missing.IsZero():
		x.missing = time.Now()
	}
	return x.counts()
}

// Watch implements chains.Chain. If backward work is stuck or a token is unreadable at one endpoint, the next one
// continues from its cursor. If no confirmed view is complete, the last of the most complete ones is returned.
func (e *endpoints) Watch(ctx context.Context, v chains.View, c chains.Cursor) (chains.Observations, chains.Cursor, error) {
	e.mu.Lock()
	e.turn++
	e.mu.Unlock()
	var failed error
	var partial *chains.Observations
	reached := c
	for _, x := range slices.Concat(e.order()) {
		if _, bad := e.order(); partial != nil && partial.Stuck == nil && slices.Contains(bad, x) {
			continue // The other assets must not wait for an endpoint that is down.
		}
		o, next, err := x.Watch(ctx, v, reached)
		if ctx.Err() != nil {
			return chains.Observations{}, c, ctx.Err()
		}
		// A call reads a limited number of blocks beyond the cursor, which does not advance while the endpoints
		// differ.
		newest := o.Head.Height + o.Behind
		// An endpoint without state cannot confirm the others' balances, so its own view does not show that it works.
		says := errors.Is(o.Stuck, chains.ErrNoState) || e.note(x, newest, err == nil, err)
		if err == nil && says && e.agreed(ctx, x, v, o) {
			if gaps(o) == 0 {
				return o, next, nil
			}
			if partial == nil || gaps(o) <= gaps(*partial) {
				partial, reached = &o, next
			}
			continue
		}
		if err == nil {
			err = fmt.Errorf("%w: block %d is %s", ErrUnconfirmed, o.Head.Height, o.Head.Hash)
		}
		failed = errors.Join(failed, err)
	}
	if partial != nil {
		return *partial, reached, nil
	}
	return chains.Observations{}, c, failed
}

// gaps returns the number of assets for which a view is incomplete.
func gaps(o chains.Observations) int {
	if o.Stuck != nil {
		return math.MaxInt
	}
	return len(o.Unreadable)
}

// agreed reports whether another endpoint confirms o, or no other endpoint counts.
func (e *endpoints) agreed(ctx context.Context, by *source, v chains.View, o chains.Observations) bool {
	if o.Head.Hash == "" {
		return true
	}
	alone := true
	for _, x := range slices.Concat(e.order()) {
		if x == by {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, confirmWithin)
		has, err := x.Confirms(ctx, v, o)
		cancel()
		if says := e.note(x, o.Head.Height, has, err); has && err == nil {
			return true
		} else if says && !errors.Is(err, chains.ErrBehind) {
			alone = false
		}
	}
	return alone
}

// same returns the answer of the first two endpoints that respond, and fails if they differ. If only one responds,
// it returns that answer.
func same[T any](e *endpoints, equal func(a, b T) bool, ask func(*source) (T, error)) (answer T, err error) {
	var failed error
	answered := false
	for _, x := range slices.Concat(e.order()) {
		next, err := ask(x)
		switch {
		case err != nil:
			failed = errors.Join(failed, err)
		case !answered:
			answer, answered = next, true
		case !equal(answer, next):
			return answer, ErrUnconfirmed
		default:
			return answer, nil
		}
	}
	if answered {
		return answer, nil
	}
	return answer, failed
}

// Custody implements chains.Chain. If one of two answers is approximate, they need to agree only on the block, and the
// lower one counts as approximate.
func (e *endpoints) Custody(ctx context.Context, v chains.View, c chains.Cursor, ask chains.Ask) (chains.Held, error) {
	var lower *chains.Held
	held, err := same(e, func(a, b chains.Held) bool {
		if (a.Approximate || b.Approximate) && a.Block == b.Block {
			if lower = &a; b.Amount.Less(a.Amount) {
				lower = &b
			}
			lower.Approximate = true
		}
		return a == b || lower != nil
	}, func(x *source) (chains.Held, error) { return x.Custody(ctx, v, c, ask) })
	if lower != nil {
		return *lower, nil
	}
	return held, err
}

// Consumed implements chains.Chain.
func (e *endpoints) Consumed(ctx context.Context, resources []string) ([]string, error) {
	return same(e, slices.Equal[[]string], func(x *source) ([]string, error) { return x.Consumed(ctx, resources) })
}

// Broadcast implements chains.Chain. It sends to all endpoints, and succeeds if one accepts.
func (e *endpoints) Broadcast(ctx context.Context, raw []byte) error {
	var refused, lost error
	known := false
	for _, x := range slices.Concat(e.order()) {
		switch err := x.Broadcast(ctx, raw); {
		case err == nil:
			known = true
		case errors.Is(err, chains.ErrTransport):
			lost = errors.Join(lost, err)
		case refused == nil:
			refused = err
		}
	}
	switch {
	case known:
		return nil
	case refused != nil:
		return refused
	}
	return lost
}

// Estimate returns the first estimate that an endpoint gives. One is enough, because the median of the members'
// estimates counts.
func (e *endpoints) Estimate(ctx context.Context, ask ledger.GasAsk) (need uint64, err error) {
	err = errors.New("no endpoint of the chain can estimate fees")
	for _, x := range slices.Concat(e.order()) {
		if c, ok := x.Chain.(Estimator); ok {
			if need, err = c.Estimate(ctx, ask); err == nil {
				break
			}
		}
	}
	return need, err
}

// PaidTo asks the endpoints one after the other.
func (e *endpoints) PaidTo(ctx context.Context, txid string) (to string, height uint64, err error) {
	for _, x := range slices.Concat(e.order()) {
		if c, ok := x.Chain.(PayeeReader); ok {
			if to, height, err = c.PaidTo(ctx, txid); err == nil && to != "" {
				break
			}
		}
	}
	return to, height, err
}

// PayeeReader is an adapter that can look up whom a transaction of the chain's native coin paid.
type PayeeReader interface {
	PaidTo(ctx context.Context, txid string) (to string, height uint64, err error)
}

// Estimator is an adapter that can estimate the gas of a payment. Zero means that the payment would fail.
type Estimator interface {
	Estimate(ctx context.Context, ask ledger.GasAsk) (uint64, error)
}

// Describe returns a chain's error as a message that does not reveal the endpoint's address.
func Describe(err error) string {
	if other := new(chains.NetworkError); errors.As(err, &other) {
		return other.Error()
	}
	if asset := new(chains.AssetError); errors.As(err, &asset) {
		return asset.Error()
	}
	for _, e := range []error{chains.ErrUndecodable, chains.ErrBlockFormat, ErrUnconfirmed, chains.ErrCredentials, chains.ErrTransport, chains.ErrBehind, chains.ErrDeepFork, chains.ErrEndpoint, chains.ErrPicture, chains.ErrCursor} {
		if errors.Is(err, e) {
			return e.Error()
		}
	}
	return "the chain cannot be read"
}

// Each returns the adapters behind a chain, in the order in which they are asked now.
func Each(c chains.Chain) (all []chains.Chain) {
	several, ok := c.(*endpoints)
	if !ok {
		return []chains.Chain{c}
	}
	for _, x := range slices.Concat(several.order()) {
		all = append(all, x.Chain)
	}
	return all
}
