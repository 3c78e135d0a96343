package client

import (
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger/address/typed"
)

// Level is a health factor below which an account is warned, in basis points: 12000 is 1.2.
// The zero Level means that the account is below none.
type Level uint64

// Levels are warning levels in descending order.
type Levels []Level

const (
	levelDecimals = 4
	// LiquidationLevel is the health factor below which anybody may liquidate.
	LiquidationLevel Level = 10_000
	maxLevel               = 100 * LiquidationLevel
	maxLevels              = 8
	// recoveryPercent is how far the health factor must rise above a level before its warning
	// ends. It exceeds the usual movement between price rounds, and is less than the gap
	// between the default levels 1 and 1.05.
	recoveryPercent = 3
)

// DefaultLevels returns 1.5, 1.2, 1.05 and 1.
func DefaultLevels() Levels { return Levels{15_000, 12_000, 10_500, LiquidationLevel} }

// ParseLevels reads health factors separated by commas or spaces, in any order. The word
// "none" yields an empty list.
func ParseLevels(text string) (Levels, error) {
	levels := Levels{}
	if strings.EqualFold(typed.Clean(text), "none") {
		return levels, nil
	}
	words := strings.Fields(strings.ReplaceAll(text, ",", " "))
	if len(words) == 0 || len(words) > maxLevels {
		return nil, fmt.Errorf("levels: expected 1 to %d health factors such as %s, or none", maxLevels, DefaultLevels())
	}
	for _, word := range words {
		whole, fraction, _ := strings.Cut(word, ".")
		n, err := strconv.ParseUint(whole+fraction+strings.Repeat("0", max(levelDecimals-len(fraction), 0)), 10, 64)
		if err != nil || len(fraction) > levelDecimals || Level(n) < LiquidationLevel || Level(n) > maxLevel {
			return nil, fmt.Errorf("level %s: expected a health factor from 1 to %s, written with a decimal point and at most %d decimals, such as 1.25",
				typed.Shown(word), maxLevel, levelDecimals)
		}
		levels = append(levels, Level(n))
	}
	slices.Sort(levels)
	slices.Reverse(levels)
	return slices.Compact(levels), nil
}

// String writes the level as a health factor.
func (l Level) String() string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%04d", l/LiquidationLevel, l%LiquidationLevel), "0"), ".")
}

// Worse reports whether l is a more serious warning than other.
func (l Level) Worse(other Level) bool { return l != 0 && (other == 0 || l < other) }

// String writes the levels as ParseLevels reads them.
func (ls Levels) String() string {
	if len(ls) == 0 {
		return "none"
	}
	words := make([]string, len(ls))
	for i, l := range ls {
		words[i] = l.String()
	}
	return strings.Join(words, ",")
}

// Next returns the warning level of an account that was at previous and now has the given
// health factor (WAD; nil without debt). A level begins when the health factor is below it,
// and ends only when the health factor is 3% above it, so that warnings do not flap.
func (ls Levels) Next(previous Level, healthFactor *big.Int) Level {
	var level Level
	if healthFactor == nil {
		return level
	}
	for _, l := range ls {
		percent := uint64(100)
		if previous != 0 && previous <= l {
			percent += recoveryPercent
		}
		limit := new(big.Int).SetUint64(uint64(l) * percent) // in millionths
		if healthFactor.Cmp(limit.Mul(limit, big.NewInt(1e12))) < 0 {
			level = l
		}
	}
	return level
}

// Values of HealthFrame.Change.
const (
	HealthInitial   = "initial"
	HealthFell      = "fell"
	HealthRecovered = "recovered"
	HealthCut       = "cut"
)

// HealthFrame reports an account's warning level. The node computes it from its current state:
// it is not part of the log, and is not replayed when a stream resumes.
type HealthFrame struct {
	Account           string             `json:"account"`
	LogIndex          uint64             `json:"logIndex" doc:"The log index of the state that was evaluated. Do not resume a stream from it."`
	Time              time.Time          `json:"time" doc:"The ledger time."`
	Change            string             `json:"change" enum:"initial,fell,recovered,cut" doc:"How the warning level changed. initial reports the level at the start of the stream. cut means that the level is unchanged, but a cut in afterCuts has passed, has a new target or has ended, or the level after the cuts has changed."`
	Level             Level              `json:"levelBps" doc:"The lowest warning level that the health factor has fallen below, in basis points: 12000 is 1.2, and 0 means none. A warning ends when the health factor is 3% above its level."`
	HealthFactor      *string            `json:"healthFactor" doc:"The health factor as a WAD (18 decimals), or null if there is no debt."`
	HealthFactorShown *string            `json:"healthFactorShown" example:"1.14"`
	Collateral        string             `json:"collateralValue" doc:"The value of the collateral, in USD with 8 decimals."`
	Debt              string             `json:"debtValue" doc:"The value of the debt, in USD with 8 decimals."`
	LiquidationPrices []LiquidationPrice `json:"liquidationPrices,omitempty" doc:"The liquidation price of each asset whose price alone can cause a liquidation."`

	AfterCuts *HealthAfterCuts `json:"afterCuts,omitempty" doc:"Present while a passed vote is due to lower the liquidation threshold of the loan's collateral."`
}

// LiquidationPrice is the price of one asset at which an account can be liquidated.
type LiquidationPrice struct {
	Pool  string `json:"pool"`
	Price string `json:"liquidationPrice" doc:"The price at which the account can be liquidated if other prices stay the same, in USD with 8 decimals."`
	Side  string `json:"side,omitempty" enum:"below,above" doc:"Whether the account can be liquidated below or above this price. Absent if the asset is both collateral and debt."`
}

// SetAsideReason returns the code for which an event put coins into suspense, or "" if it did
// not. It also works for events from nodes that do not fill in Event.SetAside.
func SetAsideReason(name, note string) string {
	if name != "credited" && name != "suspended" {
		return ""
	}
	_, reason, _ := strings.Cut(note, " ")
	return reason
}
