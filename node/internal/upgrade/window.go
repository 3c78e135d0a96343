package upgrade

import (
	"slices"
	"time"

	"github.com/coffer-network/coffer/internal/mishap"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

const (
	day = 24 * time.Hour
	// shortestWindow keeps a testnet's node that is only restarting from counting as gone.
	shortestWindow = time.Minute
)

// Window returns how long a node runs a new release before it is ready to upgrade, and how long the others wait for a
// node that is offline.
//
// It is a day, and on a testnet at most half of the notice. It is derived from the ledger, because the previous release
// does not start with an unknown setting in node.toml, and so that no setting can shorten it on a main network.
func Window(v *ledger.State) time.Duration {
	if !isTestnet(v.Chains) {
		return day
	}
	return min(max(Notice(v)/2, shortestWindow), day)
}

// Notice returns the time from the decision on a protocol version until it takes effect.
func Notice(v *ledger.State) time.Duration { return time.Duration(v.Params.SetSeconds) * time.Second }

// isTestnet reports whether a chain is a known test network, and none is a known main network.
func isTestnet(chains []ledger.ChainParam) (test bool) {
	known := address.Networks()
	for _, r := range address.Rollups() {
		known = append(known, r.Network)
	}
	for _, c := range chains {
		i := slices.IndexFunc(known, func(n address.Network) bool { return n.CAIP2 == c.CAIP2 })
		if i >= 0 && !known[i].Test {
			return false
		}
		test = test || i >= 0 || slices.Contains(mishap.TestChains, c.CAIP2)
	}
	return test
}
