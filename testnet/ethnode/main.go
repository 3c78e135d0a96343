// Command coffer-ethnode is the testnet's Ethereum node. It runs go-ethereum in developer mode and
// listens only on loopback. It is a separate binary, so that the binary that holds key shares
// contains no Ethereum node or its databases.
//
// Package testnet embeds this file and builds it on its own, so the file must not import other
// packages of this module.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core"
	"github.com/ethereum/go-ethereum/core/rawdb"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/eth"
	"github.com/ethereum/go-ethereum/eth/catalyst"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/eth/filters"
	gethlog "github.com/ethereum/go-ethereum/log"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/p2p"
	"github.com/ethereum/go-ethereum/params"
	"github.com/ethereum/go-ethereum/rpc"
)

const (
	chainData = "chaindata" // as go-ethereum names it

	ethGasLimit = 30_000_000
	// ethCacheMiB each for clean tries and the database: the chain's state is a few hundred accounts.
	ethCacheMiB = 16
	// ethFilterLogs blocks whose logs are kept parsed for eth_getLogs.
	ethFilterLogs = 32
	// ethGenesisEther is what each funded address owns at genesis.
	ethGenesisEther = 1_000_000
)

// config describes the node. fund and chainID shape the genesis block: a directory keeps refusing others than those
// it was made with.
type config struct {
	dataDir    string
	port       int // on loopback
	chainID    uint64
	blockEvery time.Duration
	fund       []common.Address
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cfg, err := parse(os.Args[1:])
	if err == nil {
		err = run(ctx, cfg)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "coffer-ethnode:", err)
		os.Exit(1)
	}
}

func parse(args []string) (config, error) {
	var cfg config
	var fund string
	flags := flag.NewFlagSet("coffer-ethnode", flag.ContinueOnError)
	flags.SetOutput(io.Discard) // the error says it
	flags.StringVar(&cfg.dataDir, "datadir", "", "folder of the chain")
	flags.IntVar(&cfg.port, "port", 0, "JSON-RPC port on loopback")
	flags.Uint64Var(&cfg.chainID, "chain-id", 1337, "EIP-155 chain id")
	flags.DurationVar(&cfg.blockEvery, "block-every", 250*time.Millisecond, "time between blocks")
	flags.StringVar(&fund, "fund", "", "comma-separated addresses that own 1,000,000 ETH at genesis")
	if err := flags.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			flags.SetOutput(os.Stderr)
			flags.PrintDefaults()
		}
		return cfg, err
	}
	for _, a := range strings.FieldsFunc(fund, func(r rune) bool { return r == ',' }) {
		if !common.IsHexAddress(a) {
			return cfg, fmt.Errorf("--fund: %q is not an address", a)
		}
		cfg.fund = append(cfg.fund, common.HexToAddress(a))
	}
	if flags.NArg() > 0 {
		return cfg, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	return cfg, nil
}

func (c config) check() error {
	switch {
	case c.dataDir == "":
		return errors.New("no data directory given")
	case c.port <= 0 || c.port > 65535:
		return fmt.Errorf("port %d is out of range", c.port)
	case c.chainID == 0:
		return errors.New("chain id 0")
	case c.blockEvery <= 0:
		return fmt.Errorf("blocks every %s", c.blockEvery)
	}
	return nil
}

// run runs a go-ethereum node with a simulated beacon on loopback until ctx ends, and resumes the chain
// it finds in the directory. A block is sealed every blockEvery even when there is nothing to include, for
// finality must move on an idle chain too. The chain's clock gains a second per block: nothing may read it.
func run(ctx context.Context, cfg config) error {
	if err := cfg.check(); err != nil {
		return fmt.Errorf("%w", err)
	}
	gethlog.SetDefault(gethlog.NewLogger(gethlog.NewTerminalHandlerWithLevel(os.Stderr, slog.LevelWarn, false)))
	stack, backend, err := newEthStack(cfg)
	if err != nil {
		return fmt.Errorf("%w", err)
	}
	// Period 0: the beacon's own loop knows whole seconds only.
	//
	// Why not RegisterSimulatedBeaconAPIs: at period 0 it commits at each transaction from a loop of its own, and two
	// that seal at a time lose each other's wake-up in TxPool.Sync, after which no block is made any more.
	beacon, err := catalyst.NewSimulatedBeacon(0, common.Address{}, backend)
	if err != nil {
		return errors.Join(fmt.Errorf("ethereum node: start the beacon: %w", err), stack.Close())
	}
	stack.RegisterLifecycle(beacon)
	if err := stack.Start(); err != nil {
		return errors.Join(fmt.Errorf("%w", err), stack.Close())
	}
	fmt.Println("ready", stack.HTTPEndpoint())
	tick := time.NewTicker(cfg.blockEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			if err := stack.Close(); err != nil {
				return fmt.Errorf("ethereum node: close: %w", err)
			}
			return nil
		case <-tick.C:
			beacon.Commit()
			// The database keeps the last 32 KiB of its log in memory otherwise, and a node that is killed would come
			// back behind a block it had called final.
			if err := backend.ChainDb().SyncKeyValue(); err != nil {
				return errors.Join(fmt.Errorf("ethereum node: write blocks to disk: %w", err), stack.Close())
			}
		}
	}
}

func newEthStack(cfg config) (*node.Node, *eth.Ethereum, error) {
	nc := node.DefaultConfig
	nc.Name = "ethereum"
	nc.DataDir = cfg.dataDir
	nc.UseLightweightKDF = true
	nc.P2P = p2p.Config{NoDiscovery: true, NoDial: true, ListenAddr: "", MaxPeers: 0}
	nc.IPCPath = ""
	nc.HTTPHost, nc.HTTPPort = "127.0.0.1", cfg.port
	nc.HTTPModules = []string{"eth", "net", "web3", "txpool", "debug"}
	// Without listed names a page in the user's browser cannot reach the node under a name of its own.
	nc.HTTPVirtualHosts = []string{"localhost"}
	stack, err := node.New(&nc)
	if err != nil {
		return nil, nil, err
	}
	ec := ethConfig(cfg)
	made, err := rulesOf(stack)
	if err != nil {
		return nil, nil, errors.Join(err, stack.Close())
	}
	if made != nil {
		ec.Genesis = nil // The stored one applies, because that of a later geth has other system contracts and forks.
	}
	backend, err := eth.New(stack, ec)
	if err != nil {
		return nil, nil, errors.Join(err, stack.Close())
	}
	logs := filters.NewFilterSystem(backend.APIBackend, filters.Config{LogCacheSize: ethFilterLogs})
	stack.RegisterAPIs([]rpc.API{{Namespace: "eth", Service: filters.NewFilterAPI(logs)}})
	return stack, backend, nil
}

// rulesOf is what a chain that lies in the node's folder was made with; nil: there is none.
// With a fork that it has not had, geth would undo all its blocks.
func rulesOf(stack *node.Node) (*params.ChainConfig, error) {
	if _, err := os.Stat(stack.ResolvePath(chainData)); errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	db, err := stack.OpenDatabaseWithOptions(chainData, node.DatabaseOptions{Cache: ethCacheMiB, Handles: 16})
	if err != nil {
		return nil, err
	}
	made := rawdb.ReadChainConfig(db, rawdb.ReadCanonicalHash(db, 0))
	return made, db.Close()
}

func ethConfig(cfg config) *ethconfig.Config {
	genesis := core.DeveloperGenesisBlock(ethGasLimit, nil)
	genesis.Config.ChainID = new(big.Int).SetUint64(cfg.chainID)
	genesis.Config.BogotaTime = nil // The main network has no date for the fork after Glamsterdam.
	for _, a := range cfg.fund {
		wei := new(big.Int).Mul(big.NewInt(ethGenesisEther), big.NewInt(1e18))
		genesis.Alloc[a] = types.Account{Balance: wei}
	}
	ec := ethconfig.Defaults
	ec.Genesis = genesis
	ec.NetworkId = cfg.chainID
	ec.SyncMode = ethconfig.FullSync
	// Every state on disk: with the default scheme a node that is killed forgets the blocks since its last flush,
	// and the chain would be rewound behind what was final.
	ec.StateScheme = rawdb.HashScheme
	ec.NoPruning = true
	ec.DatabaseCache = ethCacheMiB
	ec.TrieCleanCache = ethCacheMiB
	ec.TrieDirtyCache = 0
	ec.SnapshotCache = 0
	// Without the log index eth_getLogs looks into each block of its range, which is cheap on a short chain, while
	// the index renders its maps anew four times a second and holds up the node's end.
	ec.LogNoHistory = true
	ec.TxPool.Journal = ""
	return &ec
}
