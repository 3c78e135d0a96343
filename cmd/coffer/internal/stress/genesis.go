package stress

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	// startMillis replaces the time of the genesis, so that results do not depend on it.
	startMillis = 1_700_000_000_000

	// walletChain signs the users' requests if the genesis lists no Ethereum network.
	walletChain = "eip155:1"

	// modelSupplyCapUSD is the value of most supply caps of the model genesis at the reference prices. It
	// replaces a missing cap, and gives a price to an unknown token.
	modelSupplyCapUSD = 200_000
)

// referencePrices are the prices in USD at which every run starts, by symbol. Price histories are
// rebased to them, so that one book of loans fits the same caps in the crash of any year.
var referencePrices = map[string]float64{"BTC": 100_000, "ETH": 4_000, "SOL": 200, "ICP": 5, "LTC": 100}

// asset is an asset that has a pool.
type asset struct {
	ledger.AssetParam
	pool       ledger.PoolParam
	startPrice float64 // USD
	guessed    bool    // startPrice is neither a reference price nor a peg
}

func toFloat(v fixed.Int) float64 {
	if small, ok := v.Uint64(); ok {
		return float64(small)
	}
	f, _ := strconv.ParseFloat(v.String(), 64) // The text consists of digits.
	return f
}

// coins converts base units to whole coins.
func (a *asset) coins(units fixed.Int) float64 { return toFloat(units) / math.Pow10(int(a.Decimals)) }

// units converts whole coins to base units, rounding down.
func (a *asset) units(coins float64) fixed.Int {
	units, err := fixed.Parse(strconv.FormatFloat(math.Floor(max(coins, 0)*math.Pow10(int(a.Decimals))), 'f', 0, 64))
	if err != nil {
		return fixed.Max
	}
	return units
}

func (a *asset) isCollateral() bool { return a.pool.LTV > 0 }

func (a *asset) threshold() float64 { return float64(a.pool.LT) / 1e4 }

// assetList holds the assets that have a pool, sorted by ID.
type assetList []*asset

func listAssets(g ledger.Genesis) (list assetList) {
	for _, pool := range g.Pools {
		param, _ := g.Listing().Asset(pool.Asset)
		a := &asset{AssetParam: param, pool: pool, startPrice: 1}
		switch price, known := referencePrices[strings.ToUpper(a.PriceSymbol())]; {
		case a.Stable:
		case known:
			a.startPrice = price
		case pool.SupplyCap.IsZero():
			a.guessed = true
		default:
			a.startPrice, a.guessed = modelSupplyCapUSD/a.coins(pool.SupplyCap), true
		}
		list = append(list, a)
	}
	return list
}

func (l assetList) ids() (ids []string) {
	for _, a := range l {
		ids = append(ids, a.ID)
	}
	return ids
}

func (l assetList) where(keep func(*asset) bool) assetList {
	return slices.DeleteFunc(slices.Clone(l), func(a *asset) bool { return !keep(a) })
}

// find returns the asset with this ID, or the only one with this symbol.
func (l assetList) find(name string) (*asset, error) {
	name = typed.Clean(name)
	found := l.where(func(a *asset) bool { return strings.EqualFold(a.ID, name) })
	if len(found) == 0 {
		found = l.where(func(a *asset) bool { return strings.EqualFold(a.Symbol, name) })
	}
	switch len(found) {
	case 0:
		return nil, fmt.Errorf("the genesis has no pool for %s: choose one of %s", typed.Shown(name), strings.Join(l.ids(), ", "))
	case 1:
		return found[0], nil
	}
	return nil, fmt.Errorf("several pools have the symbol %s: choose one of %s", typed.Shown(name), strings.Join(found.ids(), ", "))
}

// borrowed returns the asset that the book borrows. By default it prefers a stablecoin, and then an
// asset on Ethereum, where gas can delay the liquidator.
func (l assetList) borrowed(name string) (*asset, error) {
	if len(l) < 2 {
		return nil, errors.New("the genesis has fewer than two pools, but a stress test needs one to borrow from and another for collateral")
	}
	if name != "" {
		return l.find(name)
	}
	rank := func(a *asset) (n int) {
		if a.Stable {
			n += 2
		}
		if a.Chain == ledger.Ethereum {
			n++
		}
		return n
	}
	return slices.MaxFunc(l, func(a, b *asset) int { return cmp.Compare(rank(a), rank(b)) }), nil
}

// seeds derives the simulated keys, which are public knowledge and hold no funds.
const seeds ledgerdriver.Seeds = "coffer/stress"

// simulatedGenesis returns a copy of g with simulated members, and their keys in the same order. It
// also replaces the names, times and heights, which identify a cluster but do not affect its risk.
func simulatedGenesis(g ledger.Genesis) (ledger.Genesis, []ed25519.PrivateKey) {
	keys, members := seeds.Members(len(g.Epoch.Members), "node-")
	g.Name, g.Millis, g.Epoch.Members = "stress", startMillis, members

	g.Chains, g.Assets, g.Pools = slices.Clone(g.Chains), slices.Clone(g.Assets), slices.Clone(g.Pools)
	ledgerdriver.SortGenesis(&g)
	for i := range g.Chains {
		g.Chains[i].Start = 0
	}
	g.Wallets = nil
	if _, ok := g.Listing().Chain(ledger.Ethereum); !ok {
		g.Wallets = []string{walletChain}
	}
	return g, keys
}

// underNewestRules validates g, and returns what its cluster becomes by upgrading to the newest protocol version.
func underNewestRules(g ledger.Genesis) (ledger.Genesis, error) {
	state, err := ledger.NewState(g)
	if err != nil {
		return g, err
	}
	g.Version, g.Pools = ledger.NewestRules, slices.Clone(g.Pools)
	for _, upgraded := range state.PoolsAfterUpgrade() {
		g.Pools[slices.IndexFunc(g.Pools, func(p ledger.PoolParam) bool { return p.Asset == upgraded.Asset })] = upgraded
	}
	return g, nil
}

// withoutOpeningLimits lifts the limits that would keep the book from being opened. The run has no
// bonds, so it needs the cover limits off. The outflow caps of the borrowed pool would spread the
// loans over days, and restoreCaps puts them back before the market moves.
func withoutOpeningLimits(g ledger.Genesis, borrowed *asset) ledger.Genesis {
	g.Params.TheftCoverBps, g.Params.LossCoverBps = 0, 0
	g.Pools = slices.Clone(g.Pools)
	for i := range g.Pools {
		if p := &g.Pools[i]; p.Asset == borrowed.ID {
			p.CapHourBps, p.CapDayBps, p.CapHour, p.CapDay = 0, 0, fixed.Int{}, fixed.Int{}
		}
	}
	return g
}

// restoreCaps has the members vote for the pool's outflow caps. A lower cap applies at once.
func (c *cluster) restoreCaps(a *asset) {
	proposal := ledger.Proposal{Kind: ledger.ProposeSet, Text: "Apply the outflow caps of the genesis"}
	for _, change := range []ledger.Change{
		{Pool: a.ID, Name: "cap_day", Value: a.pool.CapDay.String()},
		{Pool: a.ID, Name: "cap_day_bps", Value: fmt.Sprint(a.pool.CapDayBps)},
		{Pool: a.ID, Name: "cap_hour", Value: a.pool.CapHour.String()},
		{Pool: a.ID, Name: "cap_hour_bps", Value: fmt.Sprint(a.pool.CapHourBps)},
	} {
		if change.Value != "0" {
			proposal.Changes = append(proposal.Changes, change)
		}
	}
	if len(proposal.Changes) > 0 {
		c.attestBy(c.state.Epoch().Q(), ledger.KindVote, ledgerdriver.VoteFor(proposal))
	}
}
