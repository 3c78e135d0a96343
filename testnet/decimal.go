package testnet

import (
	"fmt"
	"math/big"
	"strings"
)

// maxDecimalDigits bounds an amount's text on either side of the point: 2^128 has 39 digits.
const maxDecimalDigits = 39

// parseDecimal reads "1.5" as an exact number of units of the given decimals: no sign, no exponent, nothing
// rounded off.
func parseDecimal(text string, decimals int) (*big.Int, error) {
	whole, fraction, dotted := strings.Cut(text, ".")
	switch {
	case !isDigits(whole) || (dotted && !isDigits(fraction)):
		return nil, fmt.Errorf("%.40q is not a decimal number", text)
	case len(whole) > maxDecimalDigits:
		return nil, fmt.Errorf("%.40q… has more than %d digits", text, maxDecimalDigits)
	case len(fraction) > decimals:
		return nil, fmt.Errorf("%.40q has more than %d decimals", text, decimals)
	}
	units, _ := new(big.Int).SetString(whole+fraction+strings.Repeat("0", decimals-len(fraction)), 10) // These are only digits.
	return units, nil
}

func isDigits(s string) bool {
	return s != "" && strings.Trim(s, "0123456789") == ""
}
