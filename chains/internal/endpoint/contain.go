package endpoint

import (
	"fmt"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/bounded"
)

// Contain is bounded.Contain with chains.ErrEndpoint. An adapter defers it in each exported method that calls the chain
// node, and in each goroutine that it starts.
func Contain(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%w: %w", chains.ErrEndpoint, bounded.Recovered(p))
	}
}
