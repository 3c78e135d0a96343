// Package display formats numbers for people to read, with thousands separators and no more
// decimal places than are useful. A nonzero number is never shown as zero.
//
// Except with [Exact], every number has at least two decimal places, unless its unit has fewer. A
// number that is pasted back into a command is therefore unambiguous, whereas "10,000" could also
// mean ten.
package display

import (
	"math/big"
	"strings"

	"github.com/coffer-network/coffer/internal/bounded"
)

// Rounding specifies what happens to the digits that are not shown.
type Rounding int

const (
	// Down is for balances and limits, which must not look larger than they are.
	Down Rounding = iota
	// Up is for debts and fees, which must not look smaller than they are.
	Up
	// Unrounded shows every significant digit, for figures that the reader adds up or compares.
	Unrounded
	// Supplied is Down for a supplied balance. Converting a deposit to shares and back can lose a
	// base unit or two, so a balance just below a round number is shown as that number. Do not use
	// it for an amount that the reader may paste into a request.
	Supplied
)

const (
	centPlaces = 2
	// coinPlaces shows every satoshi, and hides only the last digits of ETH and SOL.
	coinPlaces = 8
	// usdDecimals is the scale of prices and values in the API.
	usdDecimals = 8
	wadDecimals = 18
	// priceDigits keeps a rounded price within 0.1% of the exact one.
	priceDigits = 4
	// A supplied balance that is at most shareRounding base units below a multiple of roundUnits
	// is shown as that multiple, unless it is dust of less than dustUnits.
	shareRounding, roundUnits, dustUnits = 3, 100, 1_000
)

// Amount formats base units as whole coins, followed by the symbol if there is one. A dollar
// stablecoin is shown in cents from one coin upwards. It returns false if units is not an integer.
func Amount(units string, decimals uint8, symbol string, r Rounding) (string, bool) {
	if r == Supplied {
		units = beforeShareRounding(units)
	}
	places := coinPlaces
	if strings.Contains(symbol, "USD") && len(strings.TrimLeft(units, "-0")) > int(decimals) {
		places = centPlaces
	}
	text, ok := number(units, int(decimals), places, r)
	if !ok {
		return "", false
	}
	return strings.TrimSpace(text + " " + symbol), true
}

func beforeShareRounding(units string) string {
	n, ok := bounded.Integer(units)
	if !ok || n.Cmp(big.NewInt(dustUnits)) < 0 {
		return units
	}
	if missing := roundUnits - new(big.Int).Mod(n, big.NewInt(roundUnits)).Int64(); missing <= shareRounding {
		return n.Add(n, big.NewInt(missing)).String()
	}
	return units
}

// USD formats a value of the API in dollars and cents. It returns false if value is not an integer.
func USD(value string, r Rounding) (string, bool) { return dollars(value, centPlaces, r) }

// Price is USD for the price of one coin. It keeps at least four significant digits.
func Price(value string, r Rounding) (string, bool) {
	wholeDigits := len(strings.TrimLeft(value, "-0")) - usdDecimals
	return dollars(value, max(centPlaces, priceDigits-wholeDigits), r)
}

// LiquidationPrice is a Price that is rounded so that no liquidation begins before it is reached. side
// indicates whether the account can be liquidated "below" or "above" it. If that is not known, the price
// is not rounded.
func LiquidationPrice(value, side string) (string, bool) {
	switch side {
	case "below":
		return Price(value, Up)
	case "above":
		return Price(value, Down)
	}
	return Price(value, Unrounded)
}

// HealthFactor formats a health factor, which is not negative, with two decimal places. It rounds
// down, even to zero, so that the factor is never shown at a warning level that it is below.
func HealthFactor(wad *big.Int) string {
	whole, fraction := split(wad, wadDecimals)
	return whole + "." + fraction[:centPlaces]
}

// Exact formats units/10^decimals for programs: unrounded, without separators or trailing zeros.
func Exact(units *big.Int, decimals int) string {
	whole, fraction := split(units, decimals)
	if units.Sign() < 0 {
		whole = "-" + whole
	}
	return strings.TrimSuffix(whole+"."+strings.TrimRight(fraction, "0"), ".")
}

// split returns the digits of |n|/10^decimals before and after the decimal point.
func split(n *big.Int, decimals int) (whole, fraction string) {
	digits := strings.TrimPrefix(n.String(), "-")
	digits = strings.Repeat("0", max(0, decimals+1-len(digits))) + digits
	return digits[:len(digits)-decimals], digits[len(digits)-decimals:]
}

func dollars(value string, places int, r Rounding) (string, bool) {
	text, ok := number(value, usdDecimals, places, r)
	if !ok {
		return "", false
	}
	if rest, negative := strings.CutPrefix(text, "-"); negative {
		return "-$" + rest, true
	}
	return "$" + text, true
}

// number formats units/10^decimals with at most the given places. It rounds the magnitude.
func number(units string, decimals, places int, r Rounding) (string, bool) {
	n, ok := bounded.Integer(units)
	if !ok {
		return "", false
	}
	sign := ""
	if n.Sign() < 0 {
		sign = "-"
	}
	n.Abs(n)
	if r != Unrounded && places < decimals {
		step := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(decimals-places)), nil)
		if kept, rest := new(big.Int).QuoRem(n, step, new(big.Int)); kept.Sign() > 0 {
			if r == Up && rest.Sign() > 0 {
				kept.Add(kept, big.NewInt(1))
			}
			n, decimals = kept, places
		}
	}
	whole, fraction := split(n, decimals)
	for i := len(whole) - 3; i > 0; i -= 3 {
		whole = whole[:i] + "," + whole[i:]
	}
	if decimals == 0 {
		return sign + whole, true
	}
	shown := max(len(strings.TrimRight(fraction, "0")), min(centPlaces, decimals))
	return sign + whole + "." + fraction[:shown], true
}
