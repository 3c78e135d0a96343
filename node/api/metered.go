package api

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/internal/admission"
)

// metered is the Backend as handlers use it. A caller is not charged for the time in which it
// waits for the node, and the node's chain endpoint is asked only within its limits.
type metered struct {
	Backend
	asks, callerAsks               *buckets
	delegations, callerDelegations *buckets
}

// An ic-delegation signature takes a few milliseconds, so these rates use a fraction of one core.
// Only a request that passed here enters the log, so they also bound the work of the other nodes.
const (
	delegationsPerSecond, delegationsBurst             = 20, 100
	callerDelegationsPerSecond, callerDelegationsBurst = 1, 20
)

func newMetered(b Backend) metered {
	return metered{
		b, newBuckets(asksPerSecond, asksBurst), newBuckets(callerAsksPerSecond, callerAsksBurst),
		newBuckets(delegationsPerSecond, delegationsBurst), newBuckets(callerDelegationsPerSecond, callerDelegationsBurst),
	}
}

func (m metered) Verdict(ctx context.Context, c ledger.SignatureCheck) (bool, error) {
	if c.Scheme == address.SchemeICDelegation {
		if err := m.admitDelegation(admission.Caller(ctx), time.Now()); err != nil {
			return false, err
		}
	}
	defer admission.Idle(ctx)()
	return m.Backend.Verdict(ctx, c)
}

// admitDelegation limits how many pairings callers can make the node compute. A caller on the
// node's own machine has no name, and is bound only by the total.
func (m metered) admitDelegation(caller string, now time.Time) error {
	if caller != "" {
		if after, ok := m.callerDelegations.take(caller, now); !ok {
			return &Overloaded{Limit: "ic-delegation signatures per address", After: after, Own: true}
		}
	}
	if after, ok := m.delegations.take("", now); !ok {
		return &Overloaded{Limit: "ic-delegation signatures", After: after}
	}
	return nil
}

func (m metered) WaitHeight(ctx context.Context, height uint64) error {
	defer admission.Idle(ctx)()
	return m.Backend.WaitHeight(ctx, height)
}

func (m metered) ReadIndex(ctx context.Context) (uint64, error) {
	defer admission.Idle(ctx)()
	return m.Backend.ReadIndex(ctx)
}

func (m metered) PaidToOn(ctx context.Context, chain, txid string) (to string, height uint64, err error) {
	err = m.askEndpoint(ctx, func(ctx context.Context) (err error) {
		to, height, err = m.Backend.PaidToOn(ctx, chain, txid)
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
