package testnet

import (
	"cmp"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/internal/chainrpc"
)

// TheftCoverBps is the cover limit of a network with guardians, as in the model genesis.
const TheftCoverBps = 12_500

// Network parameters that differ from the defaults (docs/reference/testnet.md).
const (
	clusterName = "coffer-testnet"
	brand       = "coffer.testnet"

	bitcoinCAIP2  = "bip122:0f9188f13cb7b2c71f2a335e3a4fc328" // regtest
	bitcoinFinal  = 6
	satPerKVBMin  = 1_500
	satPerKVBMax  = 20_000
	bitcoinReward = 320_000_000 // sats; a constant of the confirmation rule, not the chain's subsidy

	ethereumCAIP2 = "eip155:1337"
	gwei          = 1_000_000_000
	sweepDepth    = 2
	tokenGas      = 100_000
	poolCoins     = 4                      // the float of the pool vault comes in
	poolCoinSats  = 1_250_000              // each
	floatWei      = "10000000000000000000" // on each of eth/hot and eth/gas

	bitcoinEvery = 2 * time.Second
	feeEvery     = 5 * time.Second
)

// genesisOf is the network's genesis: the worked example's pools on the chains as they stand now.
func genesisOf(o Options, members []ledger.Member, bitcoinHeight, ethereumHeight uint64, token string, now time.Time) ledger.Genesis {
	slices.SortFunc(members, func(a, b ledger.Member) int { return slices.Compare(a.ID[:], b.ID[:]) })
	e := ledger.Epoch{Members: members, F: o.F, M: o.M}
	e.FactQuorum = e.Q()
	p := ledger.DefaultParams()
	p.AllowNoFaultTolerance = o.NoFaultTolerance
	p.TargetHF = fixed.MustParse("1100000000000000000") // 1.1, as in the model genesis, which gives the reason
	if p.Guardians = o.Guardians; len(p.Guardians) > 0 {
		p.GuardianQuorum, p.TheftCoverBps = uint64(len(p.Guardians)/2+1), TheftCoverBps
	}
	shortenDelays(&p)
	extendTries(&p, e.N())
	usdt := pool("usdt.eth", 200, 9200, 700, 2700, 1000, 6500, 7400)
	usdt.MinSupply, usdt.MinBorrow, usdt.MinWithdraw = fixed.New(1_000_000), fixed.New(1_000_000), fixed.New(1_000_000)
	btc := pool("btc", 0, 4500, 400, 30_000, 2000, 7500, 8000)
	btc.MinSupply, btc.MinBorrow, btc.MinWithdraw = fixed.New(5_100), fixed.New(5_100), fixed.New(5_000)
	eth := pool("eth", 0, 8000, 400, 30_000, 1500, 7500, 8000)
	eth.MinSupply, eth.MinBorrow, eth.MinWithdraw = fixed.New(gwei*1_000_000), fixed.New(gwei*1_000_000), fixed.New(gwei*1_000_000) // 0.001
	// A demo deposits a coin and takes most of it away again within minutes, and a
	// load test moves all there is many times an hour: no cap that protects
	// anything would let them. The way through the buckets is the same.
	for _, p := range []*ledger.PoolParam{&usdt, &btc, &eth} {
		p.CapHourBps, p.CapDayBps = 500_000, 1_000_000
	}
	g := ledger.Genesis{
		Version: ledger.NewestRules, Name: clusterName, Brand: brand, Millis: uint64(now.UnixMilli()), Epoch: e,
		Chains: []ledger.ChainParam{
			{Name: ledger.Bitcoin, CAIP2: bitcoinCAIP2, Taproot: true, Start: bitcoinHeight, Final: bitcoinFinal, MinRate: satPerKVBMin, MaxRate: satPerKVBMax, BlockSubsidy: bitcoinReward, Float: fixed.New(poolCoins * poolCoinSats)},
			{Name: ledger.Ethereum, CAIP2: ethereumCAIP2, Start: ethereumHeight, Sweep: sweepDepth, MinRate: gwei, MaxRate: 20 * gwei, MinTip: gwei, Float: fixed.MustParse(floatWei)},
		},
		Wallets: []string{"icp:test", "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1"}, // a test's Internet Computer, and Solana's devnet
		Assets: []ledger.AssetParam{
			{ID: "btc", Symbol: "BTC", Decimals: 8, Chain: ledger.Bitcoin},
			{ID: "eth", Symbol: "ETH", Decimals: 18, Chain: ledger.Ethereum, Gas: 21_000},
			{ID: "usdt.eth", Symbol: "USDT", Decimals: 6, Chain: ledger.Ethereum, Token: token, Gas: tokenGas, Stable: true},
		},
		Pools:  []ledger.PoolParam{btc, eth, usdt},
		Params: p,
	}
	slices.SortFunc(g.Pools, func(a, b ledger.PoolParam) int { return cmp.Compare(a.Asset, b.Asset) })
	return g
}

// shortenDelays makes the effect of a vote visible within seconds. On a real cluster, users need
// days to leave.
func shortenDelays(p *ledger.Params) {
	p.BoostSeconds, p.OutageGraceSeconds = 10, 20
	p.AdmitSeconds, p.SeatSeconds, p.RollbackSeconds = 5, 30, 90
	p.LiftSeconds, p.SetSeconds, p.LowerSeconds, p.StepSeconds, p.SocialiseSeconds, p.ProposalSeconds = 5, 10, 20, 10, 10, 3_600
}

// slowdown is the factor by which a committee's ECDSA sessions take longer than those of four members. All members
// share one machine, and each verifies the proofs of all others.
func slowdown(members int) int { return max(1, members*members/16) }

// extendTries gives members that share one machine more time to make key shares. Four members reshare an ECDSA key in
// 80 seconds on two idle cores, so 15 minutes instead of 10 suffice on a machine that is ten times slower.
func extendTries(p *ledger.Params, members int) {
	p.TrySeconds = p.TrySeconds * 3 / 2 * uint64(slowdown(members))
	p.ReshareSeconds = p.ReshareSeconds * 3 / 2 * uint64(slowdown(members))
}

// pool has the curve and ratios of spec lending §13.
func pool(asset string, base, opt, s1, s2, rf, ltv, lt uint64) ledger.PoolParam {
	return ledger.PoolParam{
		Asset: asset, Base: base, Opt: opt, S1: s1, S2: s2, RF: rf, LTV: ltv, LT: lt, Bonus: 10_500, LiqFee: 1000,
	}
}

// nodeConfig is what differs from node to node.
func nodeConfig(dir string, peer, api, operator int, btc chainrpc.Bitcoin, ethURL, pricesURL string) config.Config {
	c := config.Config{
		Dir: dir, Listen: peerAddr(host.LoopbackIP, peer), API: host.Loopback(api), Operator: host.Loopback(operator),
		Chains: []config.ChainConfig{
			{Name: ledger.Bitcoin, URL: btc.URL, User: btc.User, Password: btc.Password},
			{Name: ledger.Ethereum, URL: ethURL},
		},
		// A call with X-Forwarded-For has the limits of that address, as coffer bench limits needs.
		Proxies:  []string{host.LoopbackIP},
		FeeEvery: config.Duration(feeEvery),
		// All nodes share the cores of one machine, where a needless election costs more than a slower failover.
		RaftMillis: 1500,
		// Nodes, chains and whoever tries them share one disk, which may be small, and on
		// a small file system of its own in chaos: it is to be filled to the end, and what
		// is slow is not refused.
		Disk: config.DiskLimits{LowMiB: 2, FullMiB: 1, SyncP99: config.Duration(5 * time.Second)},
	}
	c.Prices = VenueURLs(pricesURL)
	return c
}

// VenueURLs returns the addresses of a price feed's venues, as a configuration lists them.
func VenueURLs(pricesURL string) (urls []string) {
	for _, v := range Venues() {
		urls = append(urls, pricesURL+"/venue/"+v+"/{asset}")
	}
	return urls
}
