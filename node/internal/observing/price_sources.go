package observing

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/config"
	"github.com/coffer-network/coffer/node/venues"
)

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
