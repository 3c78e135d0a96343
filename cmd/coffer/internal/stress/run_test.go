package stress

import (
	"bytes"
	"context"
	"errors"
	"math"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/pricefile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// smallConfig has a few loans on a cluster with one chain and three members, which runs quickly.
func smallConfig() Config {
	pool := func(asset, supplyCap, least string) ledger.PoolParam {
		return ledger.PoolParam{
			Asset: asset, Opt: 9_000, S1: 500, S2: 30_000, RF: 1_000, LTV: 6_500, LT: 7_400, Bonus: 10_500, LiqFee: 1_000,
			SupplyCap: fixed.MustParse(supplyCap), MinSupply: fixed.MustParse(least), MinBorrow: fixed.MustParse(least), MinWithdraw: fixed.MustParse(least),
			CapHourBps: 500, CapDayBps: 2_000,
		}
	}
	return Config{Loans: 12, CapitalBps: 10_000, Debt: 20_000, Duration: 30 * time.Minute, Genesis: ledger.Genesis{
		Version: ledger.NewestRules, Brand: "Coffer", Params: ledger.DefaultParams(),
		Epoch: ledger.Epoch{Members: make([]ledger.Member, 3), M: 2, FactQuorum: 2},
		Chains: []ledger.ChainParam{
			{Name: ledger.Ethereum, CAIP2: "eip155:1337", Sweep: 12, MinRate: 1e6, MaxRate: 100e9, MinTip: 1e6, Float: fixed.New(1e18)},
		},
		Assets: []ledger.AssetParam{
			{ID: "eth", Symbol: "ETH", Decimals: 18, Chain: ledger.Ethereum, Gas: 21_000},
			{ID: "usda.eth", Symbol: "USDA", Decimals: 6, Chain: ledger.Ethereum, Gas: 100_000, Stable: true, Token: "0x1111111111111111111111111111111111111111"},
			{ID: "usdb.eth", Symbol: "USDB", Decimals: 6, Chain: ledger.Ethereum, Gas: 100_000, Stable: true, Token: "0x2222222222222222222222222222222222222222"},
		},
		Pools: []ledger.PoolParam{
			pool("eth", "50000000000000000000", "5000000000000000"), pool("usda.eth", "200000000000", "10000000"), pool("usdb.eth", "200000000000", "10000000"),
		},
	}}
}

func mustRun(t *testing.T, cfg Config) *Result {
	t.Helper()
	result, err := Run(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func history(t *testing.T, asset, name, text string) PriceHistory {
	t.Helper()
	series, err := pricefile.Parse(name, []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return PriceHistory{Asset: asset, Series: series}
}

// halving is a price that halves after ten minutes and stays there.
const halving = "2024-08-05 00:00,100\n2024-08-05 00:10,50\n2024-08-05 00:20,50\n"

func TestScenariosShowTheirEffects(t *testing.T) {
	tests := map[string]struct {
		duration   time.Duration
		capitalBps uint64
		shows      func(*Result) bool
	}{
		"crash": {70 * time.Minute, 100, func(r *Result) bool {
			return r.MinutesByCause[causeCapital] > 10 && r.UnhealthyLoans > 0 && r.DeepestFallBps["eth"] > 2_100
		}},
		"flash-low": {30 * time.Minute, 0, func(r *Result) bool {
			return r.MinutesByCause[causeSuspect] > 0 && r.PeakBadDebtBps > 0 && r.BadDebtBps == 0 && r.UnhealthyLoans == 0
		}},
		"lost-peg": {time.Hour, 10_000, func(r *Result) bool {
			return reflect.DeepEqual(r.Collateral, []string{"usdb.eth"}) && r.LiquidatedLoans > 0 && r.BorrowerLossBps > 0 && r.BadDebtBps == 0
		}},
		"gas-spike": {100 * time.Minute, 10_000, func(r *Result) bool {
			return r.LenderWaits.LongestUnpaidMinutes > 30 && r.LiquidatorWaits.Unpaid > 0
		}},
		"outage": {80 * time.Minute, 10_000, func(r *Result) bool {
			return r.MinutesByCause[causeNoPrice] > 30 && r.MinutesByCause[causeGrace] > 5
		}},
		"bank-run": {time.Hour, 10_000, func(r *Result) bool {
			return r.LenderWaits.Unpaid >= lenderCount/2 && r.LenderWaits.UnpaidUSD > r.DebtUSD && r.LenderWaits.LongestUnpaidMinutes > 45
		}},
	}
	for _, scenario := range Scenarios {
		t.Run(scenario.Name, func(t *testing.T) {
			t.Parallel()
			test, cfg := tests[scenario.Name], smallConfig()
			cfg.Scenario, cfg.Duration, cfg.CapitalBps = scenario.Name, test.duration, test.capitalBps
			if result := mustRun(t, cfg); !test.shows(result) {
				result.timeline = nil
				t.Errorf("unexpected result: %+v", result)
			}
		})
	}
}

func TestCalmMarketCausesNoLoss(t *testing.T) {
	cfg := smallConfig()
	cfg.Prices = []PriceHistory{history(t, "ETH", "flat.csv", "2024-08-05 00:00,7\n2024-08-05 00:15,7\n")}
	r := mustRun(t, cfg)
	if r.PeakBadDebtBps+r.BorrowerLossBps+r.RepaidBps != 0 || r.MinutesWithoutLiquidations != 0 || r.Offers == 0 || r.LenderWaits.Paid != 1 || r.LenderWaits.LongestMinutes > 7 {
		r.timeline = nil
		t.Errorf("unexpected result: %+v", r)
	}
}

// After a price has halved, the bad debt follows from the book alone. Without a liquidator, it is the
// debt above collateral. With one, the ledger books that and the bonus.
func TestBadDebtMatchesTheBook(t *testing.T) {
	for capitalBps, bonus := range map[uint64]float64{0: 1, 10_000: 1.05} {
		cfg := smallConfig()
		cfg.CapitalBps, cfg.Prices = capitalBps, []PriceHistory{history(t, "eth", "eth.csv", halving)}
		cfg.Genesis.Params.FreezeDeficitBps = 0
		r, err := newRun(cfg)
		if err != nil {
			t.Fatal(err)
		}
		var want float64
		for _, l := range r.book.loans {
			want += max(0, l.startDebt*(1-l.startHealth/0.74/2/bonus))
			l.hasOffer = false
		}
		result, err := r.complete(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		got, other := result.UnbackedUSD, result.BookedUSD
		if capitalBps > 0 {
			got, other = other, got
			if loss := 0.05 * float64(result.RepaidBps); math.Abs(float64(result.BorrowerLossBps)-loss) > 1 {
				t.Errorf("borrowers lost %d bps, want the bonus of %.1f", result.BorrowerLossBps, loss)
			}
		}
		if math.Abs(got-want) > 2 || other != 0 || math.Abs(float64(result.BadDebtBps)-want/2) > 2 {
			t.Errorf("capital of %d bps: booked %.2f, unbacked %.2f, %d bps; want %.2f USD", capitalBps, result.BookedUSD, result.UnbackedUSD, result.BadDebtBps, want)
		}
	}
}

func TestLiquidatorRecyclesItsCapital(t *testing.T) {
	cfg := smallConfig()
	cfg.Loans, cfg.CapitalBps, cfg.Debt, cfg.Duration = 40, 500, 10_000, 2*time.Hour
	if r := mustRun(t, cfg); r.RepaidBps < 2*500 || r.LiquidatorWaits.Paid == 0 {
		t.Errorf("a capital of 500 bps repaid %d bps after %d withdrawals", r.RepaidBps, r.LiquidatorWaits.Paid)
	}
}

func TestResultDependsOnlyOnTheInputs(t *testing.T) {
	cfg := smallConfig()
	cfg.Prices = []PriceHistory{history(t, "eth", "eth.csv", halving)}
	first := mustRun(t, cfg)

	// Neither the identity of the cluster nor the shortcut around state roots may change the result.
	cfg.Genesis.Name, cfg.Genesis.Millis = "other", 5
	r, err := newRun(cfg)
	if err != nil {
		t.Fatal(err)
	}
	r.hashing = true
	if second, err := r.complete(t.Context(), cfg); err != nil || !reflect.DeepEqual(first, second) {
		t.Errorf("a run through ExecuteWith has another result (%v)", err)
	}

	cfg.Seed++
	if mustRun(t, cfg).BadDebtUSD == first.BadDebtUSD {
		t.Error("another seed has the same bad debt")
	}
}

func TestOtherGeneses(t *testing.T) {
	changes := map[string]func(*Config){
		"seven members": func(c *Config) {
			c.Genesis.Epoch = ledger.Epoch{Members: make([]ledger.Member, 7), F: 2, M: 5, FactQuorum: 5}
		},
		"borrowed ether":    func(c *Config) { c.Borrow, c.Debt, c.Prices[0].Asset = "eth", 5, "usda" },
		"slow price rounds": func(c *Config) { c.Genesis.Params.RoundSeconds = 60 },
		"cover limits":      func(c *Config) { c.Genesis.Params.TheftCoverBps, c.Genesis.Params.LossCoverBps = 12_500, 500 },
		"unknown token":     func(c *Config) { c.Genesis.Assets[2].Stable, c.Prices[0].Asset = false, "usdb" },
		"small caps":        func(c *Config) { c.Debt, c.Genesis.Pools[0].SupplyCap = 0, fixed.New(5e18) },
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := smallConfig()
			cfg.Prices, cfg.Duration = []PriceHistory{history(t, "eth", "eth.csv", halving)}, 15*time.Minute
			change(&cfg)
			if r := mustRun(t, cfg); r.LiquidatedLoans == 0 || r.BadDebtBps == 0 {
				t.Errorf("%d loans were liquidated, and bad debt is %d bps", r.LiquidatedLoans, r.BadDebtBps)
			}
		})
	}
}

func TestAnOldGenesisRunsUnderTheNewestRules(t *testing.T) {
	cfg := smallConfig()
	cfg.Prices, cfg.Duration = []PriceHistory{history(t, "eth", "eth.csv", halving)}, 15*time.Minute
	cfg.Genesis.Version = ledger.FirstRules
	p := &cfg.Genesis.Pools[1]
	p.Base, p.Opt, p.S1, p.S2 = 200, 9200, 700, 30_000
	r, err := newRun(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if pool, _ := r.state.Pools.Get(p.Asset); pool.Param.S2 != 2700 {
		t.Errorf("%s has the slope %d", p.Asset, pool.Param.S2)
	}
	if result, err := r.complete(t.Context(), cfg); err != nil || result.ProtocolVersion != ledger.NewestRules {
		t.Errorf("%+v: %v", result, err)
	}
}

func TestImpossibleRunsAreExplained(t *testing.T) {
	eth := history(t, "eth", "eth.csv", halving)
	for want, change := range map[string]func(*Config){
		"fewer than two pools":                   func(c *Config) { c.Genesis.Pools = c.Genesis.Pools[:1] },
		"install a newer release":                func(c *Config) { c.Genesis.Version++ },
		"needs a stablecoin as collateral":       func(c *Config) { c.Scenario, c.Genesis.Pools = "lost peg", c.Genesis.Pools[:2] },
		"does not fit the supply cap of usda":    func(c *Config) { c.Debt = 150_000 },
		"choose one of eth, usda.eth, usdb.eth":  func(c *Config) { c.Prices = []PriceHistory{{"doge", eth.Series}} },
		"names eth twice":                        func(c *Config) { c.Prices = []PriceHistory{eth, eth} },
		"--prices would replace":                 func(c *Config) { c.Scenario, c.Prices = "crash", []PriceHistory{eth} },
		"eth.csv covers 2024-08-05 00:00 to":     func(c *Config) { c.Prices, c.Duration = []PriceHistory{eth}, time.Hour },
		"--from selects a part of the files, so": func(c *Config) { c.From = eth.Series.Start() },
		"no period in common": func(c *Config) {
			c.Prices, c.Gas = []PriceHistory{eth}, history(t, "", "gas.csv", "2020-03-12,1\n2020-03-13,1\n").Series
		},
		"but the limit is 7 days": func(c *Config) {
			c.Prices, c.Duration = []PriceHistory{history(t, "eth", "eth.csv", "2024-01-01,1\n2024-02-01,1\n")}, 0
		},
		"if the file is in wei": func(c *Config) { c.Gas = history(t, "", "gas.csv", "2020-03-12,9000000\n2020-03-13,1\n").Series },
	} {
		cfg := smallConfig()
		change(&cfg)
		if _, err := Run(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestRunStopsWhenCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cfg := smallConfig()
	cfg.Duration, cfg.Progress = MaxDuration, func(time.Duration, time.Duration) { cancel() }
	if _, err := Run(ctx, cfg); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestReportsEscapeFileNames(t *testing.T) {
	cfg := smallConfig()
	cfg.GenesisName, cfg.Prices = "\x1b[2J<i>.toml", []PriceHistory{history(t, "eth", "<script>&.csv", halving)}
	result := mustRun(t, cfg)
	var page, text bytes.Buffer
	if err := errors.Join(result.WriteHTML(&page), result.WriteText(&text)); err != nil {
		t.Fatal(err)
	}
	if found := regexp.MustCompile(`<script|<i>|<link|<img|src=|href=|url\(|@import|https?:|NaN|Inf|Zgotmpl`).FindString(page.String()); found != "" {
		t.Errorf("the page contains %s", found)
	}
	for _, want := range []string{"&lt;script&gt;&amp;.csv", percent(result.BadDebtBps), `<polyline class="color1" points="0.0,`} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page lacks %s", want)
		}
	}
	if strings.Contains(text.String(), "\x1b") {
		t.Error("the text contains a control character")
	}
}

func TestChartsKeepABriefLow(t *testing.T) {
	timeline := make([]sample, 24*hourRounds)
	for i := range timeline {
		timeline[i] = sample{elapsed: time.Duration(i) * roundLength, gwei: 100}
	}
	timeline[1_001].gwei = 0
	c := newChart("", "", timeline, measure{"", func(s sample) float64 { return s.gwei }})
	if points := c.Lines[0].Points; !strings.Contains(points, ",170.0 ") || strings.Count(points, " ") > 2*plotWidth {
		t.Errorf("the line lacks the low or has too many points: %.80s", points)
	}
}
