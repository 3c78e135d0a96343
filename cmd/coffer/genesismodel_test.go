package main

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/operation"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/config"
)

var leftOpen = regexp.MustCompile(`'<[^>]*>'`)

// filled returns a model with every placeholder filled in.
func filled(model string) string {
	n := 0
	return leftOpen.ReplaceAllStringFunc(model, func(what string) string {
		n++
		switch {
		case strings.Contains(what, "node init"):
			return fmt.Sprintf("'%064x'", n)
		case strings.Contains(what, "height"):
			return "1000"
		case strings.Contains(what, "/tcp/"):
			return fmt.Sprintf("'/ip4/10.0.0.%d/tcp/7101'", n)
		case strings.Contains(what, "symbol of the native coin in lowercase"):
			return "'pol.polygon'"
		case strings.Contains(what, "symbol"):
			return "'POL'"
		case strings.Contains(what, "contract"):
			return "'0x71C7656EC7ab88b098defB751B7401B5f6d8976F'"
		}
		return fmt.Sprintf("'operator %d'", n)
	})
}

// A model is meant for production. No placeholder is accepted as a value, and a completed model has the
// delays of the specifications and effective caps.
func TestGenesisModels(t *testing.T) {
	for networks, chains := range map[string]string{
		"signet,sepolia":                      "bip122:00000008819873e925422c1ff0f99f7c eip155:11155111",
		"Hoodi, Testnet4":                     "bip122:00000000da84f2bafbbc53dee25a72ae eip155:560048",
		"ETHEREUM\u00a0":                      "eip155:1",
		"signet,sepolia,devnet":               "bip122:00000008819873e925422c1ff0f99f7c eip155:11155111 solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1",
		"ICP":                                 "icp:mainnet",
		"bitcoin,ethereum,solana-mainnet,icp": "bip122:000000000019d6689c085ae165831e93 eip155:1 icp:mainnet solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp",
		" bitcoin ethereum":                   "bip122:000000000019d6689c085ae165831e93 eip155:1",
	} {
		model := genesisOutput(t, "--networks", networks)
		if real := strings.HasSuffix(chains, "eip155:1") || strings.Contains(chains, "icp:mainnet"); strings.Contains(model, "not audited") != real {
			t.Errorf("%s: whoever puts in coins that are worth something is to be warned, and nobody else", networks)
		}
		file := tempFile(t, "genesis.toml", model)
		_, err := genesisCmd(t, "--from", file, "--check")
		for _, open := range leftOpen.FindAllString(model, -1) {
			if err == nil || !strings.Contains(err.Error(), "replace the placeholder "+strings.Trim(open, "'")) {
				t.Errorf("%s: %s is not named: %v", networks, open, err)
			}
		}
		g, err := made(t, filled(model))
		if err != nil {
			t.Fatalf("%s: %v", networks, err)
		}
		var on []string
		for _, c := range g.Chains {
			on = append(on, c.CAIP2)
		}
		if strings.Join(on, " ") != chains {
			t.Errorf("%s: on %v", networks, on)
		}
		checkNewSettingsSuffice(t, g)
		want := ledger.DefaultParams()
		want.TargetHF = fixed.MustParse("1100000000000000000")
		want.OutageGraceSeconds, want.FloatDiscountBps = 7_200, 100
		if fmt.Sprintf("%+v", g.Params) != fmt.Sprintf("%+v", want) {
			t.Errorf("%s: parameters\n%+v, want those of the specifications\n%+v", networks, g.Params, want)
		}
		for _, p := range g.Pools {
			if p.CapHourBps != ledger.DefaultCapHourBps || p.CapDayBps != ledger.DefaultCapDayBps || p.SupplyCap.IsZero() || p.BorrowCap.IsZero() {
				t.Errorf("%s: pool %s has no caps: %+v", networks, p.Asset, p)
			}
		}
	}
}

// checkNewSettingsSuffice checks that a new node.toml, with its commented chains enabled, has an
// endpoint for every chain of g and enough price venues for every asset.
func checkNewSettingsSuffice(t *testing.T, g ledger.Genesis) {
	t.Helper()
	dir := t.TempDir()
	if _, err := config.Init(dir); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "node.toml")
	writeFile(t, file, regexp.MustCompile(`# (\[\[chain\]\]\n)# (.*\n)# `).ReplaceAllString(readFile(t, file), "$1$2"))
	cfg, err := config.Load(dir)
	if err == nil {
		err = cfg.Validate(g)
	}
	if err != nil {
		t.Errorf("%s: %v", g.Name, err)
	}
}

// The check describes the genesis in words, and writes no file.
func TestGenesisCheckSaysHowFastMoneyLeaves(t *testing.T) {
	model := genesisOutput(t, "--networks", "signet,sepolia")
	dir := t.TempDir()
	file := filepath.Join(dir, "genesis.toml")
	writeFile(t, file, filled(model))
	said := genesisOutput(t, "--from", file, "--check")
	for _, want := range []string{
		"btc: payouts may take " + cli.Bps(500) + " of custody per hour and " + cli.Bps(2_000) + " of custody per day\n",
		"floors: 1.20 BTC per hour and 1.20 BTC per day",
		"in 24 hours, up to 120,000.00 USDT can leave a small pool",
		"in 24 hours, at most 2.00 BTC can leave a pool that holds its supply cap of 2.00 BTC",
		"paying out half of custody takes at least 36 hours once the shares exceed the floors",
		"fee rate from 1.50 sat/vB to 200.00 sat/vB",
		"take effect 2 days after the vote, lower ratios after 7 days",
		"chain    btc on signet",
		`operated by "operator 2"`,
		"asset    btc: BTC with 8 decimals, the native coin of btc\n",
		"asset    usdt.eth: USDT with 6 decimals",
		"contract 0xaA8E23Fb1079EA71e0a56F48a2aA51851D8433D0",
	} {
		if !strings.Contains(said, want) {
			t.Errorf("%q is not said:\n%s", want, said)
		}
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("written: %v, %v", files, err)
	}
}

func TestNetworksThatMakeNoCluster(t *testing.T) {
	for networks, cause := range map[string]string{
		"singet,sepolia":  "did you mean signet?",
		"mainnet":         "bitcoin, ethereum, solana, icp and litecoin",
		"holesky":         "sepolia, hoodi",
		"":                "expected at most one network",
		"signet,testnet4": "only one network of each chain",
		"signet,signet":   "only one network of each chain",
		"devnet,icp":      "worthless test coins",
		"bitcoin,sepolia": "worthless test coins",
		"signet,\x1b[2Jx": `\x1b`,
	} {
		if out, err := genesisCmd(t, "--networks", networks); err == nil || !strings.Contains(err.Error(), cause) || out != "" {
			t.Errorf("%q: %v, want %q; printed %.40q", networks, err, cause, out)
		}
	}
}

func TestModelFloorsHaveSimilarValue(t *testing.T) {
	const floorUSD = 60_000 // As the model's comment states, with its prices.
	prices := map[string]float64{"BTC": 50_000, "ETH": 3_000, "SOL": 150, "ICP": 5, "USDT": 1, "USDC": 1}
	prices["LTC"] = 2 * 100 // Its floors are half as high.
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
