package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// maxHealthAccounts is well above the 64 topics of a stream, because the account of a wallet can change.
const maxHealthAccounts = 1024

// maxTargetsBytes bounds what one account adds to the state file. It allows for cuts in over 100 pools.
const maxTargetsBytes = 4096

func (h Hook) accountTopics() (topics []string) {
	for topic := range strings.SplitSeq(strings.Join(h.Topics, ","), ",") {
		if kind, _, _ := strings.Cut(topic, ":"); strings.EqualFold(typed.Clean(kind), "account") {
			topics = append(topics, topic)
		}
	}
	return topics
}

// healthQueue holds the latest warning level of each account. Every connection begins with the
// current levels, so a change during an outage or a restart is not lost.
type healthQueue struct {
	changed chan struct{}

	mu     sync.Mutex
	latest map[string]HealthFrame
}

// add takes a frame of the stream. It never waits for the receiver.
func (q *healthQueue) add(f Frame) error {
	if f.Kind != FrameHealth {
		return nil
	}
	var x HealthFrame
	if err := bounded.JSON(f.Data, &x); err != nil {
		return fmt.Errorf("invalid frame from %s: %w", f.Node, err)
	}
	if _, err := ParseAccount(x.Account); err != nil {
		return fmt.Errorf("%w from %s: %w", errInvalidFrame, f.Node, err)
	}
	if len(x.AfterCuts.Targets()) > maxTargetsBytes {
		return fmt.Errorf("%w from %s: too many threshold cuts", errInvalidFrame, f.Node)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, known := q.latest[x.Account]; !known && len(q.latest) == maxHealthAccounts {
		clear(q.latest) // The next connection begins with the current levels.
		return fmt.Errorf("%w: %s reported the health of more accounts than were requested", errInvalidFrame, f.Node)
	}
	q.latest[x.Account] = x
	select {
	case q.changed <- struct{}{}:
	default:
	}
	return nil
}

func (q *healthQueue) frames() []HealthFrame {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.SortedFunc(maps.Values(q.latest), func(a, b HealthFrame) int { return strings.Compare(a.Account, b.Account) })
}

// healthRetry schedules the next attempt to post one level of one account.
type healthRetry struct {
	level Level
	pause time.Duration
	due   time.Time
}

// postHealth posts each warning level or cut that differs from the one posted last. Each account has its own
// pause after a failure, and a new level is posted at once.
func (h *hookRun) postHealth(ctx context.Context, q *healthQueue) error {
	retries := map[string]healthRetry{}
	for {
		next := time.Now().Add(hookPause)
		for _, x := range q.frames() {
			retry, failedBefore := retries[x.Account]
			delete(retries, x.Account)
			if x.Level == h.state.Levels[x.Account] && x.AfterCuts.warning() == h.state.Cuts[x.Account] {
				continue
			}
			if !failedBefore || retry.level != x.Level {
				retry = healthRetry{level: x.Level, pause: hookFirst}
			}
			if !time.Now().Before(retry.due) {
				err := h.postLevel(ctx, x, retry.pause)
				if err == nil {
					continue
				}
				if !errors.As(err, new(*again)) || ctx.Err() != nil {
					return err
				}
				retry.due, retry.pause = time.Now().Add(retry.pause), min(2*retry.pause, hookPause)
			}
			if retries[x.Account] = retry; retry.due.Before(next) {
				next = retry.due
			}
		}
		select {
		case <-q.changed:
		case <-time.After(time.Until(next)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// postLevel makes one attempt, and saves the level if it was accepted.
func (h *hookRun) postLevel(ctx context.Context, x HealthFrame, pause time.Duration) error {
	x.Change = HealthRecovered
	if x.Level.Worse(h.state.Levels[x.Account]) {
		x.Change = HealthFell
	} else if x.Level == h.state.Levels[x.Account] {
		x.Change = HealthCut
	}
	if err := h.deliver(ctx, fmt.Sprintf("health-%s-%d", x.Account, x.LogIndex), HookEvent{FrameHealth, x.Time, x}, pause); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.state.Levels == nil {
		h.state.Levels = map[string]Level{}
	}
	if h.state.Levels[x.Account] = x.Level; x.Level == 0 {
		delete(h.state.Levels, x.Account)
	}
	if h.state.Cuts == nil {
		h.state.Cuts = map[string]string{}
	}
	if h.state.Cuts[x.Account] = x.AfterCuts.warning(); x.AfterCuts == nil {
		delete(h.state.Cuts, x.Account)
	}
	return h.state.save(h.State)
}
