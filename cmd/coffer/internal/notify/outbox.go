package notify

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

const (
	// Failed deliveries are retried after 1, 2, 4, ... seconds, up to maxRetryPause.
	maxRetryPause = 2 * time.Minute
	// maxOutbox bounds the undelivered messages per destination.
	maxOutbox = 100
	// A message that still fails this long after a newer one was accepted is dropped. Repeating a
	// rejected message forever could get the sender blocked.
	giveUpAfter       = time.Hour
	giveUpUrgentAfter = 24 * time.Hour
)

// queued is a message that a destination has not accepted yet.
type queued struct {
	Message
	Failures  int       `json:"failures,omitempty"`
	Overtaken time.Time `json:"overtakenAt,omitzero"` // when a newer message was first delivered
}

// outgoing returns the message as it is sent.
func (q *queued) outgoing() Message {
	m := q.Message
	if !q.Overtaken.IsZero() {
		m.Title += " (delayed)"
		m.Text += "\nThis message was delayed, and newer messages were sent before it."
	}
	return m
}

// outbox holds the undelivered messages of one destination, oldest first. It does no I/O.
type outbox []*queued

// add appends a message. If the outbox is full, it drops the oldest message that is not urgent,
// or else the oldest one.
func (o *outbox) add(m Message) (dropped *queued) {
	if *o = append(*o, &queued{Message: m}); len(*o) <= maxOutbox {
		return nil
	}
	i := max(0, slices.IndexFunc(*o, func(q *queued) bool { return !q.Urgent }))
	dropped = (*o)[i]
	*o = slices.Delete(*o, i, i+1)
	return dropped
}

// next returns the message to send, given those that have failed since the last pause. It returns
// nil if it is time to pause.
//
// The oldest message goes first, which keeps the order after an outage. If it fails, the cause can
// be the message or the destination, so the others get a turn, urgent ones first. A second failure
// ends the turn of the urgent or the ordinary messages, which spares a destination that is down.
// However, every urgent message gets its first attempt without a pause.
func (o outbox) next(failed []*queued) *queued {
	if len(o) == 0 {
		return nil
	}
	if len(failed) == 0 {
		return o[0]
	}
	for _, urgent := range []bool{true, false} {
		var best *queued
		for _, q := range o {
			if q.Urgent == urgent && !slices.Contains(failed, q) && (best == nil || q.Failures < best.Failures) {
				best = q
			}
		}
		turnEnded := slices.ContainsFunc(failed[1:], func(q *queued) bool { return q.Urgent == urgent })
		if best != nil && (!turnEnded || urgent && best.Failures == 0) {
			return best
		}
	}
	return nil
}

// delivered removes a message. It also drops older reports of a recovery that the message has made
// obsolete, because they would look like the end of the new warning.
func (o *outbox) delivered(sent *queued, now time.Time) (obsolete []*queued) {
	liquidation := sent.Kind == ledger.EventLiquidated || sent.Kind == ledger.EventDelayed
	for _, q := range (*o)[:max(0, slices.Index(*o, sent))] {
		if strings.HasSuffix(q.Kind, "-recovered") && q.Account == sent.Account && (strings.HasPrefix(q.Kind, sent.Kind) || q.Kind == "health-recovered" && liquidation) {
			obsolete = append(obsolete, q)
		} else if q.Overtaken.IsZero() {
			q.Overtaken, q.Failures = now, min(q.Failures, 1) // Earlier failures may have been an outage.
		}
	}
	*o = slices.DeleteFunc(*o, func(q *queued) bool { return q == sent || slices.Contains(obsolete, q) })
	return obsolete
}

// failed counts a failure, and reports whether the message was dropped for it.
func (o *outbox) failed(q *queued, now time.Time) (dropped bool) {
	patience := giveUpAfter
	if q.Urgent {
		patience = giveUpUrgentAfter
	}
	if q.Failures++; q.Overtaken.IsZero() || now.Sub(q.Overtaken) < patience {
		return false
	}
	*o = slices.DeleteFunc(*o, func(other *queued) bool { return other == q })
	return true
}

// deliver sends a destination's messages until the context ends. A new message ends a pause.
func (n *notifier) deliver(ctx context.Context, d Destination) {
	n.mu.Lock()
	wake := n.pending[d.name]
	n.mu.Unlock()
	for pause := time.Second; ctx.Err() == nil; {
		var failed []*queued
		for q, m := n.next(d, failed); q != nil; q, m = n.next(d, failed) {
			err := d.Send(ctx, m)
			if err != nil && ctx.Err() != nil {
				return
			}
			if n.record(d, q, err); err != nil {
				failed = append(failed, q)
			}
		}
		select {
		case <-wake:
			pause = time.Second
		case <-time.After(pause):
			pause = min(2*pause, maxRetryPause)
		case <-ctx.Done():
		}
	}
}

func (n *notifier) next(d Destination, failed []*queued) (q *queued, m Message) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if q = n.tracker.Outbox[d.name].next(failed); q != nil {
		m = q.outgoing()
	}
	return q, m
}

// record stores the result of an attempt, and reports every message that was not delivered.
func (n *notifier) record(d Destination, q *queued, err error) {
	if n.group == nil {
		defer n.save()
	} else {
		defer signal(n.group.attempted)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	box, ok := n.tracker.Outbox[d.name]
	if !ok {
		return // The subscription ended during the attempt.
	}
	switch {
	case err == nil:
		for _, old := range box.delivered(q, time.Now()) {
			n.dropped(d.name, old, "a newer message has made it obsolete")
		}
	case box.failed(q, time.Now()):
		n.dropped(d.name, q, fmt.Sprintf("it keeps failing (%v)", err))
	default:
		n.Failed(fmt.Errorf("%w; %q will be retried", err, q.Title))
	}
	n.tracker.Outbox[d.name] = box
}

// dropped reports a message that will never be delivered. The caller holds the lock.
func (n *notifier) dropped(destination string, q *queued, reason string) {
	n.Failed(fmt.Errorf("%s: %q was not delivered and has been dropped, because %s", destination, q.Title, reason))
}
