package testnet

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/icpnode"
	"github.com/coffer-network/coffer/testnet/solana"
	"golang.org/x/sync/errgroup"
)

// This file holds the optional chains: Solana, the Internet Computer and Litecoin.

const (
	solanaFloat = 10_000_000_000 // lamports at the vault, for fees
	icpFee      = 10_000         // of the ledgers of ICP and ckUSDC, each in its own units
)

// Chains lists the chains that a testnet has by default. Every testnet has Bitcoin and Ethereum.
func Chains() []string { return []string{ledger.Bitcoin, ledger.Ethereum, ledger.Solana, ledger.ICP} }

// programs holds the paths of the chain nodes' executables.
type programs struct{ btcd, ethNode, litecoind string }

const firstRunNotice = "This first run also builds the chain nodes, which adds over a minute on two cores."

// findPrograms finds the chain nodes' programs, and builds or installs the missing ones in parallel. If Solana's is
// unavailable, a new network starts without Solana, unless the user chose the chains.
func (n *Network) findPrograms(ctx context.Context, fresh bool, s saved) (with programs, err error) {
	chosen := n.Chains != nil
	supported := slices.Concat(Chains(), []string{ledger.Litecoin}, RollupNames())
	for _, c := range n.Chains {
		if !slices.Contains(supported, c) {
			return with, fmt.Errorf("unknown chain %.20q: a testnet supports %s", c, strings.Join(supported, ", "))
		}
	}
	if !chosen {
		n.Chains = Chains()
	}
	if s.Litecoin != 0 || fresh && slices.Contains(n.Chains, ledger.Litecoin) {
		if with.litecoind, err = FindLitecoind(); err != nil {
			return with, err
		}
	}
	var noSolana error
	building := &announcedProgress{Progress: n.Progress, line: firstRunNotice}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		with.btcd, err = FindBTCD(ctx, building)
		return err
	})
	g.Go(func() (err error) {
		with.ethNode, err = FindEthNode(ctx, building)
		return err
	})
	g.Go(func() error {
		if s.Solana == 0 && !(fresh && slices.Contains(n.Chains, ledger.Solana)) {
			return nil
		}
		_, _, noSolana = solana.Command(ctx)
		if fresh && !chosen {
			return nil
		}
		return noSolana
	})
	if err := g.Wait(); err != nil {
		return with, err
	}
	if noSolana != nil {
		n.Progress.Say("Starting without Solana: " + noSolana.Error())
		n.Chains = slices.DeleteFunc(n.Chains, func(c string) bool { return c == ledger.Solana })
	}
	return with, nil
}

// listFurther adds the running optional chains to a genesis, with their assets and pools.
func listFurther(g *ledger.Genesis, on LocalChains) {
	var assets []ledger.AssetParam
	if on.ICPRootKey != nil {
		g.Chains = append(g.Chains, ledger.ChainParam{Name: ledger.ICP, CAIP2: "icp:test", MinRate: 1, MaxRate: 1, RootKey: hex.EncodeToString(on.ICPRootKey)})
		assets = append(assets,
			ledger.AssetParam{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ledger.ICP, Gas: icpFee},
			ledger.AssetParam{ID: "usdc.icp", Symbol: "USDC", Decimals: 6, Chain: ledger.ICP, Token: icpnode.USDC, Gas: icpFee, Stable: true},
		)
	}
	if on.SolanaUSDC != "" {
		g.Chains = append(g.Chains, ledger.ChainParam{
			Name: ledger.Solana, CAIP2: "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1", Start: on.SolanaHeight, MinRate: 1, MaxRate: 10_000_000, MinTip: 1, Float: fixed.New(solanaFloat),
		})
		assets = append(assets,
			ledger.AssetParam{ID: "sol", Symbol: "SOL", Decimals: 9, Chain: ledger.Solana},
			ledger.AssetParam{ID: "usdc.sol", Symbol: "USDC", Decimals: 6, Chain: ledger.Solana, Token: on.SolanaUSDC, Stable: true},
		)
	}
	for _, a := range assets {
		p := pool(a.ID, 0, 8000, 400, 30_000, 1500, 7500, 8000)
		p.CapHourBps, p.CapDayBps = 500_000, 1_000_000
		p.MinSupply, p.MinBorrow, p.MinWithdraw = fixed.New(1_000_000), fixed.New(1_000_000), fixed.New(1_000_000)
		g.Assets, g.Pools = append(g.Assets, a), append(g.Pools, p)
	}
	if on.LitecoinHeight != 0 {
		listLitecoin(g, on.LitecoinHeight)
	}
	sortListing(g)
}

// sortListing orders the chains, assets and pools as a genesis must, and drops the wallets of listed chains.
func sortListing(g *ledger.Genesis) {
	slices.SortFunc(g.Chains, func(a, b ledger.ChainParam) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(g.Assets, func(a, b ledger.AssetParam) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(g.Pools, func(a, b ledger.PoolParam) int { return cmp.Compare(a.Asset, b.Asset) })
	g.Wallets = slices.DeleteFunc(g.Wallets, func(id string) bool {
		return slices.ContainsFunc(g.Chains, func(c ledger.ChainParam) bool { return c.CAIP2 == id })
	})
}

// localChains reads from the running chain nodes what a new genesis needs.
func (n *Network) localChains(ctx context.Context) (on LocalChains, err error) {
	btc, err := n.Bitcoin.RPC().Height(ctx)
	if err != nil {
		return on, fmt.Errorf("read Bitcoin's height: %w", err)
	}
	on.BitcoinHeight, on.USDT = uint64(btc), n.Ethereum.Token().Hex()
	if on.EthereumHeight, err = n.Ethereum.Client().BlockNumber(ctx); err != nil {
		return on, fmt.Errorf("read Ethereum's height: %w", err)
	}
	for _, r := range n.Rollups {
		l, err := r.Listing(ctx)
		if err != nil {
			return on, err
		}
		on.Rollups = append(on.Rollups, l)
	}
	if n.Litecoin != nil {
		height, err := n.Litecoin.RPC().Height(ctx)
		if err != nil {
			return on, fmt.Errorf("read Litecoin's height: %w", err)
		}
		on.LitecoinHeight = uint64(height)
	}
	if n.ICP != nil {
		on.ICPRootKey = n.ICP.RootKey()
	}
	if n.Solana != nil {
		on.SolanaUSDC = n.Solana.Mint
		if err := solana.Call(ctx, n.Solana.URL, &on.SolanaHeight, "getBlockHeight"); err != nil {
			return on, fmt.Errorf("read Solana's height: %w", err)
		}
	}
	return on, nil
}

// ChainURLs returns the addresses of the running chain nodes other than Bitcoin's and Litecoin's, by chain.
func (n *Network) ChainURLs() map[string]string {
	urls := map[string]string{ledger.Ethereum: n.Ethereum.URL()}
	if n.Solana != nil {
		urls[ledger.Solana] = n.Solana.URL
	}
	if n.ICP != nil {
		urls[ledger.ICP] = n.ICP.URL
	}
	for _, r := range n.Rollups {
		urls[r.Name] = r.URL()
	}
	return urls
}

// fundSolana sends the vault its float, once.
func (n *Network) fundSolana(ctx context.Context, to string) error {
	mark := filepath.Join(n.Dir, "solana-funded")
	if _, err := os.Stat(mark); err == nil {
		return nil
	}
	lamports, _ := n.float(ledger.Solana).Uint64()
	if lamports == 0 { // The chain was added by a vote.
		lamports = solanaFloat
	}
	if _, err := n.Solana.Fund(ctx, "", to, lamports); err != nil {
		return err
	}
	return os.WriteFile(mark, nil, 0o600)
}

// Fund sends an asset of an optional chain: SOL, USDC, ICP or LTC. It returns the ID by which the transfer can be
// looked up.
func (n *Network) Fund(ctx context.Context, asset, to string, units uint64) (id string, err error) {
	switch {
	case asset == "ICP" && n.ICP != nil:
		return n.ICP.Fund("", to, units)
	case asset == "LTC" && n.Litecoin != nil:
		return n.Litecoin.Fund(ctx, to, units)
	case asset == "SOL" && n.Solana != nil:
		return n.Solana.Fund(ctx, "", to, units)
	case asset == "USDC" && n.ICP != nil && onICP(to):
		return n.ICP.Fund(icpnode.USDC, to, units)
	case asset == "USDC" && n.Solana != nil:
		return n.Solana.Fund(ctx, n.Solana.Mint, to, units)
	}
	return "", errors.New("this network has no " + asset + ": its chains were fixed when it was created")
}

// onICP reports whether an address belongs to the Internet Computer, which decides on which chain USDC is sent.
func onICP(to string) bool {
	_, err := address.ParseICPAccount(to)
	return err == nil
}

// announcedProgress prints a line before its first task.
type announcedProgress struct {
	host.Progress
	line string
	once sync.Once
}

func (p *announcedProgress) Begin(label string, size host.Size) host.Task {
	p.once.Do(func() { p.Say(p.line) })
	return p.Progress.Begin(label, size)
}
