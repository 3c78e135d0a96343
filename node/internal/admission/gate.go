package admission

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// maxCallerCalls are under way for one caller. It equals the connections of one address,
	// so that a caller gets no more through a proxy than directly.
	maxCallerCalls = maxAddressConns
	// keptBody is more than any route accepts, so that routes still recognise a body that is too long.
	keptBody = 16 << 10
	// drainedBody is read and discarded beyond keptBody, so that the client receives its refusal.
	drainedBody = 256 << 10
	// sweepEvery is how often callers without calls and without charges are forgotten.
	sweepEvery = time.Second
)

// Class is a kind of route with its limits.
type Class struct {
	Name string // a plural noun for refusals, such as "exports"

	// PerCaller and Total bound the calls under way. Both are 0 where the Gate's own bound suffices.
	PerCaller, Total int
	// Queues makes a call wait for a place when Total is reached, in the order of arrival.
	Queues bool
	// Lasts bounds the duration of a call, including its time in the queue. 0 is no bound.
	Lasts time.Duration

	// Heavy calls of all callers together compute on at most half of the processors.
	Heavy bool
	// Unmetered calls need no turn. Their cost must be small, and their rate limited.
	Unmetered bool
	// WriteWait is set for calls that keep computing while they write their answer. The
	// reader has this long for each write, or for each MiB of a longer one.
	WriteWait time.Duration
}

// Refusal identifies the limit that a call has hit.
type Refusal struct {
	Limit string
	Own   bool          // The caller's own share was exceeded, not a total.
	After time.Duration // when another try is worthwhile
}

func (r *Refusal) Error() string { return "limit reached: " + r.Limit }

// Status returns the HTTP status for the refusal.
func (r *Refusal) Status() int {
	if r.Own {
		return http.StatusTooManyRequests
	}
	return http.StatusServiceUnavailable
}

// Gate enforces the limits of one server. Every call must pass Handler, and then Serve.
type Gate struct {
	proxies Proxies
	refuse  func(http.ResponseWriter, *Refusal)
	heavy   chan struct{} // holds an element for each heavy call that computes

	mu      sync.Mutex
	callers map[string]*caller
	swept   time.Time
	places  map[*Class]chan struct{} // each holds an element for each call under way
}

// caller tracks the resources that one address is using. The Gate's mutex guards all fields but turn.
type caller struct {
	name   string
	turn   chan struct{} // holds an element while one of its calls computes
	calls  int
	places map[*Class]int
	repaid time.Time // when its share will have covered the processor time that it used
}

// NewGate returns a gate that answers refused calls with refuse.
func NewGate(proxies Proxies, refuse func(http.ResponseWriter, *Refusal)) *Gate {
	return &Gate{
		proxies: proxies, refuse: refuse, heavy: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		callers: map[string]*caller{}, places: map[*Class]chan struct{}{},
	}
}

type callKey struct{}

// callOf returns nil for a context that passed no gate.
func callOf(ctx context.Context) *call {
	c, _ := ctx.Value(callKey{}).(*call)
	return c
}

// Caller returns the address that a call counts against, or "" if its caller has no limits.
func Caller(ctx context.Context) string {
	if c := callOf(ctx); c != nil && c.caller != nil {
		return c.caller.name
	}
	return ""
}

// Handler counts each call against its caller, and receives its body before next runs.
func (g *Gate) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := &call{gate: g}
		if name := g.proxies.callerOf(r); name != "" {
			if c.caller = g.enter(name); c.caller == nil {
				if r.ContentLength != 0 {
					stopReading(w)
				}
				g.refuse(w, &Refusal{fmt.Sprintf("%d concurrent calls per IP address", maxCallerCalls), true, time.Second})
				return
			}
			defer g.leave(c.caller)
		}
		r = r.WithContext(context.WithValue(r.Context(), callKey{}, c))
		if r.ContentLength != 0 {
			r.Body = receive(w, r.Body)
		}
		next.ServeHTTP(w, r)
	})
}

// enter returns nil if the caller has too many calls under way.
func (g *Gate) enter(name string) *caller {
	g.mu.Lock()
	defer g.mu.Unlock()
	if now := time.Now(); now.Sub(g.swept) >= sweepEvery {
		g.swept = now
		for name, c := range g.callers {
			if c.calls == 0 && !c.repaid.After(now) {
				delete(g.callers, name)
			}
		}
	}
	c := g.callers[name]
	if c == nil {
		c = &caller{name: name, turn: make(chan struct{}, 1), places: map[*Class]int{}}
		g.callers[name] = c
	}
	if c.calls >= maxCallerCalls {
		return nil
	}
	c.calls++
	return c
}

func (g *Gate) leave(c *caller) {
	g.mu.Lock()
	defer g.mu.Unlock()
	c.calls--
}

// receive reads a body into memory. A slow sender therefore holds no turn and no place of a
// class, and the server notices a caller who leaves, which it does only after the end of the body.
func receive(w http.ResponseWriter, body io.Reader) io.ReadCloser {
	kept, err := io.ReadAll(io.LimitReader(body, keptBody))
	if err == nil && len(kept) == keptBody {
		if _, end := io.CopyN(io.Discard, body, drainedBody); end != io.EOF {
			stopReading(w)
		}
	}
	if err != nil {
		return io.NopCloser(io.MultiReader(bytes.NewReader(kept), failedReader{err}))
	}
	return io.NopCloser(bytes.NewReader(kept))
}

type failedReader struct{ err error }

func (f failedReader) Read([]byte) (int, error) { return 0, f.err }

// stopReading keeps the server from waiting for the rest of a body after the call has ended.
func stopReading(w http.ResponseWriter) {
	w.Header().Set("Connection", "close")
	_ = http.NewResponseController(w).SetReadDeadline(time.Now()) // A writer without deadlines has no connection.
}

// Serve runs next within the limits of a class. The request must have passed Handler.
func (g *Gate) Serve(class *Class, next http.Handler, w http.ResponseWriter, r *http.Request) {
	if class.Lasts > 0 {
		ctx, cancel := context.WithTimeout(r.Context(), class.Lasts)
		defer cancel()
		r = r.WithContext(ctx)
	}
	c := callOf(r.Context())
	c.ctx, c.class = r.Context(), class
	out := &writer{ResponseWriter: w, conn: http.NewResponseController(w), call: c, head: r.Method == http.MethodHead}
	release, refusal := c.hold(class)
	if refusal != nil {
		g.refuse(out, refusal)
		return
	}
	defer release()
	defer c.stop()
	if !c.start(class.Heavy) {
		g.refuse(out, &Refusal{"processor time per IP address", true, time.Second})
		return
	}
	next.ServeHTTP(out, r)
}

// Hold takes a place of a further class for a part of a call, such as a long poll. The class
// must not queue. The error is a *Refusal.
func Hold(ctx context.Context, class *Class) (release func(), err error) {
	c := callOf(ctx)
	if c == nil {
		return func() {}, nil
	}
	release, refusal := c.hold(class)
	if refusal != nil {
		return nil, refusal
	}
	return release, nil
}

// hold takes a place. A call in the queue already counts against its caller's share.
func (c *call) hold(class *Class) (release func(), _ *Refusal) {
	if class.Total == 0 {
		return func() {}, nil
	}
	after := max(time.Second, class.WriteWait) // Streaming calls keep their places for longer.
	places, ok := c.gate.count(c.caller, class)
	if !ok {
		return nil, &Refusal{fmt.Sprintf("%d concurrent %s per IP address", class.PerCaller, class.Name), true, after}
	}
	if !tryTake(places) && !(class.Queues && take(c.ctx, places)) {
		c.gate.uncount(c.caller, class)
		return nil, &Refusal{fmt.Sprintf("%d concurrent %s on this node", class.Total, class.Name), false, after}
	}
	return func() {
		<-places
		c.gate.uncount(c.caller, class)
	}, nil
}

// count adds a call to the share of a caller, which may be nil, and returns the places of the class.
func (g *Gate) count(c *caller, class *Class) (places chan struct{}, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c != nil {
		if c.places[class] >= class.PerCaller {
			return nil, false
		}
		c.places[class]++
	}
	if g.places[class] == nil {
		g.places[class] = make(chan struct{}, class.Total)
	}
	return g.places[class], true
}

func (g *Gate) uncount(c *caller, class *Class) {
	if c == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	c.places[class]--
}

func tryTake(places chan struct{}) bool {
	select {
	case places <- struct{}{}:
		return true
	default:
		return false
	}
}

// take waits for a place; a channel serves its senders in the order of arrival. A free place is
// taken even if ctx has ended, because a client that only closed its sending side looks as if it had left.
func take(ctx context.Context, places chan struct{}) bool {
	if tryTake(places) {
		return true
	}
	select {
	case places <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// Proxies are the reverse proxies that are trusted to report the caller's address.
type Proxies []netip.Prefix

func (p Proxies) has(a netip.Addr) bool {
	return slices.ContainsFunc(p, func(n netip.Prefix) bool { return n.Contains(a) })
}

// callerOf returns the address that limits apply to, or "" for a local user. Each proxy appends its peer to
// X-Forwarded-For, so the header is read from the right. The first address that is not a trusted proxy is the caller,
// who may have forged everything to its left.
func (p Proxies) callerOf(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return "" // a unix socket
	}
	peer, err := netip.ParseAddr(host)
	if err != nil {
		return ""
	}
	peer = peer.Unmap()
	at := peer
	heard := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")
	for i := len(heard) - 1; i >= 0 && p.has(at); i-- {
		a, err := parseHop(strings.TrimSpace(heard[i]))
		if err != nil {
			break // A proxy that names no valid caller counts as the caller.
		}
		at = a
	}
	if at.IsLoopback() && peer.IsLoopback() {
		return "" // A user of this machine already controls the node.
	}
	return customer(at)
}

// customer returns the unit that limits count: an IPv4 address, or the IPv6 /64 that one customer gets.
func customer(a netip.Addr) string {
	if a.Is4() {
		return a.String()
	}
	n, err := a.WithZone("").Prefix(64)
	if err != nil {
		return a.String()
	}
	return n.String()
}

// parseHop reads an address, with a port as some proxies write it.
func parseHop(text string) (netip.Addr, error) {
	if a, err := netip.ParseAddrPort(text); err == nil {
		return a.Addr().Unmap(), nil
	}
	a, err := netip.ParseAddr(strings.Trim(text, "[]"))
	return a.Unmap(), err
}
