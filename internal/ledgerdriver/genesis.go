package ledgerdriver

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// The start time, networks and tokens of the test genesis.
const (
	StartMillis   = 1_700_000_000_000
	BitcoinCAIP2  = "bip122:0f9188f13cb7b2c71f2a335e3a4fc328"
	LitecoinCAIP2 = "bip122:530827f38f93b43ed12af0b3ad25a288"
	EthereumCAIP2 = "eip155:1337"
	SolanaCAIP2   = "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1"
	ICPCAIP2      = "icp:test"
	USDTContract  = "0x5FbDB2315678afecb367f032d93F642f64180aa3"
	USDCMint      = "EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v"
	USDCLedger    = "xevnm-gaaaa-aaaar-qafnq-cai"
)

// Genesis returns a test genesis with the assets btc, eth and usdt.eth. The caller adds four members.
func Genesis(pools ...ledger.PoolParam) ledger.Genesis {
	return ledger.Genesis{
		Version: ledger.NewestRules, Name: "coffer-test", Brand: "coffer.test", Millis: StartMillis,
		Epoch: ledger.Epoch{F: 1, M: 3, FactQuorum: 3}, Pools: pools, Params: ledger.DefaultParams(),
		Chains: []ledger.ChainParam{
			{Name: ledger.Bitcoin, CAIP2: BitcoinCAIP2, Final: 6, MinRate: 1_500, MaxRate: 20_000, BlockSubsidy: 320_000_000},
			{Name: ledger.Ethereum, CAIP2: EthereumCAIP2, Sweep: 2, MinRate: 1e9, MaxRate: 20e9, MinTip: 1e9, Float: fixed.New(10e18)},
		},
		Assets: []ledger.AssetParam{
			{ID: "btc", Symbol: "BTC", Decimals: 8, Chain: ledger.Bitcoin},
			{ID: "eth", Symbol: "ETH", Decimals: 18, Chain: ledger.Ethereum, Gas: 21_000},
			{ID: "usdt.eth", Symbol: "USDT", Decimals: 6, Chain: ledger.Ethereum, Token: USDTContract, Gas: 100_000, Stable: true},
		},
	}
}

// Pool returns p for an asset, with one minimum in base units for supplies, borrows and withdrawals.
func Pool(asset string, minimum uint64, p ledger.PoolParam) ledger.PoolParam {
	p.Asset, p.MinSupply, p.MinBorrow, p.MinWithdraw = asset, fixed.New(minimum), fixed.New(minimum), fixed.New(minimum)
	return p
}

// AddSolanaAndICP lists both chains, each with its own coin and USDC. Every new asset gets a copy of pool.
func AddSolanaAndICP(g *ledger.Genesis, pool ledger.PoolParam, solanaMaxRate, icpTokenFee uint64) {
	g.Chains = append(g.Chains,
		ledger.ChainParam{Name: ledger.ICP, CAIP2: ICPCAIP2, MinRate: 1, MaxRate: 1},
		ledger.ChainParam{Name: ledger.Solana, CAIP2: SolanaCAIP2, MinRate: 1, MaxRate: solanaMaxRate, MinTip: 1, Float: fixed.New(10_000_000_000)},
	)
	for _, a := range []ledger.AssetParam{
		{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ledger.ICP, Gas: 10_000},
		{ID: "sol", Symbol: "SOL", Decimals: 9, Chain: ledger.Solana},
		{ID: "usdc.icp", Symbol: "USDC", Decimals: 6, Chain: ledger.ICP, Token: USDCLedger, Gas: icpTokenFee, Stable: true},
		{ID: "usdc.sol", Symbol: "USDC", Decimals: 6, Chain: ledger.Solana, Token: USDCMint, Stable: true},
	} {
		pool.Asset = a.ID
		g.Assets, g.Pools = append(g.Assets, a), append(g.Pools, pool)
	}
	SortGenesis(g)
}

// Litecoin returns the parameters of Litecoin's regtest and of its coin.
func Litecoin() (ledger.ChainParam, ledger.AssetParam) {
	return ledger.ChainParam{Name: ledger.Litecoin, CAIP2: LitecoinCAIP2, Final: 24, MinRate: 10_000, MaxRate: 200_000, Taproot: true},
		ledger.AssetParam{ID: ledger.Litecoin, Symbol: "LTC", Decimals: 8, Chain: ledger.Litecoin}
}

// AddLitecoin lists Litecoin and its coin, which gets a copy of pool.
func AddLitecoin(g *ledger.Genesis, pool ledger.PoolParam) {
	chain, coin := Litecoin()
	pool.Asset = coin.ID
	g.Chains, g.Assets, g.Pools = append(g.Chains, chain), append(g.Assets, coin), append(g.Pools, pool)
	SortGenesis(g)
}

// SortGenesis sorts the chains, assets and pools in place, as the ledger requires.
func SortGenesis(g *ledger.Genesis) {
	slices.SortFunc(g.Chains, func(a, b ledger.ChainParam) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(g.Assets, func(a, b ledger.AssetParam) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(g.Pools, func(a, b ledger.PoolParam) int { return cmp.Compare(a.Asset, b.Asset) })
}
