package api

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/internal/admission"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/coffer-network/coffer/node/loopback"
	"github.com/coffer-network/coffer/sdk"
	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
)

// Limits of the listeners. A request text is at most 1 024 bytes and a
// signature is shorter, so 8 KiB hold every body (spec: requests §6).
const (
	maxBody    = 8 << 10
	maxHeader  = 8 << 10
	maxWait    = 30 * time.Second
	postWait   = 5 * time.Second
	maxFlights = 256 // posted requests not answered yet: a flood is shed, not queued
	maxPage    = 200
)

// Config is what New needs beside the node.
type Config struct {
	Log     *slog.Logger
	History *history.Store // what the node applied; nil: nothing is remembered
	// Version is shown in the OpenAPI document.
	Version string
	// Proxies are asked who calls; none: whoever is connected.
	Proxies Proxies
	// Closing ends the streams when it is closed: a server that shuts down waits
	// for open calls, and a stream has no end of its own. nil: never.
	Closing <-chan struct{}
	// Web are pages that New serves beside the API, by their patterns: the browser app.
	Web map[string]http.Handler
	// LogArchive is served to guardians. If it is nil, the route answers 404.
	LogArchive LogArchive
	// Contacts are published with the list of members.
	Contacts []client.Contact
	// GuardianReport, if it is not nil, receives the unverified header Coffer-Protocol of each guardian's heartbeat.
	GuardianReport func(v *ledger.State, h ledger.Heartbeat, header string)
}

type server struct {
	b       Backend
	log     *slog.Logger
	history *history.Store
	archive *archive.Store
	posted  *posted

	contacts []client.Contact

	guardianReport func(*ledger.State, ledger.Heartbeat, string)

	relaying chan struct{} // full while a guardian's signatures are on their way to the log

	// askEndpoint calls the node's chain endpoint within the limits that all such calls share.
	askEndpoint func(ctx context.Context, ask func(context.Context) error) error

	calls, posts, opens, byAccount, probed *buckets

	closing <-chan struct{} // ends streams; nil: never

	mu      sync.Mutex
	flights map[ledger.Hash]*flight
}

// New is the public API of a node: anyone may call it, from any page.
func New(b Backend, cfg Config) http.Handler {
	s := newServer(b, cfg)
	gate := admission.NewGate(admission.Proxies(cfg.Proxies), func(w http.ResponseWriter, r *admission.Refusal) { s.write(w, s.refused(r)) })
	mux, api := s.newAPI(cfg, "Coffer", gate)
	s.requests(api)
	s.accounts(api)
	s.whys(api)
	s.outflows(api)
	s.markets(api)
	s.treasury(api)
	route(s, api, "get-float-offers", "/v1/float-offers", "List the tokens that are for sale to refill the floats", s.floatOfferList)
	s.liquidations(api)
	s.escrows(api)
	route(s, api, "get-custodians", "/v1/custodians", "Get the terms for custodians, and list the coins that they hold", s.custodians)
	s.bonds(api)
	s.books(api)
	s.logPages(api, cfg.LogArchive)
	s.segments(api, s.archive.Linked)
	s.cluster(api)
	s.votes(api)
	s.probes(api)
	s.events(api)
	s.histories(api)
	s.searches(api)
	s.solanaWallets(api)
	s.tokenReturns(api)
	describe(api)
	mux.HandleFunc("GET /llms.txt", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		io.WriteString(w, sdk.LLMs) // the caller has gone if this fails
	})
	for pattern, page := range cfg.Web {
		mux.handle(pattern, classRead, page)
	}
	return public{s.outer(cors(gate.Handler(preflight(s.limited(s.spelled(mux)))))), cfg.Proxies, mux}
}

// Operator configures the operators' listener.
type Operator struct {
	Token   string       // asked for as "Authorization: Bearer"; "": the listener itself is private
	Hosts   []string     // names besides those of loopback by which the listener may be called
	Metrics http.Handler // served at /metrics; nil: not served
	// MetricsToken opens /metrics alone; "": nothing does beside Token.
	MetricsToken string
}

// NewOperator is what an operator sees of his own node. It reads only: no call
// makes a node sign. Serve it on loopback or a unix socket.
func NewOperator(b Backend, cfg Config, op Operator) http.Handler {
	s, mux, api := build(b, cfg, "Coffer node")
	route(s, api, "node", "/v1/node", "Get this node's status, including details for its operator", s.nodeDetail)
	s.probes(api)
	api.OpenAPI().Components.SecuritySchemes = map[string]*huma.SecurityScheme{"token": {Type: "http", Scheme: "bearer", Description: "The contents of the file operator-token in the node's data directory."}}
	describe(api, map[string][]string{"token": {}})
	if op.Metrics != nil {
		mux.HandleFunc("GET /metrics", op.Metrics.ServeHTTP)
	}
	return s.outer(s.private(op, mux))
}

// build makes a server without limits, for a listener that only the operator can call.
func build(b Backend, cfg Config, title string) (*server, *routeTable, huma.API) {
	s := newServer(b, cfg)
	mux, api := s.newAPI(cfg, title, nil)
	return s, mux, api
}

func newServer(b Backend, cfg Config) *server {
	m := newMetered(b)
	s := &server{
		b: m, askEndpoint: m.askEndpoint, log: cfg.Log, history: cfg.History, contacts: cfg.Contacts, archive: b.Archive(), posted: newPosted(), closing: cfg.Closing,
		calls: newBuckets(callsPerSecond, callsBurst), posts: newBuckets(postsPerSecond, postsBurst),
		opens:     newBuckets(opensPerMinute/60.0, opensBurst),
		byAccount: newBuckets(accountPerSecond, accountBurst), probed: newBuckets(probesPerSecond, probesBurst),
		flights: map[ledger.Hash]*flight{}, relaying: make(chan struct{}, 1), guardianReport: cfg.GuardianReport,
	}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	if s.history == nil {
		s.history = history.Open(history.Config{})
	}
	return s
}

func (s *server) newAPI(cfg Config, title string, gate *admission.Gate) (*routeTable, huma.API) {
	hc := huma.DefaultConfig(title, cmp.Or(cfg.Version, "0"))
	hc.DocsPath, hc.SchemasPath = "", "" // no page from elsewhere, no $schema in answers
	hc.CreateHooks = nil
	hc.Transformers = []huma.Transformer{s.stamp}
	mux := newRouteTable(gate)
	api := humago.New(mux, hc)
	api.UseMiddleware(s.awaitMigration)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		p := s.problem(unknownPath, r.URL.Path)
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			other := r.Clone(r.Context())
			other.Method = method
			if _, pattern := mux.mux.Handler(other); pattern != "/" {
				w.Header().Set("Allow", method)
				p.Status, p.Title = http.StatusMethodNotAllowed, http.StatusText(http.StatusMethodNotAllowed)
				p.Detail = "this path accepts " + method + ", not " + r.Method
			}
		}
		s.write(w, p)
	})
	return mux, api
}

// exposed are the headers of answers that pages may read.
var exposed = strings.Join([]string{
	"Location", "Retry-After", "X-Next-Cursor", "X-As-Of", "X-Period", headerLimit, headerRemaining, headerReset,
}, ", ")

// cors lets every page read, and send what headers it likes: there are no credentials to
// abuse. A page that asks for some of its user's is refused by his browser, since every
// origin is allowed and none by name.
func cors(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Access-Control-Allow-Origin", "*")
		h.Set("Access-Control-Expose-Headers", exposed)
		next.ServeHTTP(w, r)
	})
}

// preflight answers the question that a browser asks before a page's call.
func preflight(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodOptions {
			h := w.Header()
			h.Set("Access-Control-Allow-Methods", "GET, POST")
			allowed := "Content-Type, Last-Event-ID"
			if asked := r.Header.Get("Access-Control-Request-Headers"); asked != "" {
				allowed += ", " + asked // by name: the star leaves out Authorization
			}
			h.Set("Access-Control-Allow-Headers", allowed)
			h.Set("Vary", "Access-Control-Request-Headers")
			h.Set("Access-Control-Max-Age", "600")
			w.WriteHeader(http.StatusNoContent)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// private answers loopback names and those that the operator listed, so that no page can
// reach it by a name of its own that resolves here (DNS rebinding).
func (s *server) private(op Operator, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := r.Host
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		if !loopback.Is(host) && host != "unix" && !slices.ContainsFunc(op.Hosts, func(h string) bool { return strings.EqualFold(h, host) }) {
			s.write(w, s.problem(ledger.NotAllowed, "the host name "+host+" is not listed under operator_hosts in node.toml"))
			return
		}
		given, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		is := func(token string) bool { return subtle.ConstantTimeCompare([]byte(given), []byte(token)) == 1 }
		scrapes := op.MetricsToken != "" && r.URL.Path == "/metrics" && is(op.MetricsToken)
		if op.Token != "" && !is(op.Token) && !scrapes {
			s.write(w, s.problem(ledger.NotAllowed, "the bearer token is missing or wrong"))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// outer turns a panic into a problem document.
func (s *server) outer(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			v := recover()
			if v == nil {
				return
			}
			if v == http.ErrAbortHandler {
				panic(v)
			}
			p := s.problem(internal, "")
			s.log.Error("api: panic", "request", p.RequestID, "path", r.URL.Path, "panic", v, "stack", string(debug.Stack()))
			s.write(w, p)
		}()
		w.Header().Set("X-Content-Type-Options", "nosniff")
		next.ServeHTTP(w, r)
	})
}

// Reads.

// ReadInput is in every read. Its name begins with a capital because the library
// passes over what an unexported type that is embedded asks for, in silence.
type ReadInput struct {
	MinIndex    uint64 `query:"minIndex" doc:"Wait until this node has applied this log index."`
	Wait        string `query:"wait" doc:"The maximum time to wait, up to 30s." example:"5s"`
	Consistency string `query:"consistency" doc:"Set this to linearizable for a response that includes every write that any node acknowledged before the call." example:"linearizable"`
}

func (r *ReadInput) read() *ReadInput { return r }

// listInput selects a page of a list that belongs to no account.
type listInput struct {
	ReadInput
	Cursor string `query:"cursor" doc:"The value of next from the previous page."`
	Limit  int    `query:"limit" minimum:"1" maximum:"200" default:"50"`
}

func (s *server) badCursor() error {
	return s.problem(ledger.Malformed, "cursor: expected the value of next from the previous page")
}

type reader interface{ read() *ReadInput }

// pointerTo is *T with what every answer can.
type pointerTo[T any] interface {
	*T
	SetAsOf(uint64)
}

type reply[T any] struct{ Body T }

// route registers a read: it waits for the view that was asked for, calls f and
// stamps the answer with that view's LogIndex.
func route[I, O any, PI interface {
	*I
	reader
}, PO pointerTo[O]](s *server, api huma.API, id, path, summary string, f func(context.Context, view, PI) (*O, error)) {
	op := huma.Operation{OperationID: id, Method: http.MethodGet, Path: path, Summary: summary, Errors: []int{404, 503}}
	huma.Register(api, op, func(ctx context.Context, in *I) (*reply[O], error) {
		v, err := s.fresh(ctx, PI(in).read())
		if err != nil {
			return nil, s.answer(err)
		}
		out, err := f(ctx, v, PI(in))
		if err != nil {
			return nil, s.answer(err)
		}
		PO(out).SetAsOf(v.Height)
		return &reply[O]{*out}, nil
	})
}

// fresh is a view at least as new as the caller asks for.
func (s *server) fresh(ctx context.Context, in *ReadInput) (view, error) {
	wait, err := s.wait(in.Wait, postWait)
	if err != nil {
		return view{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	need := in.MinIndex
	switch in.Consistency {
	case "":
	case "linearizable":
		index, err := s.b.ReadIndex(ctx)
		if err != nil {
			return view{}, fmt.Errorf("read index: %w", err)
		}
		need = max(need, index)
	default:
		return view{}, s.problem(ledger.Malformed, "consistency: the only supported value is linearizable")
	}
	if v := s.view(); v.Height >= need {
		return v, nil
	}
	if err := s.longPoll(ctx, need); err != nil {
		return view{}, fmt.Errorf("wait for log index %d: %w", need, err)
	}
	return s.view(), nil
}

func (s *server) view() view { return view{s.b.View()} }

// wait reads a duration of a query.
func (s *server) wait(text string, otherwise time.Duration) (time.Duration, error) {
	if text == "" {
		return otherwise, nil
	}
	if strings.Trim(text, "0123456789") == "" {
		text += "s"
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 || d > maxWait {
		p := s.problem(ledger.Malformed, fmt.Sprintf("wait: expected a duration such as 5s, up to %s", maxWait))
		p.Limit, p.Found = maxWait.String(), text
		return 0, p
	}
	return d, nil
}

// Problems.

// problem is a refusal with this code; about says what it is about.
func (s *server) problem(code ledger.Code, about string) *client.Problem {
	return newProblem(statusOf(code), code, about)
}

func newProblem(status int, code ledger.Code, about string) *client.Problem {
	p := &client.Problem{
		Status: status, Title: http.StatusText(status), Code: string(code),
		Detail: advice[code], RequestID: callID(),
	}
	if about != "" {
		p.Detail += " (" + about + ")"
	}
	switch code {
	case noLeader, timeout, overloaded, unavailable, ledger.CatchingUp, ledger.Limit:
		p.Retryable, p.After = true, 1
	}
	return p
}

func callID() string {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// answer turns the world's errors into problems. What nobody foresaw is logged
// under its id and told to nobody else.
func (s *server) answer(err error) error {
	var p *client.Problem
	var o *Overloaded
	var refusal *admission.Refusal
	switch {
	case errors.As(err, &p):
		return p
	case errors.As(err, &refusal):
		return s.refused(refusal)
	case errors.As(err, &o) && o.Own:
		return s.tooMany(o.Limit, o.After)
	case errors.As(err, &o):
		p = s.problem(overloaded, "")
		p.Limit = o.Limit
		p.After = max(1, int(o.After/time.Second))
		return p
	case errors.Is(err, archive.ErrGap):
		p := s.problem(unavailable, "")
		p.Detail = "this node lacks a part of its archive of finished deposits and payouts: try another node. The ledger is not affected"
		return p
	case errors.Is(err, ErrNoLeader):
		return s.problem(noLeader, "")
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), errors.Is(err, ErrUnknown):
		return s.problem(timeout, "")
	}
	p = s.problem(internal, "")
	s.log.Error("api: call failed", "request", p.RequestID, "err", err)
	return p
}

// stamp gives problems their asOf, those of the library included.
func (s *server) stamp(_ huma.Context, _ string, v any) (any, error) {
	if p, ok := v.(*client.Problem); ok && p.AsOf == 0 {
		p.AsOf = s.b.View().Height
	}
	return v, nil
}

// write answers outside the library.
func (s *server) write(w http.ResponseWriter, p *client.Problem) {
	p.AsOf = s.b.View().Height
	writeProblem(w, p)
}

// The library's own errors (a body that is no JSON, a number that is none) are
// made by a function that the library keeps in a variable; it offers no other
// way to give them our form. Nobody else in this program uses the library.
func init() {
	huma.NewError = func(status int, msg string, errs ...error) huma.StatusError {
		if status == http.StatusRequestEntityTooLarge {
			p := newProblem(status, ledger.Malformed, "the body is too large")
			limit := maxBody
			_, _ = fmt.Sscanf(msg, "request body is too large limit=%d", &limit) // A route may have its own.
			p.Limit = fmt.Sprint(limit)
			return p
		}
		if status >= http.StatusInternalServerError {
			return newProblem(status, internal, "")
		}
		for _, err := range errs {
			if err != nil {
				msg = where(err)
				break
			}
		}
		return newProblem(http.StatusBadRequest, ledger.Malformed, msg)
	}
}

// where is an error of the library with its place, and with its value where that is short:
// a whole body is nobody's to repeat.
func where(err error) string {
	var d *huma.ErrorDetail
	if !errors.As(err, &d) || d.Location == "" {
		return err.Error()
	}
	text := d.Message + " (" + d.Location
	switch v := d.Value.(type) {
	case string:
		if d.Location != "body" {
			text += ": " + typed.Shown(v)
		}
	case float64:
		text += ": " + strconv.FormatFloat(v, 'f', -1, 64)
	}
	return text + ")"
}
