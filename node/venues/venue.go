package venues

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/redact"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/secret"
)

const (
	// Timeout of one question, from connecting to the last byte.
	Timeout = 2 * time.Second
	// MaxAge of an answer, and how far ahead of the own clock it may be: an older
	// report would not count in the ledger either (spec: lending §12.2).
	MaxAge = 60 * time.Second

	maxBody      = 16 << 10 // a ticker of one pair has less than 1 KiB
	maxSpreadBps = 500      // between bid and ask: wider is no market

	// maxQuiet is how long a market may go without a trade before its order book counts as frozen.
	maxQuiet = 15 * time.Minute
	// defaultPause and maxPause say how long a venue is left alone after HTTP 429. The default
	// skips about two rounds, and the maximum limits the harm of a wrong Retry-After header.
	defaultPause = 10 * time.Second
	maxPause     = 5 * time.Minute
)

// ErrNotListed says that a venue has no market of the asset in US dollars.
var ErrNotListed = errors.New("not listed")

// Quote is what one venue says.
type Quote struct {
	Price fixed.Int // USD · 10⁸ per whole token
	At    time.Time // as the package comment says
}

// ticker is what an adapter reads out of an answer. Bid and Ask are empty where
// the venue gives none, At is zero where it gives no time.
type ticker struct {
	Last, Bid, Ask string
	At             time.Time
	Traded         time.Time // time of the last trade; zero if the venue does not report it
}

// Venue is one place to ask.
type Venue struct {
	name   string
	client *http.Client
	url    func(symbol string) (string, bool)               // false: not listed
	parse  func(symbol string, body []byte) (ticker, error) // of an answer 200

	// throttled reports whether the body of an answer 200 announces a rate limit; nil: none does.
	throttled func(body []byte) bool

	secrets redact.Secrets // in the URL of a price server

	// Of a venue that limits its callers, one answer is about all symbols.
	all     func(symbols []string) string // its address; nil: each is asked for
	mu      sync.Mutex
	symbols []string

	minInterval time.Duration     // between requests for one URL; zero if responses are not reused
	recent      map[string]answer // the last response by URL, if minInterval is set
	pausedUntil time.Time         // the venue has asked for no requests before this time
}

type answer struct {
	body []byte
	date time.Time // when the venue produced it
	err  error

	asked time.Time     // when it was requested
	pause time.Duration // how long the venue wants no requests
}

// real are the public venues: where they are, how they are asked and read.
var real = map[string]func(base string) *Venue{
	"bitfinex": bitfinex, "bitstamp": bitstamp, "coinbase": coinbase, "crypto.com": cryptocom, "gemini": gemini, "kraken": kraken,
}

var bases = map[string]string{
	"bitfinex": "https://api-pub.bitfinex.com", "bitstamp": "https://www.bitstamp.net", "coinbase": "https://api.exchange.coinbase.com",
	"crypto.com": "https://api.crypto.com", "gemini": "https://api.gemini.com", "kraken": "https://api.kraken.com",
}

// Names are those that Public knows, ascending.
func Names() []string { return slices.Sorted(maps.Keys(real)) }

// Listing are the public venues that have a market of symbol in US dollars.
func Listing(symbol string) []string {
	return slices.DeleteFunc(Names(), func(name string) bool { return !real[name]("").Lists(symbol) })
}

// Public is a real venue by its name.
func Public(name string, client *http.Client) (*Venue, error) {
	base, ok := bases[name]
	if !ok {
		return nil, fmt.Errorf("unknown venue %q: the known venues are %s", name, strings.Join(Names(), ", "))
	}
	return At(name, base, client)
}

// At is a real venue's adapter for another address, such as a recording proxy.
func At(name, base string, client *http.Client) (*Venue, error) {
	adapter, ok := real[name]
	if !ok {
		return nil, fmt.Errorf("unknown venue %q: the known venues are %s", name, strings.Join(Names(), ", "))
	}
	if err := safe(base); err != nil {
		return nil, err
	}
	v := adapter(strings.TrimSuffix(base, "/"))
	v.name, v.client = name, client
	return v, nil
}

// Server is a price server of the testnet's kind; {asset} in template stands
// for the symbol.
func Server(template string, client *http.Client) (*Venue, error) {
	if err := safe(template); err != nil {
		return nil, err
	}
	v := server(template)
	u, _ := url.Parse(template)
	v.name, v.client = u.Host, client // the rest may hold a key
	v.secrets.AddURL(strings.ReplaceAll(template, "{asset}", ""))
	return v, nil
}

// safe: a price that somebody on the way may change is nobody's. Plain HTTP goes
// to this machine alone, by its address: a name is resolved by others.
func safe(raw string) error {
	u, err := url.Parse(raw)
	if err != nil || u.Host == "" {
		return errors.New("the URL must have the form https://host/path") // not quoted: it may hold a key
	}
	if ip := net.ParseIP(u.Hostname()); u.Scheme == "https" || u.Scheme == "http" && ip != nil && ip.IsLoopback() {
		return nil
	}
	return fmt.Errorf("%s://%s: the URL must use https, or http on a loopback address", u.Scheme, u.Host)
}

// Client is what venues are asked with: bounded in time and headers, and deaf
// to redirects, which would let one venue answer for another.
func Client() *http.Client {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.MaxResponseHeaderBytes = maxBody
	return Strict(&http.Client{Transport: t})
}

// Strict gives a client Timeout and has it refuse redirects.
func Strict(c *http.Client) *http.Client {
	c.Timeout = Timeout
	c.CheckRedirect = func(r *http.Request, _ []*http.Request) error { return fmt.Errorf("redirected to %s", r.URL.Host) }
	return c
}

// Name is the venue's name, or the address of a price server.
func (v *Venue) Name() string { return v.name }

// Lists reports whether there is a market of symbol in US dollars here, as far
// as is known without asking.
func (v *Venue) Lists(symbol string) bool {
	_, ok := v.url(symbol)
	return ok
}

// Expect names what Quote will be asked for with each round.
func (v *Venue) Expect(symbols []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.symbols = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(symbols))), func(s string) bool { return !v.Lists(s) })
}

// ask has one question put for all symbols that are expected, where the venue takes it so:
// what is asked with the same now is one round.
func (v *Venue) ask(ctx context.Context, symbol string, now time.Time) answer {
	v.mu.Lock()
	defer v.mu.Unlock()
	u, _ := v.url(symbol)
	if v.all != nil {
		if i, expected := slices.BinarySearch(v.symbols, symbol); !expected { // The asset was listed later.
			v.symbols = slices.Insert(v.symbols, i, symbol)
		}
		u = v.all(v.symbols)
	}
	if a, ok := v.recent[u]; ok && now.Sub(a.asked).Abs() < v.minInterval {
		return a
	}
	if now.Before(v.pausedUntil) {
		return answer{err: fmt.Errorf("the venue is rate limiting this node for another %s", v.pausedUntil.Sub(now).Round(time.Second))}
	}
	a := v.get(ctx, u, now)
	if a.asked = now; a.pause > 0 {
		v.pausedUntil = now.Add(a.pause)
	}
	if v.minInterval > 0 {
		if v.recent == nil {
			v.recent = map[string]answer{}
		}
		v.recent[u] = a
	}
	return a
}

// Quote asks for symbol's price in US dollars. ErrNotListed: there is no such
// market here, and nobody was asked.
func (v *Venue) Quote(ctx context.Context, symbol string, now time.Time) (Quote, error) {
	q, err := v.quote(ctx, symbol, now)
	return q, v.secrets.Hide(err)
}

func (v *Venue) quote(ctx context.Context, symbol string, now time.Time) (_ Quote, failure error) {
	defer bounded.Contain(&failure)
	if !v.Lists(symbol) {
		return Quote{}, ErrNotListed
	}
	a := v.ask(ctx, symbol, now)
	if a.err != nil {
		return Quote{}, a.err
	}
	t, err := v.parse(symbol, a.body)
	if err != nil {
		return Quote{}, err
	}
	if t.At.IsZero() {
		t.At = a.date
	}
	if quiet := now.Sub(t.Traded); !t.Traded.IsZero() && (quiet > maxQuiet || quiet < -MaxAge) {
		return Quote{}, fmt.Errorf("the time of the last trade, %s, is too far from the current time", t.Traded.UTC().Format(time.RFC3339))
	}
	if age := now.Sub(t.At); age > MaxAge || age < -MaxAge {
		return Quote{}, fmt.Errorf("the price's timestamp %s is too far from the current time", t.At.UTC().Format(time.RFC3339))
	}
	p, err := t.price()
	return Quote{Price: p, At: t.At}, err
}

func (v *Venue) get(ctx context.Context, u string, now time.Time) (a answer) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u, nil)
	if err != nil {
		return answer{err: secret.Hide(err)}
	}
	req.Header.Set("User-Agent", "coffer") // Coinbase refuses those without
	req.Header.Set("Accept", "application/json")
	res, err := v.client.Do(req)
	if err != nil {
		return answer{err: secret.Hide(err)}
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return answer{err: fmt.Errorf("the venue responded with %s", res.Status), pause: pauseAfter(res, now)}
	}
	if a.body, err = io.ReadAll(io.LimitReader(res.Body, maxBody+1)); err != nil {
		return answer{err: err}
	}
	if len(a.body) > maxBody {
		return answer{err: fmt.Errorf("the response exceeds %d bytes", maxBody)}
	}
	if v.throttled != nil && v.throttled(a.body) {
		a.pause = defaultPause
	}
	if a.date, err = http.ParseTime(res.Header.Get("Date")); err != nil {
		a.date = now
	}
	// Some caches replace the Date header, and only Age shows how old the response is.
	if seconds, err := strconv.ParseUint(res.Header.Get("Age"), 10, 32); err == nil {
		if stored := now.Add(-time.Duration(seconds) * time.Second); stored.Before(a.date) {
			a.date = stored
		}
	}
	return a
}

// pauseAfter returns how long a venue wants no requests after a response. It is zero unless the
// status is 429.
func pauseAfter(res *http.Response, now time.Time) time.Duration {
	if res.StatusCode != http.StatusTooManyRequests {
		return 0
	}
	pause, after := defaultPause, res.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(after, 10, 32); err == nil {
		pause = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(after); err == nil {
		pause = at.Sub(now)
	}
	return min(pause, maxPause)
}

// price is the last trade, or the nearer of bid and ask where the book has left
// the last trade behind. A crossed or a wide book is no market.
func (t ticker) price() (fixed.Int, error) {
	last, err := ParsePrice(t.Last)
	if err != nil || t.Bid == "" && t.Ask == "" {
		return last, err
	}
	bid, err := ParsePrice(t.Bid)
	if err != nil {
		return fixed.Int{}, fmt.Errorf("bid: %w", err)
	}
	ask, err := ParsePrice(t.Ask)
	if err != nil {
		return fixed.Int{}, fmt.Errorf("ask: %w", err)
	}
	var c fixed.Calc
	if ask.Less(bid) || c.Mul(bid, fixed.New(maxSpreadBps)).Less(c.Mul(c.Sub(ask.Max(bid), bid), fixed.Bps)) || c.Err() != nil {
		return fixed.Int{}, fmt.Errorf("bid %s and ask %s are crossed or too far apart", t.Bid, t.Ask)
	}
	three := []fixed.Int{bid, last, ask}
	slices.SortFunc(three, fixed.Int.Cmp)
	return three[1], nil
}

const (
	decimals  = 8  // USD · 10⁸
	maxDigits = 32 // of a price's text
)

// ParsePrice reads USD as a plain decimal, without sign or exponent. Places
// beyond the eighth are cut off: less than 10⁻⁸ USD, always down.
func ParsePrice(s string) (fixed.Int, error) {
	whole, frac, _ := strings.Cut(s, ".")
	if whole == "" || len(s) > maxDigits || strings.Trim(whole+frac, "0123456789") != "" {
		return fixed.Int{}, fmt.Errorf("price %.40q is not a plain decimal number", s)
	}
	frac = (frac + strings.Repeat("0", decimals))[:decimals]
	digits := strings.TrimLeft(whole+frac, "0")
	if digits == "" {
		return fixed.Int{}, fmt.Errorf("price %q is not positive", s)
	}
	return fixed.Parse(digits)
}
