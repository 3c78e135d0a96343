package core

import (
	"crypto/ed25519"
	"crypto/sha256"
	"flag"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	coreStart = 1_700_000_000_000 // ledger time at genesis
	coreToken = "0x5FbDB2315678afecb367f032d93F642f64180aa3"
	btcCAIP2  = "bip122:0f9188f13cb7b2c71f2a335e3a4fc328"
	ethCAIP2  = "eip155:1337"
	gweiCore  = 1_000_000_000
)

var etherCore = fixed.MustParse("10000000000000000000")

func seedOf(what string, i int) []byte {
	h := sha256.Sum256(fmt.Append(nil, "coffer/test/", what, "/", i))
	return h[:]
}

func memberKey(i int) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(seedOf("member", i)) }

func idOf(k ed25519.PrivateKey) MemberID { return MemberID(k.Public().(ed25519.PublicKey)) }

func coreMembers(count int) (keys []ed25519.PrivateKey, members []Member) {
	for i := range count {
		keys = append(keys, memberKey(i))
	}
	slices.SortFunc(keys, func(a, b ed25519.PrivateKey) int {
		x, y := idOf(a), idOf(b)
		return slices.Compare(x[:], y[:])
	})
	for i, k := range keys {
		members = append(members, Member{ID: idOf(k), Name: fmt.Sprint("node-", i+1), Operator: fmt.Sprint("operator-", i+1), Addr: fmt.Sprint("/ip4/127.0.0.1/tcp/", 4100+i)})
	}
	return keys, members
}

func coreGenesis() (Genesis, []ed25519.PrivateKey) {
	keys, members := coreMembers(4)
	pool := func(asset string, base, opt, s1, s2, rf, ltv, lt, least uint64) PoolParam {
		return PoolParam{
			Asset: asset, Base: base, Opt: opt, S1: s1, S2: s2, RF: rf, LTV: ltv, LT: lt, Bonus: 10_500, LiqFee: 1000,
			MinSupply: fixed.New(least), MinBorrow: fixed.New(least), MinWithdraw: fixed.New(least),
		}
	}
	return Genesis{
		Version: *rules, Name: "coffer-test", Brand: "coffer.test", Millis: coreStart,
		Epoch: Epoch{Members: members, F: 1, M: 3, FactQuorum: 3},
		Chains: []ChainParam{
			{Name: Bitcoin, CAIP2: btcCAIP2, Start: 100, Final: 6, MinRate: 1_500, MaxRate: 20_000, BlockSubsidy: 320_000_000},
			{Name: Ethereum, CAIP2: ethCAIP2, Sweep: 2, MinRate: gweiCore, MaxRate: 20 * gweiCore, MinTip: gweiCore, Float: etherCore},
		},
		Assets: []AssetParam{
			{ID: "btc", Symbol: "BTC", Decimals: 8, Chain: Bitcoin},
			{ID: "eth", Symbol: "ETH", Decimals: 18, Chain: Ethereum, Gas: 21_000},
			{ID: "usdt.eth", Symbol: "USDT", Decimals: 6, Chain: Ethereum, Token: coreToken, Gas: 100_000, Stable: true},
		},
		Pools: []PoolParam{
			pool("btc", 0, 4500, 400, 30_000, 2000, 7500, 8000, 5_100),
			pool("usdt.eth", 200, 9200, 700, 30_000, 1000, 6500, 7400, 1_000_000),
		},
		Params: DefaultParams(),
	}, keys
}

var rules = flag.Uint64("rules", NewestRules, "protocol version of the genesis that tests use")
