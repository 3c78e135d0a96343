package units

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/address/typed"
)

// Kind is what a unit measures.
type Kind int

// The zero Kind belongs to whatever is not a number.
const (
	Count Kind = iota + 1
	Height
	Amount // coins, fee rates, gas and blocks
	Ratio
	Duration
	Dollars
	HealthFactor
)

// Unit converts the values of one parameter. The zero Unit leaves them unchanged.
type Unit struct {
	Kind Kind

	format func(digits string) string
	parse  func(text string) (digits string, err error)

	least, most uint64 // the range of usual values; a most of 0 means no limit
	dust        uint64 // for a coin, the base units below which an amount is worth next to nothing
	needed      bool   // The ledger accepts 0, but it does not turn the setting off.
}

// IsBare reports whether text is a number in the ledger's spelling, which has only digits and no leading zero.
func IsBare(text string) bool {
	return text == "0" || text != "" && text[0] != '0' && strings.Trim(text, "0123456789") == ""
}

// Show adds the unit to a value of the ledger. Read accepts the result for every number.
func (u Unit) Show(value string) string {
	switch {
	case value == "":
		return "none"
	case u.format == nil || !IsBare(value):
		return value
	}
	return u.format(value)
}

// ShowUint is Show for a number.
func (u Unit) ShowUint(n uint64) string { return u.Show(strconv.FormatUint(n, 10)) }

// Read returns the ledger's spelling of a typed value. A bare number is in the ledger's unit already, except for a
// health factor such as 2, which would never be valid in that unit.
func (u Unit) Read(text string) (string, error) {
	if text = typed.Clean(text); IsBare(text) && (u.Kind != HealthFactor || len(text) > len("100")) {
		return text, nil
	}
	return u.Parse(text)
}

// Parse is Read for a text in which a bare number does not stand for the ledger's unit.
func (u Unit) Parse(text string) (string, error) {
	if text = typed.Clean(text); u.parse == nil {
		return text, nil
	}
	return u.parse(text)
}

// Unusual returns "low" or "high" if a value of the ledger was probably meant in another unit, and otherwise "".
// It accepts 0 where that turns a setting off or selects its default.
func (u Unit) Unusual(value string) string {
	switch n, err := strconv.ParseUint(value, 10, 64); {
	case err != nil || n == 0 && !u.needed:
	case n == 0 || n < u.least:
		return "low"
	case u.most > 0 && n > u.most:
		return "high"
	}
	return ""
}

// Example returns a way to write the number with a unit, for those who left it out.
func (u Unit) Example(digits string) string {
	switch u.Kind {
	case Ratio:
		return fmt.Sprintf("'%s%%'", digits)
	case Duration:
		return fmt.Sprintf("'%ss', '%[1]sm', '%[1]sh' or '%[1]sd'", digits)
	default:
		_, symbol, _ := strings.Cut(u.Show("1"), " ")
		return fmt.Sprintf("'%s %s'", digits, symbol)
	}
}

func (u Unit) usually(least, most uint64) Unit {
	u.least, u.most = least, most
	return u
}

// asCap returns the unit of a limit that the value 0 removes.
func (u Unit) asCap() Unit {
	limit := u
	limit.format = func(digits string) string {
		if digits == "0" {
			return "no cap"
		}
		return u.Show(digits)
	}
	limit.parse = func(text string) (string, error) {
		if strings.EqualFold(text, "none") || strings.EqualFold(text, "no cap") {
			return "0", nil
		}
		digits, err := u.Parse(text)
		if digits == "0" && u.Kind != Ratio { // Releases have always accepted 0%.
			return "", errors.New("a cap of zero means no cap: write none to remove the cap, or vote for a flag or a halt to allow nothing")
		}
		return digits, err
	}
	return limit
}
