package config

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/venues"
)

// MinVenues is the number of price sources that every asset needs.
const MinVenues = 3

// Venue is a source of asset prices in US dollars.
type Venue interface {
	Name() string
	Lists(symbol string) bool
	Expect(symbols []string)
	Quote(ctx context.Context, symbol string, now time.Time) (venues.Quote, error)
}

// OpenVenues returns the configured price sources: first the public venues, and then the price servers.
func OpenVenues(c Config, client *http.Client) ([]Venue, error) {
	var vs []Venue
	known := map[string]bool{}
	add := func(as string, v *venues.Venue, err error) error {
		if err == nil && known[as] {
			err = fmt.Errorf("venue %s is listed twice, so its price would count twice", v.Name())
		}
		if err == nil {
			known[as] = true
			vs = append(vs, v)
		}
		return err
	}
	for _, name := range c.Venues {
		v, err := venues.Public(name, client)
		if err := add(name, v, err); err != nil {
			return nil, err
		}
	}
	for i, u := range c.Prices {
		v, err := venues.Server(u, client)
		if err := add(u, v, err); err != nil {
			return nil, fmt.Errorf("prices: %w", err)
		}
		for _, other := range vs[:len(vs)-1] {
			if other.Name() == v.Name() {
				vs[len(vs)-1] = named{v, fmt.Sprintf("%s #%d", v.Name(), i+1)}
			}
		}
	}
	return vs, nil
}

// named gives a distinct name to one of several price servers on the same host.
type named struct {
	Venue
	name string
}

func (n named) Name() string { return n.name }

// priced fails if fewer than MinVenues of the configured sources list an asset.
func (c Config) priced(a ledger.AssetParam) error {
	vs, err := OpenVenues(c, nil)
	if err != nil {
		return err
	}
	n := 0
	for _, v := range vs {
		if v.Lists(a.PriceSymbol()) {
			n++
		}
	}
	if n < MinVenues {
		return fmt.Errorf("asset %s: only %d of the configured price venues list %s, but at least %d are needed; public venues that list it: %s",
			a.ID, n, a.PriceSymbol(), MinVenues, cmp.Or(strings.Join(venues.Listing(a.PriceSymbol()), ", "), "none"))
	}
	return nil
}
