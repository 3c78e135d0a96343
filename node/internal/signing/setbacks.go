package signing

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/signers"
)

// delayedAfter is how long a payout with a failed session may stay unsigned before the node reports a delay.
// Replacing a crashed signer takes a few seconds.
const delayedAfter = 30 * time.Second

// setbacks remembers the failed checks and sessions of each batch across its attempts. Its zero value is ready to use, and it is
// safe for concurrent use.
type setbacks struct {
	mu           sync.Mutex
	batches      map[uint64]setback
	refused      map[uint64]client.Obstacle // by batch: why its last checks failed
	delayedSince time.Time
}

// setback describes the failed sessions of one batch.
type setback struct {
	suspects map[int]signrules.Suspects // by the first input of the task
	since    time.Time                  // when the first failed session began; zero once the batch is signed or stopped
}

// record notes a failed session that began at the given time.
func (s *setbacks) record(batch uint64, input int, suspects signrules.Suspects, begun time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.batches == nil {
		s.batches = map[uint64]setback{}
	}
	b := s.batches[batch]
	if b.suspects == nil {
		b.suspects = map[int]signrules.Suspects{}
	}
	if b.since.IsZero() {
		b.since = begun
	}
	b.suspects[input] = suspects
	s.batches[batch] = b
}

// suspects returns whom this node suspected in earlier attempts of a task. Other inputs start without suspicion,
// because members that suspect different parties start different turns and compute each signature twice.
func (s *setbacks) suspects(batch uint64, input int) signrules.Suspects {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.batches[batch].suspects[input]
}

// update forgets settled batches, and finds the longest delay among the payout batches that await a signature.
func (s *setbacks) update(v *ledger.State, unsignedPayouts map[uint64]bool, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.batches, func(id uint64, _ setback) bool { return v.BatchDone(id) })
	maps.DeleteFunc(s.refused, func(id uint64, _ client.Obstacle) bool { return !unsignedPayouts[id] })
	s.delayedSince = time.Time{}
	for id, b := range s.batches {
		switch {
		case !unsignedPayouts[id]:
			b.since = time.Time{}
			s.batches[id] = b
		case b.since.IsZero() || now.Sub(b.since) < delayedAfter:
		case s.delayedSince.IsZero() || b.since.Before(s.delayedSince):
			s.delayedSince = b.since
		}
	}
}

// DelayedSince returns since when failing sessions have kept a payout unsigned, or nil if they delay none.
func (w *Sessions) DelayedSince() *time.Time {
	w.setbacks.mu.Lock()
	defer w.setbacks.mu.Unlock()
	if w.setbacks.delayedSince.IsZero() {
		return nil
	}
	return new(w.setbacks.delayedSince.UTC())
}

// checked records the result of this node's checks of a batch. The other failures are either reported elsewhere, or
// are no fault of this member.
func (s *setbacks) checked(b ledger.Batch, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refused == nil {
		s.refused = map[uint64]client.Obstacle{}
	}
	r, failed := errors.AsType[*refusal](err)
	switch {
	case errors.Is(err, errPolicy):
		s.refused[b.ID] = client.Obstacle{Cause: signers.Limit, Chain: b.Chain, Text: fmt.Sprintf("batch %d: %v", b.ID, err)}
	case failed && r.check == checkFence: // The error may name an endpoint, so it stays in the log.
		s.refused[b.ID] = client.Obstacle{Cause: signers.Chain, Chain: b.Chain, Text: fmt.Sprintf("batch %d fails the fence check", b.ID)}
	default:
		delete(s.refused, b.ID)
	}
}

// Refused returns why this node refuses payouts that nobody has signed yet, oldest first.
func (w *Sessions) Refused() (all []client.Obstacle) {
	w.setbacks.mu.Lock()
	defer w.setbacks.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(w.setbacks.refused)) {
		all = append(all, w.setbacks.refused[id])
	}
	return all
}
