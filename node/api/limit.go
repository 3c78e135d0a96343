package api

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/admission"
	"golang.org/x/time/rate"
)

// Rates, of the kind "first a burst, then so many a second" (spec: consensus
// §9). An address is an IPv4 address or an IPv6 /64, which is one customer.
// Loopback has none: whoever has the machine has the node.
const (
	callsPerSecond, callsBurst     = 50, 200 // a page with all its panels opens with 20 calls
	postsPerSecond, postsBurst     = 5, 50   // each may cost a signature check and a place in the log
	accountPerSecond, accountBurst = 1, 20   // a person signs slower; a bot gets 3,600 an hour
	probesPerSecond, probesBurst   = 10, 100 // of their own: a busy node is not to be restarted for it
	asksPerSecond, asksBurst       = 5, 50   // of the node's chain endpoint, by all callers together: some are paid by the call
	// One address gets a fifth of the calls to the endpoint.
	callerAsksPerSecond, callerAsksBurst = 1, 20
	// Opening an account or a simple loan is free, and adds up to ten addresses that are
	// watched for ever. At this rate one address opens 4,420 in the three days that an
	// empty loan is kept, far from the 100,000 that fill the ledger's table.
	opensPerMinute, opensBurst = 1, 100
	// maxBuckets bounds the memory of one kind. When all are taken, those that
	// are full again are forgotten; when none is, strangers share one.
	maxBuckets = 16_384
)

// buckets are token buckets by key.
type buckets struct {
	perSecond float64
	burst     int

	mu    sync.Mutex
	by    map[string]*rate.Limiter
	swept time.Time // when full buckets were last forgotten
}

func newBuckets(perSecond float64, burst int) *buckets {
	return &buckets{perSecond: perSecond, burst: burst, by: map[string]*rate.Limiter{}}
}

// take takes a token, or says when there will be one.
func (b *buckets) take(key string, now time.Time) (after time.Duration, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.by[key] == nil && len(b.by) >= maxBuckets {
		b.sweep(now)
		if len(b.by) >= maxBuckets {
			key = "" // the strangers' own
		}
	}
	x := b.by[key]
	if x == nil {
		x = rate.NewLimiter(rate.Limit(b.perSecond), b.burst)
		b.by[key] = x
	}
	if x.AllowN(now, 1) {
		return 0, true
	}
	return time.Duration((1 - x.TokensAt(now)) / b.perSecond * float64(time.Second)), false
}

// sweep forgets the buckets that are full. It runs once a second at most, or every call from
// a new address would walk the whole table.
func (b *buckets) sweep(now time.Time) {
	if now.Sub(b.swept) < time.Second {
		return
	}
	b.swept = now
	for k, x := range b.by {
		if x.TokensAt(now) >= float64(b.burst) {
			delete(b.by, k)
		}
	}
}

// left is how many more calls key has at once, and in how many seconds it has all again.
func (b *buckets) left(key string, now time.Time) (calls, seconds int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	x := cmp.Or(b.by[key], b.by[""]) // A key without a bucket of its own uses the shared one.
	if x == nil {
		return b.burst, 0
	}
	tokens := x.TokensAt(now)
	return int(tokens), int(math.Ceil((float64(b.burst) - tokens) / b.perSecond))
}

func hasLimits(ctx context.Context) bool { return admission.Caller(ctx) != "" }

// limitOpens counts a request that opens an account or a loan against its caller, and
// returns the problem if the caller has opened too many.
func (s *server) limitOpens(ctx context.Context, action string) *client.Problem {
	who := admission.Caller(ctx)
	if who == "" || action != address.ActionOpenAccount && !opensLoan(action) {
		return nil
	}
	if after, ok := s.opens.take(who, time.Now()); !ok {
		return s.tooMany(fmt.Sprintf("%d new account or loan per minute per IP address", opensPerMinute), after)
	}
	return nil
}

// limited sheds what one address asks too much of.
func (s *server) limited(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		who := admission.Caller(r.Context())
		if who == "" {
			next.ServeHTTP(w, r)
			return
		}
		kinds := []*buckets{s.calls}
		limit := fmt.Sprintf("%d calls per second per IP address", callsPerSecond)
		if r.Method == http.MethodPost {
			kinds = append(kinds, s.posts)
			limit = fmt.Sprintf("%d POST requests per second per IP address", postsPerSecond)
		}
		if r.Method == http.MethodGet && (r.URL.Path == pathHealthz || r.URL.Path == pathReadyz) {
			kinds = []*buckets{s.probed}
			limit = fmt.Sprintf("%d health checks per second per IP address", probesPerSecond)
		}
		now := time.Now()
		for _, b := range kinds {
			after, ok := b.take(who, now)
			b.tell(w.Header(), who, now)
			if !ok {
				s.write(w, s.tooMany(limit, after))
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// tell puts the state of the caller's own limit into an answer; of several the last,
// which is the narrowest.
func (b *buckets) tell(h http.Header, who string, now time.Time) {
	calls, seconds := b.left(who, now)
	h.Set(headerLimit, strconv.Itoa(b.burst))
	h.Set(headerRemaining, strconv.Itoa(calls))
	h.Set(headerReset, strconv.Itoa(seconds))
}

// Headers of the caller's own limit.
const (
	headerLimit     = "RateLimit-Limit"     // calls at once, when none was made for a while
	headerRemaining = "RateLimit-Remaining" // of these, now
	headerReset     = "RateLimit-Reset"     // seconds until it is all of them again
)

// tooMany is OVERLOADED by the caller's own doing: another node would not help.
func (s *server) tooMany(limit string, after time.Duration) *client.Problem {
	p := s.shed(limit, after)
	p.Status, p.Title = http.StatusTooManyRequests, http.StatusText(http.StatusTooManyRequests)
	return p
}

// shed is OVERLOADED with the limit that was hit and when to come again.
func (s *server) shed(limit string, after time.Duration) *client.Problem {
	p := s.problem(overloaded, "")
	p.Limit = limit
	p.After = max(1, int((after+time.Second-1)/time.Second))
	return p
}

// refused is OVERLOADED for a limit on the calls under way.
func (s *server) refused(r *admission.Refusal) *client.Problem {
	if r.Own {
		return s.tooMany(r.Limit, r.After)
	}
	return s.shed(r.Limit, r.After)
}
