package bounded

import "math/big"

// maxDigits exceeds the 78 digits of a 256-bit number.
const maxDigits = 100

// Integer parses a decimal integer of up to 100 characters. Parsing and printing a longer one would take quadratic time.
func Integer(text string) (*big.Int, bool) {
	if len(text) > maxDigits {
		return nil, false
	}
	return new(big.Int).SetString(text, 10)
}
