package typed

import (
	"fmt"
	"strconv"
	"strings"
)

// HealthFactor reads a health factor such as 1.15, and returns it in hundredths. An empty
// text is 0.
func HealthFactor(text string) (uint64, error) {
	if Clean(text) == "" {
		return 0, nil
	}
	n, ok := hundredths(Clean(text))
	if !ok || n <= 100 {
		return 0, fmt.Errorf("health factor %s: expected a number from 1.01 to 99.99 with at most two decimals, such as 1.15", Shown(text))
	}
	return n, nil
}

// Percent reads a percentage below 100, with or without its sign, and returns basis points.
func Percent(text string) (uint64, error) {
	n, ok := hundredths(Clean(strings.TrimSuffix(Clean(text), "%")))
	if !ok {
		return 0, fmt.Errorf("percentage %s: expected a number below 100 with at most two decimals, such as 1.5%%", Shown(text))
	}
	return n, nil
}

// hundredths reads a number below 100 with a decimal point or comma.
func hundredths(s string) (uint64, bool) {
	whole, fraction, _ := strings.Cut(strings.Replace(s, ",", ".", 1), ".")
	if whole+fraction == "" {
		return 0, false
	}
	if fraction = strings.TrimRight(fraction, "0"); len(fraction) > 2 {
		return 0, false
	}
	n, err := strconv.ParseUint(whole+(fraction + "00")[:2], 10, 64)
	return n, err == nil && n < 10_000
}
