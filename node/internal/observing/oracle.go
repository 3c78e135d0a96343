package observing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/metrics"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/venues"
)

const (
	// oracleEvery leaves a round of 15 s several chances. Up to a second is added by chance, or
	// of two nodes behind one address always the same one would be asked to wait.
	oracleEvery  = 3 * time.Second
	oracleJitter = time.Second
	// venueJumpBps from its own last answer is worth a line in the log.
	venueJumpBps = 500
)

// feed is this node's own view of prices.
type feed struct {
	venues  []config.Venue
	log     *slog.Logger
	metrics *metrics.Counters
	last    map[[2]string]fixed.Int // venue, symbol: its last good answer
	health  *sourceHealth
}

// Oracle keeps the latest median price of each asset that enough venues quote.
type Oracle struct {
	worker.Member
	health atomic.Pointer[sourceHealth]

	mu     sync.Mutex
	prices map[string]ledger.PriceReport
}

// NewOracle returns an Oracle that has no prices until it runs.
func NewOracle(m worker.Member) *Oracle {
	return &Oracle{Member: m, prices: map[string]ledger.PriceReport{}}
}

// Prices returns the latest price report of each asset, by asset ID.
func (n *Oracle) Prices() map[string]ledger.PriceReport {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.prices)
}

// Run queries the venues of cfg for every asset until ctx ends. It keeps the median of the valid quotes, of which
// there must be at least three, none older than a minute.
func (n *Oracle) Run(ctx context.Context, cfg config.Config) {
	client := venues.Client()
	defer client.CloseIdleConnections()
	vs, err := config.OpenVenues(cfg, client)
	if err != nil { // Validate refused it before
		n.Log().Error("cannot set up the price venues", slog.Any("err", err))
		return
	}
	var symbols []string
	state := n.View()
	for _, a := range state.Assets {
		symbols = append(symbols, a.PriceSymbol())
	}
	for _, v := range vs {
		n.Metrics().BeginVenue(v.Name())
		v.Expect(symbols)
	}
	f := feed{vs, n.Log(), n.Metrics(), map[[2]string]fixed.Int{}, newSourceHealth(cfg)}
	n.health.Store(f.health)
	for {
		v := n.View()
		round := time.Now()
		asked := map[string]venues.Quote{} // one question for the same coin on several chains
		for _, a := range v.Assets {
			q, ok := asked[a.PriceSymbol()]
			if !ok {
				var err error
				if q, err = f.median(ctx, a.PriceSymbol(), round); err != nil {
					n.Log().Debug("cannot determine a price", slog.String("asset", a.ID), slog.Any("err", err))
				}
				asked[a.PriceSymbol()] = q // zero: tried
			}
			if q.Price.IsZero() {
				continue
			}
			// The age counts in ledger time, back from the newest this node has seen.
			age := uint64(max(time.Since(q.At).Milliseconds(), 0))
			n.mu.Lock()
			n.prices[a.ID] = ledger.PriceReport{Asset: a.ID, Price: q.Price, Observed: v.Millis - min(age, v.Millis)}
			n.mu.Unlock()
			n.Metrics().Priced(a.ID, q.At)
		}
		if !worker.Sleep(ctx, oracleEvery+rand.N(oracleJitter)) {
			return
		}
	}
}

// median asks all venues that list the symbol at once and returns the middle
// quote, with an even count the lower one: one venue's own price at its own
// time.
func (f feed) median(ctx context.Context, symbol string, now time.Time) (venues.Quote, error) {
	type answer struct {
		venue string
		venues.Quote
		err error
	}
	var (
		wg      sync.WaitGroup
		answers = make([]answer, len(f.venues))
	)
	for i, v := range f.venues {
		wg.Go(func() {
			q, err := v.Quote(ctx, symbol, now)
			answers[i] = answer{v.Name(), q, err}
		})
	}
	wg.Wait()
	var qs []venues.Quote
	var bad error
	for i, a := range answers {
		f.health.record(i, symbol, a.err)
		switch {
		case errors.Is(a.err, venues.ErrNotListed):
		case a.err != nil:
			bad = errors.Join(bad, fmt.Errorf("%s: %w", a.venue, a.err))
			if ctx.Err() == nil {
				f.metrics.VenueFailed(a.venue)
			}
		default:
			qs = append(qs, a.Quote)
			f.note(a.venue, symbol, a.Quote)
		}
	}
	if len(qs) < config.MinVenues {
		return venues.Quote{}, errors.Join(fmt.Errorf("only %d price venues responded, but %d are needed", len(qs), config.MinVenues), bad)
	}
	slices.SortFunc(qs, func(a, b venues.Quote) int { return a.Price.Cmp(b.Price) })
	return qs[(len(qs)-1)/2], nil
}

// note remembers a venue's answer. A jump from its last one is said and changes
// nothing: whether a price may jump is the ledger's to judge, over all members.
func (f feed) note(venue, symbol string, q venues.Quote) {
	f.metrics.VenueAnswered(venue, symbol, q.At)
	key := [2]string{venue, symbol}
	last, had := f.last[key]
	f.last[key] = q.Price
	var c fixed.Calc
	d := c.Sub(q.Price.Max(last), q.Price.Min(last))
	if had && c.Mul(last, fixed.New(venueJumpBps)).Less(c.Mul(d, fixed.Bps)) {
		f.log.Warn("a venue's price jumped", slog.String("venue", venue), slog.String("symbol", symbol),
			slog.String("from", last.String()), slog.String("to", q.Price.String()))
	}
}

// sourceHealth records whether each price source answered its latest request for each symbol.
// The public API shows it, so it holds no addresses and no error messages, which may contain them.
type sourceHealth struct {
	names []string

	mu       sync.Mutex
	answered []map[string]bool // by the source's position, and then by symbol
}

// newSourceHealth lists the sources in the order of config.OpenVenues. An operator's own price servers are
// identified only by their position in the configuration.
func newSourceHealth(c config.Config) *sourceHealth {
	h := &sourceHealth{names: slices.Clone(c.Venues)}
	for i := range c.Prices {
		h.names = append(h.names, fmt.Sprintf("price server %d", i+1))
	}
	for range h.names {
		h.answered = append(h.answered, map[string]bool{})
	}
	return h
}

// record stores the outcome of one request.
func (h *sourceHealth) record(source int, symbol string, err error) {
	if errors.Is(err, venues.ErrNotListed) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.answered[source][symbol] = err == nil
}

func (h *sourceHealth) report() []client.PriceSource {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := make([]client.PriceSource, len(h.names))
	for i, name := range h.names {
		s := client.PriceSource{Name: name, Quoting: []string{}, Failing: []string{}}
		for _, symbol := range slices.Sorted(maps.Keys(h.answered[i])) {
			if h.answered[i][symbol] {
				s.Quoting = append(s.Quoting, symbol)
			} else {
				s.Failing = append(s.Failing, symbol)
			}
		}
		out[i] = s
	}
	return out
}

// Sources reports the health of the configured price sources. It is empty until the oracle runs.
func (n *Oracle) Sources() []client.PriceSource {
	if h := n.health.Load(); h != nil {
		return h.report()
	}
	return nil
}
