package typed

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Max is the amount that stands for the whole balance.
const Max = "max"

// IsMax reports whether text asks for the whole balance.
func IsMax(text string) bool { return strings.EqualFold(Clean(text), Max) }

// unit is a denomination of an asset.
type unit struct {
	name   string
	places uint8 // the decimals that an amount in this unit can have
}

// parts are smaller units that people write amounts in, by the asset's symbol.
var parts = map[string][]unit{
	"BTC": {{"sat", 0}, {"sats", 0}, {"satoshi", 0}, {"satoshis", 0}},
	"LTC": {{"litoshi", 0}, {"litoshis", 0}},
	"ETH": {{"wei", 0}, {"gwei", 9}},
}

// Amount parses an amount in whole tokens and returns it in base units. It accepts thousands separators and a
// decimal comma where they are unambiguous, and the asset's symbol or one of the names in also beside the number.
func Amount(text string, decimals uint8, symbol string, also ...string) (string, error) {
	number, name := split(Clean(text))
	places := int(decimals)
	if name != "" && !slices.ContainsFunc(append(also, symbol), func(s string) bool { return strings.EqualFold(s, name) }) {
		i := slices.IndexFunc(parts[symbol], func(u unit) bool { return strings.EqualFold(u.name, name) })
		switch {
		case i >= 0:
			places = int(parts[symbol][i].places)
		case number != "" && namesMoney(name):
			return "", fmt.Errorf("amount %s: enter the amount in %s", Shown(text), symbol)
		default:
			return "", wantDigits(text)
		}
	}
	plain, err := decimal(number)
	if errors.Is(err, errNumber) {
		return "", wantDigits(text)
	}
	if err != nil {
		return "", fmt.Errorf("amount %s: %w", Shown(text), err)
	}
	units, err := plainUnits(plain, places)
	switch {
	case errors.Is(err, errPlaces) && places != int(decimals):
		return "", fmt.Errorf("amount %s: an amount in %s can have at most %d decimals", Shown(text), name, places)
	case errors.Is(err, errPlaces):
		return "", fmt.Errorf("amount %s: %s has only %d decimals", Shown(text), symbol, decimals)
	case errors.Is(err, errSize):
		return "", fmt.Errorf("amount %s: too large", Shown(text))
	case err != nil:
		return "", wantDigits(text)
	}
	return units, nil
}

func wantDigits(text string) error {
	if strange := stranger(Clean(text)); strange != "" {
		return fmt.Errorf("amount %s: %s: expected a number such as 0.5", Shown(text), strange)
	}
	return fmt.Errorf("amount %s: expected a number such as 0.5", Shown(text))
}

// split separates a number from the unit beside it.
func split(s string) (number, name string) {
	const ofNumber = "0123456789.,'’_"
	isNumber := func(r rune) bool { return strings.ContainsRune(ofNumber, r) || unseen(r) }
	if s = strings.Replace(strings.Replace(s, "₿", "BTC", 1), "Ł", "LTC", 1); s == "" {
		return "", ""
	}
	if rest := strings.TrimLeftFunc(s, func(r rune) bool { return !isNumber(r) }); rest != s { // BTC 0.5
		name = s[:len(s)-len(rest)]
		if strings.ContainsAny(name, "+-−") {
			return s, ""
		}
		return Clean(rest), name
	}
	if i := strings.IndexFunc(s, func(r rune) bool { return !isNumber(r) }); i >= 0 {
		return Clean(s[:i]), Clean(s[i:])
	}
	return s, ""
}

// namesMoney reports whether s is a word or sign that may name another asset. A single letter could
// be a multiplier instead.
func namesMoney(s string) bool {
	letters := strings.Trim(strings.ToLower(s), "abcdefghijklmnopqrstuvwxyz.") == ""
	return letters && len(s) > 1 || strings.Trim(s, "$€£¥") == ""
}

// decimal removes the grouping from a number, and returns digits with at most one decimal point.
func decimal(s string) (string, error) {
	s = strings.Map(func(r rune) rune {
		if r == '’' || r == '_' || unseen(r) {
			return '\'' // These characters can only be group separators.
		}
		return r
	}, s)
	if strings.Trim(s, "0123456789.,'") != "" || s == "" {
		return "", errNumber
	}
	points, commas := strings.Count(s, "."), strings.Count(s, ",")
	mark, group := "", "'" // the decimal mark and the group separator
	switch {
	case points > 0 && commas > 0:
		if mark, group = ".", ","; strings.LastIndex(s, ",") > strings.LastIndex(s, ".") {
			mark, group = ",", "."
		}
		if strings.Count(s, mark) > 1 || strings.Contains(s, "'") {
			return "", errNumber
		}
	case points == 1:
		mark = "."
	case commas == 1:
		whole, fraction, _ := strings.Cut(s, ",")
		if len(fraction) == 3 && len(whole) <= 3 && whole != "" && whole[0] != '0' {
			return "", fmt.Errorf("the comma is ambiguous: this could mean %s%s or %s.%s, so write %s%s or %s.%s0", whole, fraction, whole, fraction, whole, fraction, whole, fraction)
		}
		mark = ","
	case points > 1:
		group = "."
	case commas > 1:
		group = ","
	}
	whole, fraction := s, ""
	if mark != "" {
		whole, fraction, _ = strings.Cut(s, mark)
		if whole == "" || fraction == "" && mark != "." {
			return "", errNumber // a digit may have been cut off
		}
	}
	if strings.Contains(whole, group) && !grouped(strings.Split(whole, group)) {
		return "", errNumber
	}
	whole = strings.ReplaceAll(whole, group, "")
	if strings.Trim(whole+fraction, "0123456789") != "" {
		return "", errNumber
	}
	if fraction == "" {
		return whole, nil
	}
	return whole + "." + fraction, nil
}

// grouped reports whether g is a valid grouping of digits: in threes, or as in India in twos before the last three.
func grouped(g []string) bool {
	last := len(g) - 1
	if len(g[0]) < 1 || len(g[0]) > 3 || len(g[last]) != 3 {
		return false
	}
	threes, twos := true, len(g[0]) <= 2 && len(g) > 2
	for _, x := range g[1:last] {
		threes, twos = threes && len(x) == 3, twos && len(x) == 2
	}
	return threes || twos
}
