package liquidation

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/venues"
)

const (
	// venueReadingAge is how long one reading serves. It keeps the bot within the exchanges' rate
	// limits, and lets an unresponsive venue delay liquidations only once in that time.
	venueReadingAge = 10 * time.Second
	// venueReadingTimeout bounds a reading of all symbols, which each venue answers one by one.
	venueReadingTimeout = venues.Timeout + time.Second
)

// venuePrices gives the liquidator the median price of the venues that respond. It reads them only
// when there is a trade to value. It is not safe for concurrent use.
type venuePrices struct {
	sources []*venues.Venue
	symbols []string          // of all pools
	warn    func(text string) // is told once when a symbol that is needed has no price

	read     time.Time
	quotes   map[string][]fixed.Int // by symbol
	failures map[string][]string    // by symbol
	warned   map[string]bool
}

func newVenuePrices(sources []*venues.Venue, assets map[string]client.Asset, warn func(string)) *venuePrices {
	var symbols []string
	for _, a := range assets {
		if a.Pool {
			symbols = append(symbols, a.PriceSymbol())
		}
	}
	slices.Sort(symbols)
	return &venuePrices{sources: sources, symbols: slices.Compact(symbols), warn: warn, warned: map[string]bool{}}
}

// openVenues opens the values of --venues, which have the same forms as for coffer guardian init.
func openVenues(given []string) ([]*venues.Venue, error) {
	var sources []*venues.Venue
	httpClient, seen := venues.Client(), map[string]bool{}
	for _, text := range given {
		source, err := cli.EndpointArgument("venues", text)
		if err != nil {
			return nil, err
		}
		open := venues.Server
		if !strings.ContainsAny(source, ":/") {
			open, source = venues.Public, strings.ToLower(source)
		}
		v, err := open(source, httpClient)
		if err != nil {
			return nil, cli.Usagef("--venues: %w", err)
		}
		if seen[source] {
			return nil, cli.Usagef("--venues: %s is specified twice, so its price would count twice", v.Name())
		}
		sources, seen[source] = append(sources, v), true
	}
	return sources, nil
}

// price implements client.Liquidator.VenuePrice. Of an even number of quotes it takes the lower
// middle one, as nodes do.
func (p *venuePrices) price(ctx context.Context, symbol string) *big.Int {
	if !slices.Contains(p.symbols, symbol) { // The asset was listed after the bot started.
		p.symbols, p.read = append(p.symbols, symbol), time.Time{}
	}
	if time.Since(p.read) > venueReadingAge {
		p.readAll(ctx)
	}
	quotes := slices.SortedFunc(slices.Values(p.quotes[symbol]), fixed.Int.Cmp)
	if len(quotes) > 0 {
		delete(p.warned, symbol)
		price, _ := new(big.Int).SetString(quotes[(len(quotes)-1)/2].String(), 10)
		return price
	}
	if !p.warned[symbol] {
		cause := "no venue lists it"
		if failures := p.failures[symbol]; len(failures) > 0 {
			cause = strings.Join(slices.Sorted(slices.Values(failures)), "; ")
		}
		p.warn(fmt.Sprintf("no venue price for %s (%s): liquidations use its oracle price, and offers with it are skipped", symbol, cause))
		p.warned[symbol] = true
	}
	return nil
}

// readAll replaces all quotes, so that a price is never kept after its venue stops responding.
func (p *venuePrices) readAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, venueReadingTimeout)
	defer cancel()
	p.quotes, p.failures = map[string][]fixed.Int{}, map[string][]string{}
	var (
		mu  sync.Mutex
		all sync.WaitGroup
	)
	now := time.Now()
	for _, source := range p.sources {
		source.Expect(p.symbols)
		all.Go(func() {
			for _, symbol := range p.symbols {
				q, err := source.Quote(ctx, symbol, now)
				mu.Lock()
				if err == nil {
					p.quotes[symbol] = append(p.quotes[symbol], q.Price)
				} else if !errors.Is(err, venues.ErrNotListed) {
					p.failures[symbol] = append(p.failures[symbol], source.Name()+": "+err.Error())
				}
				mu.Unlock()
			}
		})
	}
	all.Wait()
	p.read = time.Now()
}
