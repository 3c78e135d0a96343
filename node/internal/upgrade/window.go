package upgrade

import (
	"slices"
	"time"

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
	if slices.ContainsFunc(v.Chains, mayHaveValue) {
		return day
	}
	return min(max(Notice(v)/2, shortestWindow), day)
}

// Notice returns the time from the decision on a protocol version until it takes effect.
func Notice(v *ledger.State) time.Duration { return time.Duration(v.Params.SetSeconds) * time.Second }

// localChains are the chains of a local testnet, besides those in regtest mode and the public test networks.
var localChains = []string{"eip155:1337", "eip155:1338", "eip155:1339", "icp:test"}

// mayHaveValue reports whether a chain is not known to be a test network.
func mayHaveValue(c ledger.ChainParam) bool {
	_, utxo, _ := address.UTXONetwork(c.CAIP2)
	rollup, _ := address.RollupNamed(c.CAIP2)
	public := slices.ContainsFunc(address.Networks(), func(n address.Network) bool { return n.CAIP2 == c.CAIP2 && n.Test })
	return !public && !rollup.Test && utxo != address.Regtest && utxo != address.LitecoinRegtest && !slices.Contains(localChains, c.CAIP2)
}
