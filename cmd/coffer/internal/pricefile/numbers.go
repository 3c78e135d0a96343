package pricefile

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/coffer-network/coffer/ledger/address/typed"
)

// numberWith matches a number by its decimal mark. The other mark may group the digits, in threes
// or in the Indian way.
var numberWith = map[byte]*regexp.Regexp{
	'.': regexp.MustCompile(`^[-+]?((\d+|[1-9]\d{0,2}(,\d{2,3})*,\d{3})(\.\d*)?|\.\d+)([eE][-+]?\d+)?$`),
	',': regexp.MustCompile(`^[-+]?((\d+|[1-9]\d{0,2}(\.\d{3})+)(,\d*)?|,\d+)([eE][-+]?\d+)?$`),
}

var (
	unitAround   = regexp.MustCompile(`(?i)^(us\$|usd|eur|\p{Sc})\pZ*|\pZ*(usd[tc]?|eur|gwei|\p{Sc})$`)
	spacedGroups = regexp.MustCompile(`^[-+]?\d{1,3}([\pZ'’_]\d{3})+([.,]\d*)?$`)
)

// plain reports whether a cell has only digits and at most one point. Most cells do, and checking
// that is much faster than a regular expression.
func plain(cell string) bool {
	return cell != "" && cell != "." && strings.Trim(cell, "0123456789.") == "" && strings.Count(cell, ".") <= 1
}

// bare removes a currency or unit, and the spaces or apostrophes between groups of digits.
func bare(cell string) string {
	if strings.Trim(cell, "0123456789.,") == "" {
		return cell
	}
	if cell = unitAround.ReplaceAllString(cell, ""); !spacedGroups.MatchString(cell) {
		return cell
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || strings.ContainsRune("'’_", r) {
			return -1
		}
		return r
	}, cell)
}

func fits(number string, decimal byte) bool {
	return decimal == '.' && plain(number) || numberWith[decimal].MatchString(number)
}

func looksLikeNumber(cell string) bool { return fits(bare(cell), '.') || fits(bare(cell), ',') }

// decimalMark finds the decimal mark of the prices from the first one that can be read in only one
// way. If all are like 1.234, a file that is separated by commas or spaces has decimal points.
func decimalMark(t *table, prices []int) (byte, error) {
	var ambiguous error
	for _, r := range t.records {
		for _, column := range prices {
			if column >= len(r.cells) {
				continue
			}
			number := bare(r.cells[column])
			switch point, comma := fits(number, '.'), fits(number, ','); {
			case point && !comma:
				return '.', nil
			case comma && !point:
				return ',', nil
			case point && ambiguous == nil && (strings.Contains(number, ",") || strings.Contains(number, ".") && t.separator != ',' && t.separator != ' '):
				ambiguous = fmt.Errorf("line %d, column %d: the price %s may have decimals or a thousands separator, and no other row shows which: save the prices with two or four decimals",
					r.line, column+1, typed.Shown(r.cells[column]))
			}
		}
	}
	return '.', ambiguous
}

// parseNumber reads a number. Its error completes a sentence about the cell.
func parseNumber(cell string, decimal byte) (float64, error) {
	number := bare(cell)
	switch {
	case fits(number, decimal):
	case cell == "":
		return 0, errors.New("is empty: complete the row or delete it")
	case looksLikeNumber(cell):
		return 0, fmt.Errorf("does not have the decimal mark %q of the other prices", string(decimal))
	default:
		return 0, errors.New("is not a number")
	}
	if decimal == ',' {
		number = strings.ReplaceAll(strings.ReplaceAll(number, ".", ""), ",", ".")
	}
	value, err := strconv.ParseFloat(strings.ReplaceAll(number, ",", ""), 64)
	if err != nil {
		return 0, errors.New("is too large")
	}
	return value, nil
}
