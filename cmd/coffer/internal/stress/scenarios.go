package stress

import (
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger/address/typed"
)

// DefaultScenario runs if neither a scenario nor a price file is given.
const DefaultScenario = "crash"

// Scenario is a synthetic market.
type Scenario struct {
	Name    string
	Summary string

	duration    time.Duration
	prices      path // of the collateral, relative to the start
	stablecoins bool // The collateral is stablecoins instead of volatile assets.
	gwei        path
	outage      period // of the price feeds
	bankRun     period
}

// path is a value that moves in straight lines between points, and keeps its last value.
type path []struct{ minute, value float64 }

func (p path) at(elapsed time.Duration) float64 {
	now := elapsed.Minutes()
	for i := 1; i < len(p); i++ {
		if from, to := p[i-1], p[i]; now < to.minute {
			return from.value + (to.value-from.value)*(now-from.minute)/(to.minute-from.minute)
		}
	}
	return p[len(p)-1].value
}

// period is a part of a run, without its end.
type period struct{ from, to time.Duration }

func (p period) contains(elapsed time.Duration) bool { return p.from <= elapsed && elapsed < p.to }

// decline is the fall of the scenarios that test something other than prices.
var decline = path{{0, 1}, {10, 1}, {130, 0.7}}

// Scenarios lists the built-in scenarios.
var Scenarios = []Scenario{
	{
		Name: "crash", Summary: "Collateral falls 50% in four hours, in two waves, and recovers a little.",
		duration: 8 * time.Hour, prices: path{{0, 1}, {10, 1}, {70, 0.78}, {160, 0.8}, {220, 0.62}, {250, 0.5}, {330, 0.6}},
	},
	{
		Name: "flash-low", Summary: "Collateral falls 60% in one minute, and is back five minutes later.",
		duration: 2 * time.Hour, prices: path{{0, 1}, {10, 1}, {11, 0.4}, {15, 0.4}, {16, 1}},
	},
	{
		Name: "lost-peg", Summary: "Stablecoin collateral falls to 0.70 USD in two hours and stays there.",
		duration: 6 * time.Hour, prices: decline, stablecoins: true,
	},
	{
		Name: "gas-spike", Summary: "Collateral falls 30% in two hours, while gas costs up to 1,500 gwei.",
		duration: 6 * time.Hour, prices: decline, gwei: path{{0, calmGwei}, {10, calmGwei}, {40, 1_500}, {160, 1_500}, {280, 50}},
	},
	{
		Name: "outage", Summary: "Collateral falls 30% in two hours, and price feeds fail for the first hour.",
		duration: 6 * time.Hour, prices: decline, outage: period{10 * time.Minute, 70 * time.Minute},
	},
	{
		Name: "bank-run", Summary: "Collateral falls 30% in two hours, and all lenders try to withdraw.",
		duration: 6 * time.Hour, prices: decline, bankRun: period{10 * time.Minute, MaxDuration},
	},
}

// onlyMovesPrices reports whether price files would leave nothing of the scenario.
func (s Scenario) onlyMovesPrices() bool {
	return s.gwei == nil && s.outage == period{} && s.bankRun == period{}
}

// FindScenario returns a scenario by its name. Case, spaces and hyphens do not matter.
func FindScenario(name string) (Scenario, error) {
	letters := strings.NewReplacer(" ", "", "-", "", "_", "")
	var names []string
	for _, s := range Scenarios {
		if strings.EqualFold(letters.Replace(typed.Clean(name)), letters.Replace(s.Name)) {
			return s, nil
		}
		names = append(names, s.Name)
	}
	return Scenario{}, fmt.Errorf("there is no scenario %s: choose one of %s", typed.Shown(name), strings.Join(names, ", "))
}
