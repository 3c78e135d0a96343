package operation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// This file has the proposals that list a chain, or an asset with its pool.

const listingForm = `

FILE has the format of a genesis.toml, with [[Chains]], [[Assets]] and [[Pools]] entries. See
docs/operate/committee.md and docs/operate/networks.md for examples.`

// listingCmd is a command that proposes the entries that read returns: one chain, or one asset and its pool.
func listingCmd(cmd *cobra.Command, read func(ctx context.Context, c *client.Control, args []string) (ledger.Genesis, error)) *cobra.Command {
	var text string
	session.ControlCommand(cmd, func(ctx context.Context, s *session.Session, c *client.Control, a []string) error {
		g, err := read(ctx, c, a)
		if err != nil {
			return err
		}
		if text == "" {
			return errNoReason
		}
		p := client.Proposal{Kind: "chain", Text: text, Add: &client.Addition{}}
		if len(g.Chains) == 1 {
			p.Add.Chain = keysOf(g.Chains[0])
		} else {
			p.Kind, p.Add.Asset, p.Add.Pool = "asset", keysOf(g.Assets[0]), keysOf(g.Pools[0])
		}
		printWarnings(cmd.ErrOrStderr(), g)
		return propose(ctx, s, c, p)
	})
	cmd.Flags().StringVar(&text, "text", "", reasonUsage)
	return cmd
}

// namesNoFile reports whether an argument that may be a file's name has to be read as something else.
func namesNoFile(arg string) bool {
	info, err := os.Stat(arg)
	isPath := strings.ContainsRune(arg, os.PathSeparator) || strings.HasSuffix(strings.ToLower(arg), ".toml")
	return !isPath && (errors.Is(err, fs.ErrNotExist) || err == nil && info.IsDir())
}

func newVoteChainCmd() *cobra.Command {
	var start string
	var returns, noReturns bool
	cmd := listingCmd(&cobra.Command{
		Use: "chain NETWORK|FILE", Short: "Propose to add a chain",
		Long: `Proposes to add Litecoin, an EVM network, or the chain in FILE. The proposal takes effect two days
after it passes. The cluster then has vaults on the chain, and new accounts get addresses on it.
Existing accounts get theirs within minutes to hours. A chain cannot be removed again.

NETWORK is base, arbitrum or optimism, or one of these followed by -sepolia. Write any other EVM
network as NAME:ID:KIND, where KIND is evm, op (OP Stack) or nitro (Arbitrum). A network gets the
fee limits and the float that "coffer node genesis --networks NETWORK" shows. It needs --start.

NETWORK can also be litecoin. If the cluster uses Bitcoin's regtest, it means Litecoin's regtest.
For the public test network, write litecoin-testnet.

Before voting, each operator must add an endpoint for the chain to node.toml and run
"coffer node reload". A node without one rejects its operator's vote. Propose the chain's assets
with "coffer vote asset", which you can do on the same day.` + listingForm,
		Example: "  coffer vote chain base --start 41000000 --text 'USDC on Base' --dir ./n1\n" +
			"  coffer vote chain litecoin --start 3200000 --text 'LTC as collateral' --dir ./n1\n" +
			"  coffer vote chain mynet:eip155:12345:evm --start 80000000 --text 'demand' --dir ./n1\n" +
			"  coffer vote chain icp.toml --text 'ICP as collateral' --dir ./n1",
		Args: cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, c *client.Control, a []string) (ledger.Genesis, error) {
		if returns && noReturns {
			return ledger.Genesis{}, cli.Usagef("--returns and --no-returns cannot be used together")
		}
		if network := litecoinNetwork(a[0]); network != "" && namesNoFile(a[0]) {
			if returns || noReturns {
				return ledger.Genesis{}, cli.Usagef("--returns and --no-returns apply only to EVM networks")
			}
			return litecoinChain(ctx, c, network, start)
		}
		if namesNoFile(a[0]) {
			g, err := chainNamed(a[0], start)
			if err == nil && (returns || noReturns) {
				g.Chains[0].NoReturns = noReturns
			}
			return g, err
		}
		if start != "" || returns || noReturns {
			return ledger.Genesis{}, cli.Usagef("--start, --returns and --no-returns apply only to a network's name: set Start and NoReturns in %s", a[0])
		}
		g, err := readEntries(a[0], false, inLedgerUnits)
		if err == nil && len(g.Chains) != 1 {
			err = cli.Usagef("%s has %d [[Chains]] entries, but must have exactly one", a[0], len(g.Chains))
		}
		return ledger.Genesis{Chains: g.Chains}, err
	})
	cmd.Flags().StringVar(&start, "start", "", "with NETWORK, its current block height, from which the nodes read it")
	cmd.Flags().BoolVar(&noReturns, "no-returns", false, "with NETWORK, forbid the return of unlisted tokens (the default unless the network is known by name)")
	cmd.Flags().BoolVar(&returns, "returns", false, "with NETWORK, allow the return of unlisted tokens, which is safe only if its native coin has no ERC-20 interface")
	return cmd
}

// chainNamed returns the model's entry for a further EVM network.
func chainNamed(name, start string) (g ledger.Genesis, err error) {
	n, ok, err := readFurtherNetwork(name)
	switch {
	case err != nil:
		return g, cli.Usagef("network %s: %w", typed.Shown(name), err)
	case !ok:
		return g, cli.Usagef("%s is neither a file nor a known network: expected one of %s, litecoin, litecoin-testnet, or %s", typed.Shown(name), strings.Join(rollupNames(), ", "), networkForm)
	case start == "":
		return g, cli.Usagef("--start is required: pass the current block height of %s, which eth_blockNumber or a block explorer reports", n.Title)
	}
	if g, err = networkEntries(n); err != nil {
		return g, err
	}
	c := g.Chains[0]
	if c.Start, err = units.BlockHeight(start); err != nil {
		return g, cli.Usagef("--start %s: %w", typed.Shown(start), err)
	}
	return ledger.Genesis{Chains: []ledger.ChainParam{c}}, nil
}

// litecoinNetwork returns the name of the Litecoin network that a user's text means, or "".
func litecoinNetwork(text string) string {
	name := strings.ToLower(typed.Clean(text))
	if name = cmp.Or(networkAliases[name], name); slices.Contains(address.UTXOOf(ledger.Litecoin).Networks(), name) {
		return name
	}
	return ""
}

// litecoinEntries returns the model's chain, asset and pool for Litecoin. They are the same on all of its networks.
func litecoinEntries() (ledger.Genesis, error) {
	return modelValues{networks: []string{address.Litecoin}}.decode()
}

// litecoinChain returns the model's entry for a Litecoin network. On a local cluster, the main network's name stands
// for the regtest, which needs no start height.
func litecoinChain(ctx context.Context, c *client.Control, network, start string) (ledger.Genesis, error) {
	var listed client.Chains
	if err := c.Get(ctx, "/v1/chains", nil, &listed); err != nil {
		return ledger.Genesis{}, err
	}
	isRegtest := func(x client.Chain) bool { return address.NetworkName(x.CAIP2) == address.Regtest }
	if network == address.Litecoin && slices.ContainsFunc(listed.Chains, isRegtest) {
		network = address.LitecoinRegtest
	}
	if start == "" && network != address.LitecoinRegtest {
		return ledger.Genesis{}, cli.Usagef("--start is required: pass the current block height of %s, which litecoin-cli getblockcount reports", network)
	}
	g, err := litecoinEntries()
	if err != nil {
		return g, err
	}
	chain := g.Chains[0]
	if chain.Start, err = units.BlockHeight(cmp.Or(start, "1")); err != nil {
		return g, cli.Usagef("--start %s: %w", typed.Shown(start), err)
	}
	chain.CAIP2, err = address.UTXOCAIP2(network)
	return ledger.Genesis{Chains: []ledger.ChainParam{chain}}, err
}

func newVoteAssetCmd() *cobra.Command {
	return listingCmd(&cobra.Command{
		Use: "asset [FILE] [ASSET]", Short: "Propose to add an asset and its lending pool",
		Long: `Proposes to add the asset in FILE together with its pool. If the file has several assets, ASSET
selects one. The proposal takes effect two days after it passes, but not before its chain has been
added.

LTC needs no file, and neither do ether and Circle's USDC on Base, Arbitrum One, OP Mainnet and
their test networks: name the asset, such as ltc, eth.base or usdc.arbitrum. It gets the pool that
"coffer node genesis --networks NETWORK" shows. List a network's ether first, because it pays the
fees of its tokens.

A node rejects its operator's vote unless enough of its price venues list the asset.` + listingForm,
		Example: "  coffer vote asset usdc.base --text 'USDC on Base' --dir ./n1\n  coffer vote asset icp.toml --text 'ICP as collateral' --dir ./n1\n" +
			"  coffer vote asset tokens.toml usdc.eth --text 'requested by users' --dir ./n1",
		Args: cli.Args(cobra.RangeArgs(1, 2)),
	}, func(ctx context.Context, c *client.Control, a []string) (ledger.Genesis, error) {
		if len(a) == 1 && namesNoFile(a[0]) {
			return assetNamed(ctx, c, strings.ToLower(typed.Clean(a[0])))
		}
		g, err := readEntries(a[0], false, inLedgerUnits)
		switch {
		case err != nil:
			return g, err
		case len(a) == 2:
			return assetIn(g, a[0], a[1])
		case len(g.Assets) == 1:
			return assetIn(g, a[0], g.Assets[0].ID)
		}
		return g, cli.Usagef("%s has %d [[Assets]] entries: name the asset to propose after the file name", a[0], len(g.Assets))
	})
}

// assetIn returns one asset of a file, with its pool.
func assetIn(g ledger.Genesis, file, id string) (ledger.Genesis, error) {
	asset, ok := g.Listing().Asset(id)
	if !ok {
		return g, cli.Usagef("%s has no [[Assets]] entry with the ID %q", file, id)
	}
	for _, pool := range g.Pools {
		if pool.Asset == id {
			return ledger.Genesis{Assets: []ledger.AssetParam{asset}, Pools: []ledger.PoolParam{pool}}, nil
		}
	}
	return g, cli.Usagef("%s has no [[Pools]] entry for asset %s", file, id)
}

// assetNamed returns the model's entries for LTC, or for ether or USDC on a known rollup. The cluster's own listing
// decides whether that is the main network or the test network.
func assetNamed(ctx context.Context, c *client.Control, id string) (g ledger.Genesis, err error) {
	if litecoinNetwork(id) != "" {
		if _, err := listedOrProposed(ctx, c, ledger.Litecoin); err != nil {
			return g, err
		}
		if g, err = litecoinEntries(); err != nil {
			return g, err
		}
		return assetIn(g, "the model", ledger.Litecoin)
	}
	coin, chain, _ := strings.Cut(id, ".")
	if coin != "eth" && coin != "usdc" || address.CheckNetworkName(chain) != nil {
		return g, cli.Usagef("%s is neither a file nor a known asset: expected ltc, eth.NETWORK or usdc.NETWORK, such as usdc.base", typed.Shown(id))
	}
	caip2, err := listedOrProposed(ctx, c, chain)
	if err != nil {
		return g, err
	}
	n, known := address.RollupNamed(caip2)
	if !known {
		return g, cli.Usagef("this release does not know the assets of %s (%s): describe the asset in a file, as docs/operate/networks.md shows", chain, caip2)
	}
	n.Chain = chain
	if g, err = networkEntries(n); err != nil {
		return g, err
	}
	return assetIn(g, "the model", id)
}

// listedOrProposed returns the CAIP-2 ID of a chain that is listed, or that pending proposals would list.
func listedOrProposed(ctx context.Context, c *client.Control, name string) (caip2 string, err error) {
	var listed client.Chains
	if err := c.Get(ctx, "/v1/chains", nil, &listed); err != nil {
		return "", err
	}
	for _, x := range listed.Chains {
		if x.Name == name {
			return x.CAIP2, nil
		}
	}
	votes, err := c.Votes(ctx)
	if err != nil {
		return "", err
	}
	for _, b := range votes.Proposals {
		if add := b.Proposal.Add; add != nil && add.Chain["Name"] == name {
			id, _ := add.Chain["CAIP2"].(string)
			if caip2 != "" && id != caip2 {
				return "", fmt.Errorf("pending proposals would list chain %s as both %s and %s: wait until one of them has ended", name, caip2, id)
			}
			caip2 = id
		}
	}
	if caip2 == "" {
		return "", fmt.Errorf("chain %s is not listed, and no vote to list it is open: propose it first with coffer vote chain", name)
	}
	return caip2, nil
}

// keysOf returns a parameter's keys and values in their JSON form.
func keysOf[T ledger.ChainParam | ledger.AssetParam | ledger.PoolParam](from T) (keys map[string]any) {
	b, err := json.Marshal(from)
	if err == nil {
		err = bounded.JSON(b, &keys)
	}
	if err != nil {
		panic(fmt.Sprintf("%T: %v", from, err))
	}
	return keys
}
