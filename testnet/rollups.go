package testnet

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/ethclient"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/rollup"
)

// rollupSpec describes a rollup that a testnet can have. A further one needs only an entry in rollupSpecs.
type rollupSpec struct {
	name      string
	chainID   uint64
	mode      rollup.Mode
	finalStep uint64 // blocks by which the finalized height advances
}

// The real networks finalize in jumps. The second one here finalizes every block, so that it also stands for networks
// with fast finality, on which no two members poll the same finalized height.
var rollupSpecs = []rollupSpec{{"base", 1338, rollup.OP, 16}, {"arbitrum", 1339, rollup.Nitro, 1}}

const (
	// A block is safe after 2 seconds and final after 4 to 8. The lag and the largest step add up to the lag of
	// release 0.4.0, so the finalized height of a stored testnet does not fall.
	rollupSafeLag, rollupFinalLag = 8, 16
	// rollupLogRange is a common limit of providers.
	rollupLogRange = 1_000
	// rollupOutageSeconds replaces the default of an hour. It leaves room for several of the adapter's polls.
	rollupOutageSeconds = 60
)

// RollupNames lists the rollups that [Options.Chains] can name beside [Chains]. A testnet has none by default.
func RollupNames() (names []string) {
	for _, s := range rollupSpecs {
		names = append(names, s.name)
	}
	return names
}

func findRollup(name string) (rollupSpec, error) {
	i := slices.IndexFunc(rollupSpecs, func(s rollupSpec) bool { return s.name == name })
	if i < 0 {
		return rollupSpec{}, fmt.Errorf("the testnet knows no rollup %.40q", name)
	}
	return rollupSpecs[i], nil
}

// RollupPorts are the two ports of a rollup on loopback.
type RollupPorts struct {
	Name  string `json:"name"` // one of RollupNames
	Node  int    `json:"node"`
	Proxy int    `json:"proxy"`
}

// Rollup is a go-ethereum node behind a [rollup.Proxy]. Its token is a test USDC at the address of Ethereum's test
// USDT. The faucet sends to the node directly, so it also works during an outage.
type Rollup struct {
	*Ethereum
	Name  string
	Proxy *rollup.Proxy

	spec   rollupSpec
	server *loopbackServer
	client *ethclient.Client
}

// StartRollup starts a rollup, or resumes the one in dir. The program comes from [FindEthNode].
func StartRollup(ctx context.Context, dir, program string, ports RollupPorts) (_ *Rollup, err error) {
	r := &Rollup{Name: ports.Name}
	if r.spec, err = findRollup(ports.Name); err != nil {
		return nil, err
	}
	chain := evmChain{name: r.Name, id: r.spec.chainID, tokenCode: testTokenCode("USDC", TokenDecimals)}
	if r.Ethereum, err = startEVM(ctx, EthereumConfig{Dir: dir, Program: program, Port: ports.Node}, chain); err != nil {
		return nil, err
	}
	r.Proxy, err = rollup.New(ctx, rollup.Config{
		Mode: r.spec.mode, Node: r.Ethereum.URL(), Fees: rollup.DefaultFees(),
		SafeLag: rollupSafeLag, FinalLag: rollupFinalLag, FinalStep: r.spec.finalStep, MaxLogRange: rollupLogRange,
	})
	if err == nil {
		r.server, err = serveLoopback(ports.Proxy, r.Proxy)
	}
	if err == nil {
		r.client, err = ethclient.Dial(r.server.url)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w", r.Name, err), r.Stop(context.WithoutCancel(ctx)))
	}
	return r, nil
}

// URL is the proxy's JSON-RPC address.
func (r *Rollup) URL() string { return r.server.url }

// Client speaks to the proxy, so the balances that it reads include the rollup's fees.
func (r *Rollup) Client() *ethclient.Client { return r.client }

// Stop ends the proxy and the node.
func (r *Rollup) Stop(ctx context.Context) (err error) {
	if r.client != nil {
		r.client.Close()
	}
	if r.server != nil {
		err = r.server.stop(ctx)
	}
	if r.Proxy != nil {
		r.Proxy.Close()
	}
	return errors.Join(err, r.Ethereum.Stop(ctx))
}

// RollupListing is what a genesis or a vote needs to list a rollup with its ether and USDC.
type RollupListing struct {
	Chain  ledger.ChainParam
	Assets []ledger.AssetParam
}

// Listing returns the parameters with which a cluster follows the rollup from its latest block on.
func (r *Rollup) Listing(ctx context.Context) (RollupListing, error) {
	height, err := r.client.BlockNumber(ctx)
	if err != nil {
		return RollupListing{}, fmt.Errorf("read the height of %s: %w", r.Name, err)
	}
	return RollupListing{
		Chain: ledger.ChainParam{
			Name: r.Name, Kind: string(r.spec.mode), CAIP2: RollupCAIP2(r.Name), Start: height, Sweep: 1,
			MinRate: gwei / 100, MaxRate: 20 * gwei, MinTip: gwei / 100, Float: fixed.MustParse(floatWei), OutageSeconds: rollupOutageSeconds,
		},
		Assets: []ledger.AssetParam{
			{ID: "eth." + r.Name, Symbol: "ETH", Decimals: etherDecimals, Chain: r.Name, Gas: 21_000},
			{ID: "usdc." + r.Name, Symbol: "USDC", Decimals: TokenDecimals, Chain: r.Name, Token: r.Token().Hex(), Gas: tokenGas, Stable: true},
		},
	}, nil
}

// RollupCAIP2 returns the ID of one of the testnet's rollups, or an empty string for any other name.
func RollupCAIP2(name string) string {
	spec, err := findRollup(name)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("eip155:%d", spec.chainID)
}

// addTo lists the rollup in a genesis. Its pools are copies of those of ETH and USDT on Ethereum.
func (l RollupListing) addTo(g *ledger.Genesis) {
	g.Chains, g.Assets = append(g.Chains, l.Chain), append(g.Assets, l.Assets...)
	for _, a := range l.Assets {
		like := "eth"
		if a.Token != "" {
			like = "usdt.eth"
		}
		p := g.Pools[slices.IndexFunc(g.Pools, func(p ledger.PoolParam) bool { return p.Asset == like })]
		p.Asset = a.ID
		g.Pools = append(g.Pools, p)
	}
}

// rollupNamed finds a running rollup.
func (n *Network) rollupNamed(name string) (*Rollup, error) {
	for _, r := range n.Rollups {
		if r.Name == name {
			return r, nil
		}
	}
	return nil, fmt.Errorf("this network has no rollup %.40q: create one that has, for example with `coffer testnet --chains btc,eth,base`", name)
}

// evmNamed finds the node and faucet of Ethereum or of a running rollup.
func (n *Network) evmNamed(name string) (*Ethereum, error) {
	if name == ledger.Ethereum {
		return n.Ethereum, nil
	}
	r, err := n.rollupNamed(name)
	if err != nil {
		return nil, err
	}
	return r.Ethereum, nil
}
