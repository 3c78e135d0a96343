package session

import (
	"math"
	"math/big"
	"strconv"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
)

// riskyHealthFactor is the level below which a preview warns of liquidation. The app asks for consent below it.
const riskyHealthFactor = 1.5

// MonthlyRate converts an APY, given as a RAY, to the interest rate for one month.
func MonthlyRate(apy string) float64 {
	yearly, err := strconv.ParseFloat(apy, 64)
	if err != nil {
		return math.NaN()
	}
	return math.Pow(1+yearly/1e27, 1.0/12) - 1
}

// ShowMonthlyCost shows an estimate of one month's interest on a debt in base units, unless a number is invalid.
func (s *Session) ShowMonthlyCost(debt string, monthlyRate float64, decimals uint8, symbol string) {
	units, ok := new(big.Int).SetString(debt, 10)
	rate := new(big.Rat).SetFloat64(monthlyRate)
	if !ok || rate == nil {
		return
	}
	cost := rate.Mul(rate, new(big.Rat).SetInt(units)).FloatString(0)
	s.PreviewLine("Monthly cost", "about "+cli.HumanUp(cost, decimals, symbol)+" in interest")
}

// WarnOfLiquidation warns if a request leaves a risky health factor, which is given as a WAD.
func (s *Session) WarnOfLiquidation(healthFactor string) {
	wad, err := strconv.ParseFloat(healthFactor, 64)
	if factor := wad / 1e18; err == nil && factor < riskyHealthFactor {
		s.Warn("Risk of liquidation: you can be liquidated if your collateral loses about %.0f%% against your debt.\nUse a smaller amount, or add collateral.",
			100*(1-1/max(factor, 1)))
	}
}
