package testnet

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// The settings that a network can be created with.
const (
	// SettingsRelaxed have high outflow caps, large floats and low minimums, for benchmarks and scripts.
	SettingsRelaxed = "relaxed"
	// SettingsModel selects the settings of the model genesis for main networks. See [Options.Model].
	SettingsModel = "model"
)

// StoredSettings returns the settings that the network in dir was created with, or an empty string
// if dir has no network.
func StoredSettings(dir string) (string, error) {
	s, err := loadSaved(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return "", nil
	case err != nil:
		return "", fmt.Errorf("resume %s: %w", dir, err)
	case s.Model:
		return SettingsModel, nil
	}
	return SettingsRelaxed, nil
}

// LocalChains holds what a new genesis must know about the chains that the testnet has started.
type LocalChains struct {
	BitcoinHeight, EthereumHeight, SolanaHeight uint64

	USDT       string // contract on Ethereum
	SolanaUSDC string // mint; empty if the network has no Solana
	ICPRootKey []byte // nil if the network has no Internet Computer

	LitecoinHeight uint64 // 0 if the network has no Litecoin

	Rollups []RollupListing
}

// NewGenesis returns the genesis that [Start] writes for a new network.
func NewGenesis(o Options, members []ledger.Member, on LocalChains, now time.Time) (g ledger.Genesis, err error) {
	g = genesisOf(o, members, on.BitcoinHeight, on.EthereumHeight, on.USDT, now)
	listFurther(&g, on)
	if o.Model != nil {
		if g, err = withModel(g, *o.Model); err != nil {
			return g, err
		}
	}
	for _, l := range on.Rollups {
		l.addTo(&g)
	}
	sortListing(&g)
	return g, nil
}

// withModel returns g with the settings of model. Each entry starts as a copy of the model's, so a
// field that is added to the model reaches the testnet without a change here.
func withModel(g, model ledger.Genesis) (ledger.Genesis, error) {
	for i, local := range g.Chains {
		c, ok := model.Listing().Chain(local.Name)
		if !ok {
			return g, fmt.Errorf("the model genesis has no chain %s", local.Name)
		}
		c.CAIP2, c.RootKey, c.Start, c.Sweep = local.CAIP2, local.RootKey, local.Start, local.Sweep
		g.Chains[i] = c
	}
	for i, local := range g.Assets {
		if j := slices.IndexFunc(model.Assets, func(a ledger.AssetParam) bool { return a.ID == local.ID }); j >= 0 {
			g.Assets[i] = model.Assets[j]
			g.Assets[i].Token = local.Token
		}
	}
	for i, local := range g.Pools {
		like := local.Asset
		if like == "usdc.icp" { // The model lists USDC only on Solana.
			like = "usdc.sol"
		}
		j := slices.IndexFunc(model.Pools, func(p ledger.PoolParam) bool { return p.Asset == like })
		if j < 0 {
			return g, fmt.Errorf("the model genesis has no pool %s", like)
		}
		p := model.Pools[j]
		if p.Asset = local.Asset; p.Asset == "btc" {
			p.LTV, p.LT = local.LTV, local.LT // The documentation's figures for Alice's loan depend on these.
		}
		g.Pools[i] = p
	}
	p := model.Params
	p.AllowNoFaultTolerance = g.Params.AllowNoFaultTolerance
	p.Guardians, p.GuardianQuorum, p.TheftCoverBps = g.Params.Guardians, g.Params.GuardianQuorum, g.Params.TheftCoverBps
	shortenDelays(&p)
	extendTries(&p, g.Epoch.N())
	g.Params = p
	return g, nil
}
