package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/node/secret"
)

// Names of the frames of a stream (spec: requests §6.2).
const (
	FrameLedger = "ledger" // all events of one LogIndex for the topics
	FrameLocal  = "local"  // what the node asked alone saw
	FrameHealth = "health" // an account's warning level
	FrameBeat   = "beat"   // every 5 s
	FrameReset  = "reset"  // events are missing before this: take snapshots again
)

// LedgerFrame is one LogIndex as the topics see it. Every node sends the same
// bytes for it.
type LedgerFrame struct {
	LogIndex uint64    `json:"logIndex"`
	Time     time.Time `json:"time" doc:"The ledger time."`
	Request  string    `json:"request,omitempty" doc:"The ID of the request that was applied."`
	Account  string    `json:"account,omitempty" doc:"The request's account."`
	Action   string    `json:"action,omitempty"`
	Code     string    `json:"code,omitempty" doc:"The request's result: OK or a rejection code."`
	Events   []Event   `json:"events"`
}

// Event is one effect of a command. Amounts are base units, prices USD · 10⁸.
type Event struct {
	Name      string   `json:"name" doc:"The event type."`
	Account   string   `json:"account,omitempty"`
	Asset     string   `json:"asset,omitempty"`
	Amount    string   `json:"amount,omitempty"`
	Outflow   uint64   `json:"outflow,omitempty"`
	Batch     uint64   `json:"batch,omitempty"`
	Outflows  []uint64 `json:"outflows,omitempty" doc:"The numbers of the payouts in the batch."`
	Kind      string   `json:"kind,omitempty" doc:"The kind of the payout, or the purpose of the deposit."`
	Inflow    string   `json:"inflow,omitempty"`
	TxID      string   `json:"txid,omitempty"`
	Gross     string   `json:"gross,omitempty"`
	Fee       string   `json:"fee,omitempty"`
	Net       string   `json:"net,omitempty"`
	Price     string   `json:"price,omitempty" doc:"The lower price at this log index, in USD with 8 decimals."`
	PriceHigh string   `json:"priceHigh,omitempty"`
	Note      string   `json:"note,omitempty"`
	SetAside  string   `json:"setAside,omitempty" doc:"If the amount was suspended instead of credited, the code that says why."`
	Loss      string   `json:"loss,omitempty" doc:"If a payout was covered or refunded after a loss of its pool, the share that its account has paid, in base units."`

	Ending string `json:"ending,omitempty" enum:"repaid,liquidated,sold,written-off,refunded,unknown" doc:"For loan-repaid, what removed the last of the debt. Despite its name, that event also follows a liquidation."`
}

// LocalFrame is what the node asked alone saw, newest only.
type LocalFrame struct {
	Topic     string       `json:"topic"`
	Sightings []Sighting   `json:"sightings,omitempty"`
	Sessions  []Session    `json:"sessions,omitempty"`
	Chains    []LocalChain `json:"chains,omitempty"`
}

// Beat says that the stream is alive.
type Beat struct {
	LogIndex   uint64    `json:"logIndex"`
	LedgerTime time.Time `json:"ledgerTime"`
	Leader     string    `json:"leader"`
	Lag        uint64    `json:"lag"`
}

// Reset says that events between the asked LogIndex and AsOf were not sent.
type Reset struct {
	AsOf   uint64 `json:"asOf" doc:"The stream continues after this log index. Read the current state again, at this index or later."`
	Kept   uint64 `json:"kept" doc:"The oldest log index for which this node has events."`
	Reason string `json:"reason" enum:"forgotten,slow"`
}

// Frame is one frame of a stream.
type Frame struct {
	Kind string          // one of the Frame constants
	ID   uint64          // LogIndex of a ledger frame; 0: none
	Data json.RawMessage // of the Frame's type
	Node string          // that sent it
	// Through is the LogIndex through which everything was given with this frame: where to
	// begin after a restart. 0: nothing new is.
	Through uint64
}

const (
	// silence after which a node counts as gone: two beats and some.
	silence = 12 * time.Second
	// maxFrame bounds one frame: a raft entry's command is 64 KiB.
	maxFrame = 4 << 20
)

// Watch streams events of the topics after a LogIndex to f, until the context
// ends or f returns an error; after 0 is now. It goes on at the next of nodes where one
// is gone or silent for 12 s; no LogIndex is left out or given twice. A reset is given
// to f like any frame: after it, snapshots are to be taken again. The context's
// end is ErrNoAnswer besides, where the node asked last had not answered.
func Watch(ctx context.Context, nodes []*Client, topics []string, after uint64, f func(Frame) error) error {
	return WatchLevels(ctx, nodes, topics, nil, after, f)
}

// WatchLevels is Watch with warning levels for the accounts among the topics. Each connection
// then begins with a health frame for every account. An empty list turns health frames off;
// nil selects the default levels and reports only accounts that are below one.
func WatchLevels(ctx context.Context, nodes []*Client, topics []string, levels Levels, after uint64, f func(Frame) error) error {
	if len(nodes) == 0 {
		return errors.New("watch: no node was specified")
	}
	pause, refusals := 100*time.Millisecond, 0
	for i := 0; ; i++ {
		n := nodes[i%len(nodes)]
		reached, progressed, err := n.stream(ctx, topics, levels, &after, f)
		var stop *stopped
		var p *Problem
		switch {
		case errors.As(err, &stop):
			return stop.err
		case ctx.Err() != nil && !reached:
			return fmt.Errorf("%w: %w", ErrNoAnswer, err)
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errInvalidFrame), errors.As(err, &p) && !p.Retryable:
			if refusals++; refusals == len(nodes) { // One node's refusal may be its own fault.
				return err
			}
			continue
		}
		refusals = 0
		if progressed {
			pause = 100 * time.Millisecond
		}
		if sleep(ctx, pause) != nil {
			if !reached {
				return fmt.Errorf("%w: %w", ErrNoAnswer, errors.Join(ctx.Err(), err))
			}
			return ctx.Err()
		}
		pause = min(2*pause, 5*time.Second)
	}
}

// ErrNoAnswer: no node answered until the end.
var ErrNoAnswer = errors.New("no node answered")

// errInvalidFrame ends the stream of one node, and Watch fails over to the next.
var errInvalidFrame = errors.New("invalid frame")

// wellFormed reports whether the frame's data has the type of its kind.
func (f Frame) wellFormed() bool {
	var data any
	switch f.Kind {
	case FrameLedger:
		data = new(LedgerFrame)
	case FrameReset:
		data = new(Reset)
	case FrameHealth:
		data = new(HealthFrame)
	case FrameLocal:
		data = new(LocalFrame)
	case FrameBeat:
		data = new(Beat)
	}
	return data == nil || bounded.JSON(f.Data, data) == nil
}

// stopped is what f wanted.
type stopped struct{ err error }

func (s *stopped) Error() string { return s.err.Error() }

// stream reads one node's stream until it ends, and moves after on.
func (c *Client) stream(ctx context.Context, topics []string, levels Levels, after *uint64, f func(Frame) error) (reached, progressed bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watchdog := time.AfterFunc(silence, cancel)
	defer watchdog.Stop()
	q := url.Values{"topics": {strings.Join(topics, ",")}, "after": {strconv.FormatUint(*after, 10)}}
	if levels != nil {
		q.Set("levels", levels.String())
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+"/v1/events?"+q.Encode(), nil)
	if err != nil {
		return false, false, err
	}
	r.Header.Set("Accept", "text/event-stream")
	streaming := *c.http
	streaming.Timeout = 0
	a, err := streaming.Do(r)
	if err != nil {
		return false, false, fmt.Errorf("watch %s: %w", c.name, secret.Hide(err))
	}
	defer a.Body.Close()
	if a.StatusCode != http.StatusOK {
		b, err := io.ReadAll(io.LimitReader(a.Body, maxAnswer))
		p := decodeProblem(a.StatusCode, b)
		if err != nil || p == nil {
			return false, false, fmt.Errorf("watch %s: %s", c.name, AbbreviateAddresses(a.Status))
		}
		c.filterAnswer(p, r.URL.RequestURI(), nil)
		return true, false, p
	}
	s := bufio.NewScanner(a.Body)
	s.Buffer(make([]byte, 0, 64<<10), maxFrame)
	x, through := Frame{Node: c.name}, uint64(0)
	for s.Scan() {
		watchdog.Reset(silence)
		field, value, _ := bytes.Cut(s.Bytes(), []byte(":"))
		value = bytes.TrimPrefix(value, []byte(" "))
		switch string(field) {
		case "id":
			if through, err = strconv.ParseUint(string(value), 10, 64); err != nil {
				return true, progressed, fmt.Errorf("watch %s: invalid event ID %q", c.name, value)
			}
		case "event":
			x.Kind = string(value)
		case "data":
			x.Data = append(json.RawMessage(nil), value...)
		case "":
			if x.Kind == FrameLedger {
				x.ID = through
			}
			if x.Kind == "" || x.ID != 0 && x.ID <= *after { // a node that repeats is not believed
				x = Frame{Node: c.name}
				continue
			}
			x.Through = through
			if !x.wellFormed() {
				return true, progressed, fmt.Errorf("%w from %s", errInvalidFrame, c.name)
			}
			if err := f(x); errors.Is(err, errInvalidFrame) {
				return true, progressed, err
			} else if err != nil {
				return true, true, &stopped{err}
			}
			progressed = true
			*after = max(*after, through) // a beat's too: a quiet stream goes on from there, not from now
			if x.Kind == FrameReset {
				var reset Reset
				if bounded.JSON(x.Data, &reset) == nil {
					*after = max(*after, reset.AsOf)
				}
			}
			x = Frame{Node: c.name}
		}
	}
	return true, progressed, s.Err()
}
