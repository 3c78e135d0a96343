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

// Traitor makes a node lie about facts and send garbage to its peers, for `coffer chaos`.
//
// It cannot be enabled by accident. Config.TraitorOf, which node.toml cannot set, must be the cluster's genesis
// hash, and all of the cluster's chains must be test networks.
type Traitor interface {
	// Lies returns the statements that the node attests instead of those that it found.
	Lies(found []plan.Statement) []plan.Statement

	// Babble runs alongside the node's workers until ctx ends, and may send anything to the other members.
	Babble(ctx context.Context, peers *p2p.Host, others func() []p2p.ID)
}

// worthless lists the test networks, whose coins have no value.
var worthless = mishap.TestChains

var errNoTraitor = errors.New("a Byzantine node can run only in the chaos test")

// TraitorOf returns the configured Traitor, or nil for an honest node. It fails if the conditions described at
// Traitor are not met.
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
