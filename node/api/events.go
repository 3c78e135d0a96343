package api

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/internal/admission"
	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
)

// Bounds of one stream.
const (
	maxTopics     = 64
	maxBehind     = 256 // frames that a reader may be late
	beatEvery     = 5 * time.Second
	localEvery    = 500 * time.Millisecond // 2 a second and topic
	pageOfRecords = 512
)

func (s *server) events(api huma.API) {
	all := streamOperation(api, "get-events", "/v1/events", "Stream the events of one or more topics (SSE)")
	huma.Register(api, all, func(_ context.Context, in *topicsInput) (*huma.StreamResponse, error) {
		return s.open(strings.Split(in.Topics, ","), in.After, in.LastEventID, in.Levels)
	})
	one := func(kind string) func(context.Context, *streamInput) (*huma.StreamResponse, error) {
		return func(_ context.Context, in *streamInput) (*huma.StreamResponse, error) {
			return s.open([]string{kind + ":" + in.ID}, in.After, in.LastEventID, in.Levels)
		}
	}
	huma.Register(api, streamOperation(api, "get-account-events", "/v1/accounts/{id}/events", "Stream an account's events (SSE)"), one("account"))
	huma.Register(api, streamOperation(api, "get-request-events", "/v1/requests/{id}/events", "Stream the events of a request and its payout (SSE)"), one("request"))
}

type topicsInput struct {
	Topics      string `query:"topics" required:"true" doc:"Up to 64 comma-separated topics: account:<id>, request:<id>, outflow:<n>, markets, cluster or sessions." example:"markets,cluster"`
	After       uint64 `query:"after" doc:"Start after this log index, which is the same on every node. By default, the stream starts now."`
	LastEventID string `header:"Last-Event-ID" doc:"An alternative to after. If both are given, the larger one applies."`
	Levels      string `query:"levels" doc:"Up to 8 comma-separated health factors below which the stream sends a warning, or none to disable warnings. If you set levels, the stream begins with a health frame for every account. The default is 1.5,1.2,1.05,1." example:"1.3,1.1"`
}

type streamInput struct {
	ID          string `path:"id"`
	After       uint64 `query:"after" doc:"Start after this log index, which is the same on every node. By default, the stream starts now."`
	LastEventID string `header:"Last-Event-ID" doc:"An alternative to after. If both are given, the larger one applies."`
	Levels      string `query:"levels" doc:"Up to 8 comma-separated health factors below which the stream sends a warning, or none to disable warnings. If you set levels, the stream begins with a health frame for every account. The default is 1.5,1.2,1.05,1." example:"1.3,1.1"`
}

// streamOperation describes one route of the event stream.
func streamOperation(api huma.API, id, path, summary string) huma.Operation {
	schema := func(v any) *huma.Schema { return api.OpenAPI().Components.Schemas.Schema(reflect.TypeOf(v), true, "") }
	return huma.Operation{
		OperationID: id, Method: http.MethodGet, Path: path, Summary: summary, Errors: []int{400, 503},
		Description: "The stream has five kinds of frames:\n\n" +
			"- `ledger`: all events of one log index that match the topics.\n" +
			"- `local`: observations of this node that are not in the ledger.\n" +
			"- `health`: an account's health factor has crossed a warning level, or is already below one.\n" +
			"- `beat`: a heartbeat, sent every 5 seconds.\n" +
			"- `reset`: events are missing. Read the current state again, with `minIndex` set to the frame's `asOf`.\n\n" +
			"A frame's ID is the log index up to which the stream has sent every event. To resume without gaps, " +
			"reconnect to any node with the last ID that you received. EventSource does this automatically.",
		Responses: map[string]*huma.Response{"200": {Description: "Server-sent events", Content: map[string]*huma.MediaType{
			"text/event-stream": {Schema: &huma.Schema{OneOf: []*huma.Schema{
				schema(client.LedgerFrame{}), schema(client.LocalFrame{}), schema(client.Beat{}), schema(client.Reset{}), schema(client.HealthFrame{}),
			}}},
		}}},
	}
}

func (s *server) open(names []string, after uint64, lastEventID, levels string) (*huma.StreamResponse, error) {
	for i, name := range names {
		if kind, id, ok := strings.Cut(name, ":"); ok && strings.EqualFold(typed.Clean(kind), "account") && s.ofWallet(&id) {
			names[i] = kind + ":" + id
		}
	}
	t, err := parseTopics(names)
	if err != nil {
		return nil, s.problem(ledger.Malformed, err.Error())
	}
	health, err := newHealthWatch(t.accounts, levels)
	if err != nil {
		return nil, s.problem(ledger.Malformed, err.Error())
	}
	begun := after != 0 || lastEventID != ""
	if lastEventID != "" {
		last, err := strconv.ParseUint(lastEventID, 10, 64)
		if err != nil {
			return nil, s.problem(ledger.Malformed, "Last-Event-ID: expected a log index")
		}
		after = max(after, last)
	}
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		r, w := humago.Unwrap(ctx)
		last, _ := s.history.Now()
		if !begun {
			after = last
		}
		f := &follower{s: s, topics: t, health: health, w: w, rc: http.NewResponseController(w), after: after, shown: map[string][]byte{}}
		f.run(r.Context())
	}}, nil
}

// topics are what a stream is about.
type topicSet struct {
	names    []string
	accounts map[ledger.AccountID]bool
	requests map[ledger.Hash]bool
	outflows map[uint64]bool
	markets  bool
	cluster  bool
}

func parseTopics(names []string) (*topicSet, error) {
	if len(names) > maxTopics {
		return nil, fmt.Errorf("%d topics were given, and the maximum is %d", len(names), maxTopics)
	}
	t := &topicSet{names: names, accounts: map[ledger.AccountID]bool{}, requests: map[ledger.Hash]bool{}, outflows: map[uint64]bool{}}
	for i, name := range names {
		kind, id, _ := strings.Cut(typed.Clean(name), ":")
		if n := idBytes[kind+"s"]; n > 0 {
			respell(&id, n)
		}
		if kind = strings.ToLower(kind); id != "" {
			name = kind + ":" + id
		} else {
			name = kind
		}
		names[i] = name
		switch {
		case name == "markets":
			t.markets = true
		case name == "cluster":
			t.cluster = true
		case name == "sessions": // It has only local frames, which are selected by name.
		case kind == "account":
			if _, err := client.ParseAccount(id); err != nil {
				return nil, err
			}
			t.accounts[id] = true
		case kind == "request":
			b, err := hex.DecodeString(id)
			if err != nil || len(b) != len(ledger.Hash{}) || ledger.Hash(b) == (ledger.Hash{}) {
				return nil, fmt.Errorf("topic %q: expected 64 hex digits", name) // zeros stand for no request
			}
			t.requests[ledger.Hash(b)] = true
		case kind == "outflow":
			n, err := strconv.ParseUint(id, 10, 64)
			if err != nil || n == 0 {
				return nil, fmt.Errorf("topic %q: expected a payout number", name)
			}
			t.outflows[n] = true
		default:
			return nil, fmt.Errorf("unknown topic %q: expected account:<id>, request:<id>, outflow:<n>, markets, cluster or sessions", name)
		}
	}
	return t, nil
}

// frame is what a record says to the topics; nil: nothing. It depends on the
// record and the topics alone, so that all nodes send the same bytes.
func (t *topicSet) frame(r history.Record) *client.LedgerFrame {
	own := t.accounts[r.Account] || t.requests[r.Request]
	f := &client.LedgerFrame{LogIndex: r.Height, Time: at(r.Millis), Events: []client.Event{}}
	for _, e := range r.Entries {
		if t.requests[r.Request] && e.Event.Name == "outflow" {
			t.outflows[e.Event.Outflow] = true // a request goes on in the outflow it created
		}
		if t.wants(e) || t.requests[r.Request] {
			f.Events = append(f.Events, eventOf(r, e))
		}
	}
	if own {
		f.Request, f.Account, f.Action, f.Code = r.Request.String(), r.Account, r.Action, string(r.Code)
	}
	if len(f.Events) == 0 && (!own || r.Request == ledger.Hash{}) {
		return nil
	}
	return f
}

func (t *topicSet) wants(e history.Entry) bool {
	switch v := e.Event; {
	case t.accounts[v.Account], t.outflows[v.Outflow]:
		return true
	case v.Account == "" && v.Outflow == 0 && v.Asset != "":
		return t.markets
	case v.Account == "" && v.Outflow == 0 && v.Batch == 0:
		return t.cluster
	case v.Name == "hold" && t.cluster:
		return true
	}
	return slices.ContainsFunc(e.Outflows, func(o uint64) bool { return t.outflows[o] })
}

func eventOf(r history.Record, e history.Entry) client.Event {
	v := e.Event
	var ending history.Cause
	switch v.Name {
	case "loan-repaid":
		ending = cmp.Or(r.DebtEnding(v.Account), history.CauseUnknown)
	case "halt", "hold", "broken", "insolvent", "short":
		v.Note = worded(v.Note)
	}
	return client.Event{
		Name: v.Name, Account: v.Account, Asset: v.Asset, Amount: v.Amount, Outflow: v.Outflow, Batch: v.Batch, Outflows: e.Outflows,
		Kind: e.Kind, Inflow: e.Inflow, TxID: e.TxID, Gross: e.Gross, Fee: e.Fee, Net: e.Net, Price: e.Low, PriceHigh: e.High, Note: v.Note,
		SetAside: client.SetAsideReason(v.Name, v.Note), Loss: e.Loss, Ending: string(ending),
	}
}

// follower is one stream on its way to one reader.
type follower struct {
	s      *server
	topics *topicSet
	health *healthWatch
	w      http.ResponseWriter
	rc     *http.ResponseController
	after  uint64 // through this LogIndex everything was sent
	live   bool   // it was at the head once
	shown  map[string][]byte
}

func (f *follower) run(ctx context.Context) {
	h := f.w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // a proxy that collects would hold beats back
	f.w.WriteHeader(http.StatusOK)
	for id := range f.topics.requests {
		if r, ok := f.s.history.Request(id); ok {
			f.topics.frame(r) // whose outflow it follows
		}
	}
	beat, local := time.NewTicker(beatEvery), time.NewTicker(localEvery)
	defer beat.Stop()
	defer local.Stop()
	if f.beat() != nil {
		return
	}
	for {
		last, more := f.s.history.Now()
		if f.after < last {
			if f.catchUp(ctx, last, beat.C) != nil {
				return
			}
			continue
		}
		f.live = true
		due := func() error { return nil }
		resume := admission.Idle(ctx)
		select {
		case <-ctx.Done():
			return
		case <-f.s.closing:
			return
		case <-more:
		case <-beat.C:
			due = f.beat
		case <-local.C:
			due = func() error { return errors.Join(f.local(), f.warn()) }
		}
		if resume(); due() != nil {
			return
		}
	}
}

// betweenPages keeps a long catch-up alive with beats, and ends it when the reader or the node has gone.
func (f *follower) betweenPages(ctx context.Context, beat <-chan time.Time) error {
	if err := admission.Yield(ctx); err != nil {
		return err
	}
	select {
	case <-f.s.closing:
		return http.ErrServerClosed
	case <-beat:
		return f.beat()
	default:
		return nil
	}
}

// catchUp sends what is known through last, or a reset where that cannot be.
func (f *follower) catchUp(ctx context.Context, last uint64, beat <-chan time.Time) error {
	var late []*client.LedgerFrame
	read := f.after
	for read < last {
		if err := f.betweenPages(ctx, beat); err != nil {
			return err
		}
		rs, through, err := f.s.history.After(read, pageOfRecords)
		switch {
		case errors.Is(err, history.ErrForgotten), errors.Is(err, history.ErrUnavailable):
			return f.reset("forgotten")
		case err != nil:
			return err
		case f.topics.markets && read < f.s.history.CompactedThrough():
			return f.reset("forgotten")
		}
		for _, r := range rs {
			if x := f.topics.frame(r); x != nil {
				late = append(late, x)
			}
		}
		if f.live && len(late) > maxBehind {
			return f.reset("slow")
		}
		if !f.live { // a resume may be long: it is sent as it is read
			if err := f.sendAll(late); err != nil {
				return err
			}
			late, f.after = late[:0], through
		}
		read = through
	}
	if err := f.sendAll(late); err != nil {
		return err
	}
	f.after = read
	return nil
}

func (f *follower) sendAll(frames []*client.LedgerFrame) error {
	for _, x := range frames {
		if err := f.send(client.FrameLedger, fmt.Sprintf("id: %d\n", x.LogIndex), x); err != nil {
			return err
		}
	}
	return nil
}

// reset goes on at the head. Its id is from before the gap: another node may know more.
func (f *follower) reset(why string) error {
	sent := f.sent()
	last, _ := f.s.history.Now()
	f.after = last
	kept := f.s.history.Since()
	if f.topics.markets {
		kept = max(kept, f.s.history.CompactedThrough()+1)
	}
	return f.send(client.FrameReset, sent, client.Reset{AsOf: last, Kept: kept, Reason: why})
}

// sent is the id of a frame that is no event: who comes back with it, here or at another
// node, misses none that came in between. It is never the height of now, which a stream
// that is catching up has yet to reach. Clients of release 6dae4d2 take a frame with
// "id: " and a known number for a double and drop it; without the blank it means the same
// to EventSource, and nothing to them.
func (f *follower) sent() string { return fmt.Sprintf("id:%d\n", f.after) }

func (f *follower) beat() error {
	v, st := f.s.view(), f.s.b.Status()
	return f.send(client.FrameBeat, f.sent(), client.Beat{LogIndex: v.Height, LedgerTime: v.now(), Lag: v.lag(st), Leader: st.Leader})
}

// local sends what this node alone saw, where it changed.
func (f *follower) local() error {
	for _, name := range f.topics.names {
		x := client.LocalFrame{Topic: name}
		kind, id, _ := strings.Cut(name, ":")
		switch kind {
		case "account":
			for _, seen := range f.s.b.Sightings(id) {
				x.Sightings = append(x.Sightings, f.s.view().sighting(seen))
			}
		case "sessions":
			x.Sessions = f.s.running(0)
		case "outflow":
			n, _ := strconv.ParseUint(id, 10, 64) // parsed before
			if o, ok := f.s.view().Outflows.Get(n); ok && o.Batch != 0 {
				x.Sessions = f.s.running(o.Batch)
			}
		case "cluster":
			for _, c := range f.s.b.Status().Chains {
				c.Read = c.Read.UTC()
				x.Chains = append(x.Chains, c)
			}
		default:
			continue
		}
		body, err := json.Marshal(x)
		if err != nil {
			return err
		}
		_, before := f.shown[name]
		if string(f.shown[name]) == string(body) || !before && x.Sightings == nil && len(x.Sessions) == 0 && x.Chains == nil {
			continue
		}
		f.shown[name] = body
		if err := f.send(client.FrameLocal, "", x); err != nil {
			return err
		}
	}
	return nil
}

// send writes one frame, whose id is a line or nothing.
func (f *follower) send(kind, id string, data any) error {
	body, err := json.Marshal(data)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(f.w, "%sevent: %s\ndata: %s\n\n", id, kind, body); err != nil {
		return err
	}
	return f.rc.Flush()
}
