package testnet

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/internal/chainrpc"
)

// LitecoinCAIP2 is the ID of Litecoin's regtest.
const LitecoinCAIP2 = "bip122:530827f38f93b43ed12af0b3ad25a288"

const (
	// mwebHeight is the first block of regtest with the extension block MWEB. The rewards of the earlier blocks give
	// the faucet about 12,800 LTC.
	mwebHeight = 432
	// litecoinWallet names litecoind's wallet, which is the faucet. Only that wallet can make the first peg-in.
	litecoinWallet = "faucet"
)

// FindLitecoind returns the path of Litecoin's node. The testnet cannot build it.
func FindLitecoind() (string, error) {
	path, err := exec.LookPath("litecoind")
	if err != nil {
		return "", errors.New("a testnet with Litecoin needs litecoind in the PATH: install Litecoin Core 0.21.2 or later, on Debian with `sudo apt install litecoind`")
	}
	return filepath.Abs(path)
}

// LitecoinConfig describes the testnet's Litecoin node.
type LitecoinConfig struct {
	Dir     string // the testnet's directory: the chain is in Dir/litecoin, and the log in Dir/logs
	Program string // from FindLitecoind
	Port    int
	Every   time.Duration // time between blocks; 0: only Mine makes blocks
	Log     *slog.Logger
}

// Litecoin is a running litecoind with its miner and its faucet.
type Litecoin struct {
	*host.Proc
	rpc    chainrpc.Bitcoin
	cancel context.CancelFunc
	miner  sync.WaitGroup
	mining sync.Mutex // Concurrent calls would mine competing blocks.
}

// StartLitecoin starts a regtest node on loopback and without peers. It resumes Dir's chain, or mines a new one until
// MWEB is active.
func StartLitecoin(ctx context.Context, cfg LitecoinConfig) (*Litecoin, error) {
	dir, err := filepath.Abs(cfg.Dir) // The node has another working directory.
	if err != nil {
		return nil, fmt.Errorf("start litecoin: %w", err)
	}
	keys, err := loadFaucetKeys(dir)
	if err != nil {
		return nil, fmt.Errorf("start litecoin: %w", err)
	}
	l := &Litecoin{rpc: chainrpc.Bitcoin{URL: "http://" + host.Loopback(cfg.Port), User: bitcoinRPCUser, Password: hex.EncodeToString(keys.BitcoinRPCPassword)}}
	data := filepath.Join(dir, "litecoin")
	if err := writeFile(filepath.Join(data, "litecoin.conf"), []byte(l.settings(cfg.Port))); err != nil {
		return nil, fmt.Errorf("start litecoin: %w", err)
	}
	l.Proc, err = host.StartProc(ctx, host.ProcConfig{
		Name: "litecoin", Path: cfg.Program, Dir: dir, Args: []string{"-datadir=" + data},
		Ready: func(ctx context.Context) error { _, err := l.rpc.Height(ctx); return err },
	})
	if err != nil {
		return nil, err
	}
	if err := l.prepare(ctx, data); err != nil {
		return nil, errors.Join(fmt.Errorf("start litecoin: %w", err), l.Proc.Stop(context.WithoutCancel(ctx)))
	}
	running, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	if cfg.Every > 0 {
		l.miner.Go(func() { mineEvery(running, l.Proc, cfg.Every, cfg.Log, l.Mine) })
	}
	return l, nil
}

// settings returns the configuration file, which keeps the password off the command line.
func (l *Litecoin) settings(port int) string {
	return strings.Join([]string{
		"regtest=1",
		"[regtest]",
		"listen=0", "connect=0", "dnsseed=0", "networkactive=0",
		"rpcbind=" + host.LoopbackIP, "rpcallowip=" + host.LoopbackIP, "rpcport=" + strconv.Itoa(port),
		"rpcuser=" + l.rpc.User, "rpcpassword=" + l.rpc.Password,
		"rpcworkqueue=" + strconv.Itoa(bitcoinRPCClients),
		"rpcserialversion=1", // The adapter cannot decode MWEB's data.
		"acceptnonstdtxn=0",  // Regtest would relay what the main network does not.
		"txindex=1",
		"dbcache=" + strconv.Itoa(bitcoinCacheMiB),
		"fallbackfee=0.0002", // for the faucet, because a new chain has no fee estimates
		"keypool=10",         // The default of 1,000 keys takes seconds to generate.
		// The log has several lines per block. Fatal errors still go to standard error.
		"printtoconsole=0", "nodebuglogfile=1",
		"",
	}, "\n")
}

func (l *Litecoin) prepare(ctx context.Context, data string) error {
	open := "loadwallet"
	if _, err := os.Stat(filepath.Join(data, "regtest", "wallets", litecoinWallet)); errors.Is(err, fs.ErrNotExist) {
		open = "createwallet"
	}
	if err := l.rpc.Call(ctx, nil, open, litecoinWallet); err != nil {
		return err
	}
	height, err := l.rpc.Height(ctx)
	if err == nil && height < mwebHeight {
		err = l.approachMWEB(ctx, height)
	}
	if err == nil { // This block activates MWEB, or moves a resumed chain's clock to the present.
		_, err = l.Mine(ctx, 1)
	}
	return err
}

// approachMWEB mines the blocks before MWEB for the faucet, and sends the peg-in without which litecoind cannot
// build the next block.
func (l *Litecoin) approachMWEB(ctx context.Context, height int64) error {
	var plain, mweb string
	if err := errors.Join(l.rpc.Call(ctx, &plain, "getnewaddress"), l.rpc.Call(ctx, &mweb, "getnewaddress", "", "mweb")); err != nil {
		return err
	}
	if err := l.rpc.Call(ctx, nil, "generatetoaddress", mwebHeight-1-height, plain); err != nil {
		return err
	}
	return l.rpc.Call(ctx, nil, "sendtoaddress", mweb, 1)
}

// RPC returns the node's JSON-RPC address and credentials.
func (l *Litecoin) RPC() chainrpc.Bitcoin { return l.rpc }

// Endpoint returns the entry for this node in a member's configuration.
func (l *Litecoin) Endpoint() config.ChainConfig {
	return config.ChainConfig{Name: ledger.Litecoin, URL: l.rpc.URL, User: l.rpc.User, Password: l.rpc.Password}
}

// Mine makes n blocks at once and returns the new height.
func (l *Litecoin) Mine(ctx context.Context, n int) (height int64, err error) {
	if err := checkBlockCount(n); err != nil {
		return 0, err
	}
	l.mining.Lock()
	defer l.mining.Unlock()
	// The rewards go to OP_RETURN, so that the wallet does not grow with every block.
	if err := l.rpc.Call(ctx, nil, "generatetodescriptor", n, "raw(6a)"); err != nil {
		return 0, err
	}
	// This call writes the chain to disk. A killed litecoind would otherwise forget blocks that the ledger holds final.
	var set struct{ Height int64 }
	err = l.rpc.Call(ctx, &set, "gettxoutsetinfo", "none")
	return set.Height, err
}

// Fund pays base units from the faucet to a regtest address. The payment is in the mempool when Fund returns.
func (l *Litecoin) Fund(ctx context.Context, to string, units uint64) (txid string, err error) {
	if _, err := address.ScriptOf(address.LitecoinRegtest, to); err != nil {
		return "", fmt.Errorf("%.100q is not a Litecoin regtest address outside MWEB", to)
	}
	amount := fmt.Sprintf("%d.%08d", units/1e8, units%1e8)
	if err := l.rpc.Call(ctx, &txid, "sendtoaddress", to, amount); err != nil {
		if rejected, ok := errors.AsType[*chainrpc.Error](err); ok {
			err = rejected // The wrapper speaks of a Bitcoin node.
		}
		return "", fmt.Errorf("send %s LTC to %s: %w", amount, to, err)
	}
	return txid, nil
}

// Stop ends the miner, and then the node.
func (l *Litecoin) Stop(ctx context.Context) error {
	l.cancel()
	l.miner.Wait()
	return l.Proc.Stop(ctx)
}

// listLitecoin adds Litecoin and its pool to a genesis. The cluster follows the chain from the block at start.
func listLitecoin(g *ledger.Genesis, start uint64) {
	p := pool(ledger.Litecoin, 0, 4500, 400, 30_000, 2000, 6000, 7000)
	p.CapHourBps, p.CapDayBps = 500_000, 1_000_000
	p.MinSupply, p.MinBorrow, p.MinWithdraw = fixed.New(1_000_000), fixed.New(1_000_000), fixed.New(1_000_000) // 0.01 LTC
	g.Chains = append(g.Chains, ledger.ChainParam{
		Name: ledger.Litecoin, CAIP2: LitecoinCAIP2, Taproot: true, Start: start, Final: bitcoinFinal, MinRate: 10_000, MaxRate: 200_000,
	})
	g.Assets = append(g.Assets, ledger.AssetParam{ID: ledger.Litecoin, Symbol: "LTC", Decimals: bitcoinDecimals, Chain: ledger.Litecoin})
	g.Pools = append(g.Pools, p)
}
