package stress

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/pricefile"
	"github.com/coffer-network/coffer/ledger"
)

const (
	// maxGwei is ten times the highest base fee that Ethereum has had. Higher values are probably wei.
	maxGwei = 100_000

	// maxRise bounds a price relative to its start, so that it fits the ledger's reports.
	maxRise = 1_000

	timeLayout = "2006-01-02 15:04"
)

// curve gives a value for each moment of a run.
type curve func(elapsed time.Duration) float64

// market is everything that happens outside the cluster during a run.
type market struct {
	description string
	duration    time.Duration
	assets      assetList        // all that have a pool
	moving      assetList        // those whose price changes
	collateral  assetList        // those that back the loans
	relative    map[*asset]curve // prices of the moving assets, relative to the start
	gwei        curve
	outage      period
	bankRun     period
	notes       []string
}

// price returns an asset's price in USD.
func (m *market) price(a *asset, elapsed time.Duration) float64 {
	if relative, moves := m.relative[a]; moves {
		return a.startPrice * relative(elapsed)
	}
	return a.startPrice
}

// newMarket combines the scenario and the files of a configuration.
func newMarket(cfg Config, assets assetList, borrowed *asset) (*market, error) {
	var scenario Scenario
	if cfg.Scenario != "" || len(cfg.Prices) == 0 {
		var err error
		if scenario, err = FindScenario(cmp.Or(cfg.Scenario, DefaultScenario)); err != nil {
			return nil, err
		}
	}
	m := &market{
		assets: assets, relative: map[*asset]curve{}, outage: scenario.outage, bankRun: scenario.bankRun,
		collateral: assets.where(func(a *asset) bool { return a != borrowed && a.isCollateral() }),
		gwei:       func(time.Duration) float64 { return calmGwei },
	}
	if len(m.collateral) == 0 {
		return nil, fmt.Errorf("no pool other than %s has an LTV limit above 0, so nothing can back a loan: choose another asset with --borrow", borrowed.ID)
	}
	if scenario.gwei != nil {
		m.gwei = scenario.gwei.at
	}
	start, err := m.choosePeriod(cfg, scenario)
	if err != nil {
		return nil, err
	}
	if len(cfg.Prices) > 0 {
		err = m.usePriceFiles(cfg.Prices, scenario, start, borrowed)
	} else {
		err = m.useScenarioPrices(scenario, borrowed)
	}
	if err == nil && cfg.Gas != nil {
		err = m.useGasFile(cfg.Gas, start)
	}
	m.moving = assets.where(func(a *asset) bool { return m.relative[a] != nil })
	onEthereum := func(a *asset) bool { return a.Chain == ledger.Ethereum }
	if (cfg.Gas != nil || scenario.gwei != nil) && !onEthereum(borrowed) && !slices.ContainsFunc(m.collateral, onEthereum) {
		m.notes = append(m.notes, "Gas prices have no effect, because the book has no asset on Ethereum.")
	}
	return m, err
}

// choosePeriod sets the duration of the run, and returns the time in the files at which it starts.
func (m *market) choosePeriod(cfg Config, scenario Scenario) (start time.Time, err error) {
	var files []*pricefile.Series
	for _, history := range cfg.Prices {
		files = append(files, history.Series)
	}
	if cfg.Gas != nil {
		files = append(files, cfg.Gas)
	}
	if len(files) == 0 {
		m.duration = cmp.Or(cfg.Duration, scenario.duration)
		if !cfg.From.IsZero() {
			return start, errors.New("--from selects a part of the files, so it needs --prices or --gas")
		}
		return start, checkDuration(m.duration)
	}

	latest := slices.MaxFunc(files, func(a, b *pricefile.Series) int { return a.Start().Compare(b.Start()) })
	shortest := slices.MinFunc(files, func(a, b *pricefile.Series) int { return a.End().Compare(b.End()) })
	if !latest.Start().Before(shortest.End()) {
		return start, fmt.Errorf("the files have no period in common: %s, but %s", coverage(shortest), coverage(latest))
	}
	if start = cfg.From; start.IsZero() {
		start = latest.Start()
	}
	available := shortest.End().Sub(start)
	switch m.duration = cfg.Duration; {
	case start.Before(latest.Start()):
		return start, fmt.Errorf("--from is too early: %s", coverage(latest))
	case available <= 0:
		return start, fmt.Errorf("--from is too late: %s", coverage(shortest))
	case m.duration > available:
		return start, fmt.Errorf("--duration is too long: %s", coverage(shortest))
	case m.duration == 0 && len(cfg.Prices) == 0:
		m.duration = min(available, scenario.duration)
	case m.duration == 0:
		m.duration = available
		if slices.ContainsFunc(files, func(s *pricefile.Series) bool { return s.End().Sub(s.Start()) > 2*available }) && cfg.From.IsZero() {
			m.notes = append(m.notes, "The run covers only the period that all files have in common.")
		}
	}
	for _, s := range files {
		if at, gap := s.LongestGap(start, start.Add(m.duration)); gap > 0 {
			m.notes = append(m.notes, fmt.Sprintf("%s has no rows for %s from %s UTC, so the last value was kept.", filepath.Base(s.Name), span(gap.Minutes()), at.Format(timeLayout)))
		}
	}
	return start, checkDuration(m.duration)
}

func coverage(s *pricefile.Series) string {
	return fmt.Sprintf("%s covers %s to %s UTC", s.Name, s.Start().Format(timeLayout), s.End().Format(timeLayout))
}

func checkDuration(d time.Duration) error {
	switch {
	case d > MaxDuration:
		return fmt.Errorf("the run would cover %s, but the limit is %s: select a part with --from and --duration", span(d.Minutes()), span(MaxDuration.Minutes()))
	case d < time.Minute:
		return fmt.Errorf("the run would cover %s, but it needs at least one minute", d)
	}
	return nil
}

func (m *market) useScenarioPrices(scenario Scenario, borrowed *asset) error {
	m.description = fmt.Sprintf("Scenario %s. %s", scenario.Name, scenario.Summary)
	m.collateral = m.collateral.where(func(a *asset) bool { return a.Stable == scenario.stablecoins })
	if len(m.collateral) == 0 {
		kind := "a volatile asset"
		if scenario.stablecoins {
			kind = "a stablecoin"
		}
		return fmt.Errorf("the scenario %s needs %s as collateral, but the genesis has none besides the borrowed %s: choose another asset with --borrow, or another scenario", scenario.Name, kind, borrowed.ID)
	}
	for _, a := range m.collateral {
		m.relative[a] = scenario.prices.at
	}
	return nil
}

// usePriceFiles rebases each history to its asset's start price. The assets with a history back the
// loans. If only the borrowed asset has one, all others do.
func (m *market) usePriceFiles(histories []PriceHistory, scenario Scenario, start time.Time, borrowed *asset) error {
	if scenario.Name != "" && scenario.onlyMovesPrices() {
		return fmt.Errorf("the scenario %s consists only of prices, which --prices would replace: omit one of the two", scenario.Name)
	}
	var sources []string
	for _, history := range histories {
		a, err := m.assets.find(history.Asset)
		switch {
		case err != nil:
			return fmt.Errorf("--prices: %w", err)
		case m.relative[a] != nil:
			return fmt.Errorf("--prices names %s twice: join the files, or omit one", a.ID)
		case a != borrowed && !a.isCollateral():
			return fmt.Errorf("--prices names %s, which cannot back a loan because its LTV limit is 0", a.ID)
		}
		// Each candle passes through the extreme that harms the loans.
		series, extreme := history.Series, pricefile.Low
		if a == borrowed {
			extreme = pricefile.High
		}
		first := series.At(start, extreme)
		m.relative[a] = func(elapsed time.Duration) float64 { return series.At(start.Add(elapsed), extreme) / first }
		if at, rise := m.highest(m.relative[a]); rise > maxRise {
			return fmt.Errorf("%s: the price at %s UTC is more than %d times the first one: check the file's units", series.Name, start.Add(at).Format(timeLayout), maxRise)
		}
		sources = append(sources, fmt.Sprintf("%s from %s", a.ID, filepath.Base(series.Name)))
	}
	if named := m.collateral.where(func(a *asset) bool { return m.relative[a] != nil }); len(named) > 0 {
		m.collateral = named
	}
	slices.Sort(sources)
	m.description = fmt.Sprintf("Prices of %s, starting at %s UTC.", strings.Join(sources, ", "), start.Format(timeLayout))
	if scenario.Name != "" {
		m.description += fmt.Sprintf(" Other events are those of the scenario %s.", scenario.Name)
	}
	return nil
}

func (m *market) useGasFile(series *pricefile.Series, start time.Time) error {
	m.gwei = func(elapsed time.Duration) float64 { return series.At(start.Add(elapsed), pricefile.High) }
	m.description += fmt.Sprintf(" Gas prices from %s.", filepath.Base(series.Name))
	if at, gwei := m.highest(m.gwei); gwei > maxGwei {
		return fmt.Errorf("%s: the gas price at %s UTC is %s gwei, but the limit is %s: if the file is in wei, put \"wei\" in the column's header",
			series.Name, start.Add(at).Format(timeLayout), grouped(gwei), grouped(maxGwei))
	}
	return nil
}

// highest returns the highest value of a curve during the run, and when it occurs.
func (m *market) highest(c curve) (at time.Duration, value float64) {
	for elapsed := time.Duration(0); elapsed <= m.duration; elapsed += roundLength {
		if v := c(elapsed); v > value {
			at, value = elapsed, v
		}
	}
	return at, value
}
