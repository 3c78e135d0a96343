package config

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/internal/mishap"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
)

// Traitor speaks for a node that is to lie about facts and send its peers garbage, for `coffer chaos`.
//
// Nobody comes to it by accident: Config.TraitorOf, which no file can set, has to be the genesis hash of this very
// cluster, and all its chains have to be worthless. Anything else is refused.
type Traitor interface {
	// Lies are what the node says in place of what it found.
	Lies(found []plan.Statement) []plan.Statement

	// Babble runs beside the node's work until ctx ends, and may send the others anything.
	Babble(ctx context.Context, peers *p2p.Host, others func() []p2p.ID)
}

// worthless are the chains that hold nothing of value, as testnets have them.
var worthless = mishap.TestChains

var errNoTraitor = errors.New("a Byzantine node can run only in the chaos test")

// TraitorOf is nil, nil for an honest node.
func TraitorOf(c Config, g ledger.Genesis) (Traitor, error) {
	if c.TraitorOf == "" {
		return nil, nil
	}
	if h := g.Hash(); c.TraitorOf != h.String() {
		return nil, fmt.Errorf("%w: the setting names another cluster", errNoTraitor)
	}
	for _, c := range g.Chains {
		if !slices.Contains(worthless, c.CAIP2) {
			return nil, fmt.Errorf("%w: this cluster is on %s", errNoTraitor, c.CAIP2)
		}
	}
	if c.Traitor == nil {
		return nil, fmt.Errorf("%w: no Byzantine behavior is configured", errNoTraitor)
	}
	return c.Traitor, nil
}
