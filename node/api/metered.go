package api

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/admission"
)

// metered is the Backend as handlers use it. A caller is not charged for the time in which it
// waits for the node, and the node's chain endpoint is asked only within its limits.
type metered struct {
	Backend
	asks, callerAsks *buckets
}

func newMetered(b Backend) metered {
	return metered{b, newBuckets(asksPerSecond, asksBurst), newBuckets(callerAsksPerSecond, callerAsksBurst)}
}

func (m metered) Verdict(ctx context.Context, c ledger.SignatureCheck) (bool, error) {
	defer admission.Idle(ctx)()
	return m.Backend.Verdict(ctx, c)
}

func (m metered) WaitHeight(ctx context.Context, height uint64) error {
	defer admission.Idle(ctx)()
	return m.Backend.WaitHeight(ctx, height)
}

func (m metered) ReadIndex(ctx context.Context) (uint64, error) {
	defer admission.Idle(ctx)()
	return m.Backend.ReadIndex(ctx)
}

func (m metered) PaidTo(ctx context.Context, txid string) (to string, height uint64, err error) {
	err = m.askEndpoint(ctx, func(ctx context.Context) (err error) {
		to, height, err = m.Backend.PaidTo(ctx, txid)
		return err
	})
	return to, height, err
}

func (m metered) EstimateGas(ctx context.Context, ask ledger.GasAsk) (gas uint64, err error) {
	err = m.askEndpoint(ctx, func(ctx context.Context) (err error) {
		gas, err = m.Backend.EstimateGas(ctx, ask)
		return err
	})
	return gas, err
}

var errEndpointLimit = errors.New("clients have reached their limit on calls to the chain node")

func (m metered) askEndpoint(ctx context.Context, ask func(context.Context) error) error {
	if who := admission.Caller(ctx); who != "" {
		// The caller's own limit comes first, so that what it is refused does not use up the total.
		if _, ok := m.callerAsks.take(who, time.Now()); !ok {
			return errEndpointLimit
		}
		if _, ok := m.asks.take("", time.Now()); !ok {
			return errEndpointLimit
		}
	}
	defer admission.Idle(ctx)()
	ctx, cancel := context.WithTimeout(ctx, postWait)
	defer cancel()
	return ask(ctx)
}

// longPoll waits for a LogIndex on a client's behalf. The error is an *admission.Refusal if too many calls wait.
func (s *server) longPoll(ctx context.Context, height uint64) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	release, err := admission.Hold(ctx, classLongPoll)
	if err != nil {
		return err
	}
	defer release()
	return s.b.WaitHeight(ctx, height)
}

// yieldEvery is the number of rows between two looks at the clock, which costs more than a row.
const yieldEvery = 256

// scan visits the rows of a table that has no bound. It lets other calls run meanwhile, and stops when the caller leaves.
func scan[K, V any](ctx context.Context, rows iter.Seq2[K, V], visit func(V)) error {
	n := 0
	for _, row := range rows {
		if n++; n%yieldEvery == 0 {
			if err := admission.Yield(ctx); err != nil {
				return err
			}
		}
		visit(row)
	}
	return nil
}
