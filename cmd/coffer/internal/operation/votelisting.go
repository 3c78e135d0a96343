package operation

import (
	"encoding/json"
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// This file has the proposals that list a chain, or an asset with its pool.

const listingForm = `

FILE has the format of a genesis.toml, with [[Chains]], [[Assets]] and [[Pools]] entries. See
docs/committee.md for an example.`

func newVoteChainCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "chain FILE", Short: "Propose to add a chain",
		Long: `Proposes to add the chain in FILE. The proposal takes effect two days after it passes. The cluster
then has vaults on the chain, and new accounts get addresses on it. Existing accounts get theirs
within minutes to hours. A chain cannot be removed again.

Before voting, each operator must add an endpoint for the chain to node.toml and run
"coffer node reload". A node without one rejects its operator's vote. Propose the chain's assets
with "coffer vote asset", which you can do on the same day.` + listingForm,
		Example: "  coffer vote chain icp.toml --text 'ICP as collateral' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, false, func(_ string, a []string) (p client.Proposal, err error) {
		g, err := readEntries(a[0], false, ratios)
		if err != nil {
			return p, err
		}
		if len(g.Chains) != 1 {
			return p, cli.Usagef("%s has %d [[Chains]] entries, but must have exactly one", a[0], len(g.Chains))
		}
		return client.Proposal{Kind: "chain", Add: &client.Addition{Chain: keysOf(g.Chains[0])}}, nil
	})
}

func newVoteAssetCmd() *cobra.Command {
	return proposeCmd(&cobra.Command{
		Use: "asset FILE [ASSET]", Short: "Propose to add an asset and its lending pool",
		Long: `Proposes to add the asset in FILE together with its pool. If the file has several assets, ASSET
selects one. The proposal takes effect two days after it passes, but not before its chain has been
added.

A node rejects its operator's vote unless enough of its price venues list the asset. A pool with
floors for its outflow caps requires protocol version 4.` + listingForm,
		Example: "  coffer vote asset icp.toml --text 'ICP as collateral' --dir ./n1\n  coffer vote asset tokens.toml usdc.eth --text 'requested by users' --dir ./n1",
		Args:    cli.Args(cobra.RangeArgs(1, 2)),
	}, false, func(_ string, a []string) (p client.Proposal, err error) {
		g, err := readEntries(a[0], false, ratios)
		if err != nil {
			return p, err
		}
		id := ""
		switch {
		case len(a) == 2:
			id = a[1]
		case len(g.Assets) == 1:
			id = g.Assets[0].ID
		default:
			return p, cli.Usagef("%s has %d [[Assets]] entries: name the asset to propose after the file name", a[0], len(g.Assets))
		}
		asset, ok := g.Listing().Asset(id)
		if !ok {
			return p, cli.Usagef("%s has no [[Assets]] entry with the ID %q", a[0], id)
		}
		for _, pool := range g.Pools {
			if pool.Asset == id {
				return client.Proposal{Kind: "asset", Add: &client.Addition{Asset: keysOf(asset), Pool: keysOf(pool)}}, nil
			}
		}
		return p, cli.Usagef("%s has no [[Pools]] entry for asset %s", a[0], id)
	})
}

// keysOf returns a parameter's keys and values in their JSON form.
func keysOf[T ledger.ChainParam | ledger.AssetParam | ledger.PoolParam](from T) (keys map[string]any) {
	b, err := json.Marshal(from)
	if err == nil {
		err = json.Unmarshal(b, &keys)
	}
	if err != nil {
		panic(fmt.Sprintf("%T: %v", from, err))
	}
	for _, floor := range []string{"CapHourFloor", "CapDayFloor"} {
		if keys[floor] == "0" { // Nodes of earlier releases reject keys that they do not know.
			delete(keys, floor)
		}
	}
	return keys
}
