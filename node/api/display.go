package api

import (
	"fmt"
	"math/big"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// The functions in this file format the numbers inside sentences. JSON fields that hold a
// number never pass through them.

const (
	usdDecimals = 8
	usdCent     = 1_000_000
)

// splitUnits splits base units at the decimal point. The fraction has no trailing zeros.
func splitUnits(units string, decimals uint8) (whole, fraction string) {
	units = strings.Repeat("0", max(int(decimals)+1-len(units), 0)) + units
	point := len(units) - int(decimals)
	return units[:point], strings.TrimRight(units[point:], "0")
}

func withSeparators(digits string) string {
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// plainAmount formats an amount that the reader may have to type or send: "20000.5 USDT".
func plainAmount(units string, decimals uint8, symbol string) string {
	whole, fraction := splitUnits(units, decimals)
	return strings.TrimSuffix(whole+"."+fraction, ".") + " " + symbol
}

// readableAmount formats an amount that is only read: "20,000.50 USDT". It does not round.
func readableAmount(units string, decimals uint8, symbol string) string {
	whole, fraction := splitUnits(units, decimals)
	if len(fraction) == 1 {
		fraction += "0"
	}
	return strings.TrimSuffix(withSeparators(whole)+"."+fraction, ".") + " " + symbol
}

// coins is the readableAmount of an asset's base units.
func (v view) coins(asset string, units fixed.Int) string {
	a, ok := v.Asset(asset)
	if !ok {
		return readableAmount(units.String(), 0, "base units")
	}
	return readableAmount(units.String(), a.Decimals, a.Symbol)
}

// plainCoins is the plainAmount of an asset's base units.
func (v view) plainCoins(asset string, units fixed.Int) string {
	a, _ := v.Asset(asset)
	return plainAmount(units.String(), a.Decimals, a.Symbol)
}

// dollars formats USD · 10⁸ without rounding, as prices need: "$60,000.00", "$0.9998".
func dollars(n fixed.Int) string { return dollarsOf(n.String()) }

func dollarsOf(units string) string {
	whole, fraction := splitUnits(units, usdDecimals)
	return "$" + withSeparators(whole) + "." + fraction + strings.Repeat("0", max(2-len(fraction), 0))
}

// dollarsDown rounds a value such as collateral down to cents.
func dollarsDown(n fixed.Int) string { return roundedDollars(n, 0) }

// dollarsUp rounds a value such as debt up to cents.
func dollarsUp(n fixed.Int) string { return roundedDollars(n, usdCent-1) }

// roundedDollars leaves a value below one cent exact, so that it is never shown as zero.
func roundedDollars(n fixed.Int, carry int64) string {
	if n.Less(fixed.New(usdCent)) {
		return dollars(n)
	}
	cent := big.NewInt(usdCent)
	x, _ := new(big.Int).SetString(n.String(), 10)
	x.Add(x, big.NewInt(carry)).Div(x, cent).Mul(x, cent)
	return dollarsOf(x.String())
}

// percent formats basis points: "75%", "82.5%".
func percent(bps uint64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%02d", bps/100, bps%100), "0"), ".") + "%"
}
