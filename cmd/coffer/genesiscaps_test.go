package main

import (
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/operation"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

func TestModelFloorsHaveSimilarValue(t *testing.T) {
	const floorUSD = 60_000 // As the model's comment states, with its prices.
	prices := map[string]float64{"BTC": 50_000, "ETH": 3_000, "SOL": 150, "ICP": 5, "USDT": 1, "USDC": 1}
	g, err := operation.MainNetworkModel()
	if err != nil {
		t.Fatal(err)
	}
	assets := map[string]ledger.AssetParam{}
	for _, a := range g.Assets {
		assets[a.ID] = a
	}
	for _, p := range g.Pools {
		a := assets[p.Asset]
		for _, floor := range []fixed.Int{p.CapHourFloor, p.CapDayFloor} {
			units, _ := strconv.ParseFloat(floor.String(), 64)
			if usd := units / math.Pow10(int(a.Decimals)) * prices[a.Symbol]; math.Abs(usd-floorUSD) > floorUSD/10 {
				t.Errorf("a floor of %s is worth $%.0f", p.Asset, usd)
			}
		}
	}
}

func TestSolanaMaxRateMustCoverRentBeforeVersion4(t *testing.T) {
	model, err := genesisCmd(t, "--networks", "solana")
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		version, maxRate uint64
		rejected         bool
	}{{3, 1_999_999, true}, {3, 2_000_000, false}, {4, 50_000, false}} {
		g, err := made(t, []byte(filled(model)))
		if err != nil {
			t.Fatal(err)
		}
		g.Version, g.Chains[0].MaxRate, g.Params.FloatDiscountBps = tc.version, tc.maxRate, 0
		for i := range g.Pools {
			g.Pools[i].CapHourFloor, g.Pools[i].CapDayFloor = fixed.Int{}, fixed.Int{}
		}
		if err := operation.CheckGenesis(g, "", ""); (err != nil) != tc.rejected || tc.rejected && !strings.Contains(err.Error(), "at least 2000000") {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}
