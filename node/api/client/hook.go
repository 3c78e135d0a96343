package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/node/internal/webhook"
	"github.com/coffer-network/coffer/node/loopback"
	"github.com/coffer-network/coffer/node/secret"
)

// Hook posts the events of a stream to a URL in order, and retries each until it is accepted. It keeps its position in
// a file, and resumes after a restart. The headers follow Standard Webhooks, and a repeated event has the same ID.
// Health events are posted separately, so an event that is being retried does not delay them.
//
// Nodes do not offer this themselves, because a stranger could then make a node call its internal network.
type Hook struct {
	Nodes  []*Client
	Topics []string
	To     string // an https URL, or http on this machine
	Secret string // the signing secret, as text or as whsec_ and base64
	State  string // path of the state file, which is created at the first start
	// Told, if not nil, is called after each attempt with the event's ID and body. The error is not nil if the event
	// will be retried. Told is never called concurrently.
	Told func(id string, body []byte, err error)
	// Levels are the warning levels of the accounts among the topics. Nil posts no health events.
	Levels Levels
}

const (
	hookWait  = 10 * time.Second // for one post
	hookFirst = time.Second      // pause before the second attempt; it doubles for each further one
	hookPause = 5 * time.Minute  // the longest pause
)

// hookState records the accepted events: all through the log index Through, and Place events of the next.
type hookState struct {
	Through uint64 `json:"through"`
	Place   int    `json:"place"`
	// Levels are the warning levels that were posted last, by account.
	Levels map[string]Level `json:"levels,omitempty"`
	// Cuts are the targets of the pending threshold cuts that were posted last, by account.
	Cuts map[string]string `json:"cuts,omitempty"`
}

// hookRun is a running Hook. One goroutine posts the events, and alone changes the position and the
// pause. Another posts the health events, and alone changes the levels.
type hookRun struct {
	Hook
	key   []byte
	pause time.Duration // before the event stream is opened again

	mu    sync.Mutex // guards changes of the state, its file and calls of Told
	state hookState
}

// HookEvent is the body of a post.
type HookEvent struct {
	Type      string    `json:"type"` // an event's name, "request" (a result), "reset" (events are missing) or "health"
	Timestamp time.Time `json:"timestamp"`
	Data      any       `json:"data"`
}

// hookData is an event with its log index.
type hookData struct {
	LogIndex uint64 `json:"logIndex"`
	Request  string `json:"request,omitempty"`
	Action   string `json:"action,omitempty"`
	Code     string `json:"code,omitempty"`
	Event
}

// Run posts events until ctx ends, or until an error occurs that retrying cannot fix.
func (h Hook) Run(ctx context.Context) error {
	key, err := webhook.Key(h.Secret)
	if err != nil {
		return err
	}
	to, err := url.Parse(h.To)
	if err != nil || to.Host == "" || to.Scheme != "https" && (to.Scheme != "http" || !loopback.Is(to.Hostname())) {
		return errors.New("webhook URL: expected https://host/path, or an http URL on this machine")
	}
	st, err := loadHook(h.State)
	if err != nil {
		return err
	}
	run := &hookRun{Hook: h, key: key, pause: hookFirst, state: st}
	running, stop := context.WithCancelCause(ctx)
	var workers sync.WaitGroup
	if accounts := h.accountTopics(); len(accounts) > 0 && len(h.Levels) > 0 {
		health := &healthQueue{changed: make(chan struct{}, 1), latest: map[string]HealthFrame{}}
		workers.Go(func() { stop(WatchLevels(running, h.Nodes, accounts, h.Levels, 0, health.add)) })
		workers.Go(func() { stop(run.postHealth(running, health)) })
	}
	err = run.postEvents(running)
	stop(err)
	workers.Wait()
	if ctx.Err() != nil {
		return err
	}
	return context.Cause(running)
}

// postEvents posts the events of the log in order.
func (h *hookRun) postEvents(ctx context.Context) error {
	nodes, lacking := slices.Clone(h.Nodes), 0
	for {
		err := WatchLevels(ctx, nodes, h.Topics, Levels{}, h.state.Through, func(f Frame) error {
			if f.Kind == FrameReset {
				var x Reset
				if err := bounded.JSON(f.Data, &x); err != nil {
					return fmt.Errorf("invalid frame from %s: %w", f.Node, err)
				}
				if x.Reason == "slow" {
					return &again{errors.New("the webhook receiver is too slow for the event stream")} // The node still has all events.
				}
				// Another node may still have these events, so this one moves to the end of the list.
				i := slices.IndexFunc(nodes, func(c *Client) bool { return c.name == f.Node })
				nodes = append(slices.Delete(slices.Clone(nodes), i, i+1), nodes[i])
				if lacking++; lacking < len(nodes) {
					return &again{fmt.Errorf("%s no longer has the requested events", f.Node)}
				}
			}
			if err := h.frame(ctx, f); err != nil {
				return err
			}
			if f.Kind == FrameLedger || f.Kind == FrameReset {
				lacking = 0
			}
			return nil
		})
		var later *again
		if !errors.As(err, &later) || ctx.Err() != nil {
			return err
		}
		if err := sleep(ctx, h.pause); err != nil {
			return err
		}
		h.pause = min(2*h.pause, hookPause) // The stream restarts at the first event that was not accepted.
	}
}

// frame posts the events of a frame that have not been accepted yet.
func (h *hookRun) frame(ctx context.Context, f Frame) error {
	st := &h.state
	var events []HookEvent
	id := strconv.FormatUint(f.ID, 10) + "-"
	switch f.Kind {
	case FrameLedger:
		var x LedgerFrame
		if err := bounded.JSON(f.Data, &x); err != nil {
			return fmt.Errorf("invalid frame from %s: %w", f.Node, err)
		}
		if x.Request != "" {
			events = append(events, HookEvent{"request", x.Time, hookData{x.LogIndex, x.Request, x.Action, x.Code, Event{Account: x.Account}}})
		}
		for _, e := range x.Events {
			events = append(events, HookEvent{e.Name, x.Time, hookData{LogIndex: x.LogIndex, Request: x.Request, Event: e}})
		}
		if f.ID > st.Through+1 { // All earlier log indexes are complete.
			if err := h.advance(f.ID-1, 0); err != nil {
				return err
			}
		}
	case FrameReset:
		var x Reset
		if err := bounded.JSON(f.Data, &x); err != nil {
			return fmt.Errorf("invalid frame from %s: %w", f.Node, err)
		}
		id = "reset-" + strconv.FormatUint(x.AsOf, 10) + "-"
		events = []HookEvent{{"reset", time.Now().UTC(), x}}
		f.Through = max(f.Through, x.AsOf)
		if err := h.advance(st.Through, 0); err != nil {
			return err
		}
	}
	for i := st.Place; i < len(events); i++ {
		if err := h.deliver(ctx, id+strconv.Itoa(i), events[i], h.pause); err != nil {
			return err
		}
		if f.Kind == FrameLedger {
			if err := h.advance(st.Through, i+1); err != nil {
				return err
			}
		}
	}
	if f.Through > st.Through {
		return h.advance(f.Through, 0)
	}
	return nil
}

// advance saves a new position in the event stream. Only such progress shortens the pause again.
func (h *hookRun) advance(through uint64, place int) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if through == h.state.Through && place == h.state.Place {
		return nil
	}
	h.state.Through, h.state.Place, h.pause = through, place, hookFirst
	return h.state.save(h.State)
}

// deliver posts one event and reports the result to Told, with the pause that follows a failure.
func (h *hookRun) deliver(ctx context.Context, id string, e HookEvent, pause time.Duration) error {
	body, err := json.Marshal(e)
	if err != nil {
		return err
	}
	if err = h.post(ctx, h.key, id, body); err != nil {
		err = fmt.Errorf("%w (next attempt in %s)", err, pause)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.Told != nil {
		h.Told(id, body, err)
	}
	if err != nil {
		return &again{err}
	}
	return nil
}

// again wraps an error after which the stream restarts at the first event that was not accepted.
type again struct{ err error }

func (a *again) Error() string { return a.err.Error() }
func (a *again) Unwrap() error { return a.err }

// hookClient does not follow redirects.
var hookClient = &http.Client{Timeout: hookWait, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

func (h Hook) post(ctx context.Context, key []byte, id string, body []byte) error {
	r, err := webhook.NewRequest(ctx, h.To, key, id, body)
	if err != nil {
		return secret.Hide(err)
	}
	a, err := hookClient.Do(r)
	if err != nil {
		return secret.Hide(err)
	}
	defer a.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(a.Body, 64<<10)) // so that the connection can be used again
	if a.StatusCode/100 != 2 {
		return fmt.Errorf("%s returned %s", secret.Host(h.To), a.Status)
	}
	return nil
}

var hookStateFile = userfile.State[hookState]("a state file of coffer hook", "through", "place")

func loadHook(file string) (st hookState, err error) {
	if err = hookStateFile.Load(file, &st); err == nil && st.Place < 0 {
		err = fmt.Errorf("%s is damaged, and without it events could be repeated or lost", file)
	}
	if err != nil {
		return st, fmt.Errorf("read the webhook's state file: %w", err)
	}
	return st, nil
}

// save replaces the file atomically.
func (st *hookState) save(file string) error {
	b, err := json.Marshal(st)
	if err != nil {
		return fmt.Errorf("encode webhook state: %w", err)
	}
	if err := userfile.Write(file, append(b, '\n'), hookStateFile); err != nil {
		return fmt.Errorf("save webhook state: %w", err)
	}
	return nil
}
