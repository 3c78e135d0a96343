package units

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// Bitcoin is the unit of amounts in satoshis.
var Bitcoin = scaled(8, "BTC")

var (
	gas    = scaled(0, "gas")
	blocks = Unit{Kind: Amount, parse: scaled(0, "blocks", "block").parse, format: func(digits string) string { return counted(digits, "block") }}

	height     = Unit{Kind: Height, parse: readHeight}
	percentage = Unit{Kind: Ratio, parse: readPercentage, format: func(digits string) string { return percent(number(digits)) }}
	bonus      = Unit{Kind: Ratio, parse: readBonus, format: showBonus}
	dollars    = Unit{Kind: Dollars, parse: readDollars, format: func(digits string) string { return "$" + decimal(digits, 0) }}

	healthFactor = Unit{
		Kind:   HealthFactor,
		format: func(digits string) string { return decimal(digits, 18) },
		parse:  func(text string) (string, error) { return typed.Amount(text, 18, "a health factor") },
	}
)

// Coin returns the unit of an asset's amounts. For the zero asset, it accepts only base units.
func Coin(a ledger.AssetParam) Unit {
	if a.ID == "" {
		u := scaled(0, "base units")
		parse := u.parse
		u.parse = func(text string) (string, error) {
			digits, err := parse(text)
			if err != nil {
				return "", errors.New("the asset of this amount is not listed: list it, or write base units with digits only")
			}
			return digits, nil
		}
		return u
	}
	u := scaled(a.Decimals, a.Symbol, a.ID)
	exponent := int(a.Decimals) - 3 // A thousandth of a coin is dust, and so is less than ten dollars.
	if a.Stable {
		exponent = int(a.Decimals) + 1
	}
	u.dust = uint64(math.Pow10(min(exponent, 18)))
	return u
}

// thousands matches a whole number with commas, which may have a unit after it.
var thousands = regexp.MustCompile(`^[0-9]{1,3}(,[0-9]{3})+[^0-9.,]*$`)

// scaled returns a named unit with so many decimals.
func scaled(decimals uint8, symbol string, also ...string) Unit {
	return Unit{
		Kind:   Amount,
		format: func(digits string) string { return decimal(digits, int(decimals)) + " " + symbol },
		parse: func(text string) (string, error) {
			if strings.Trim(text, "0123456789.,'’_ \u00a0\u2009\u202f") == "" { // 5.0 must not mean more than 5 does.
				return "", fmt.Errorf("%s has no unit: write an amount such as '5 %s', or base units with digits only", typed.Shown(text), symbol)
			}
			return readAmount(text, decimals, symbol, also...)
		},
	}
}

func readAmount(text string, decimals uint8, symbol string, also ...string) (string, error) {
	if decimals == 0 && thousands.MatchString(text) { // A whole number has no decimal comma.
		text = strings.ReplaceAll(text, ",", "")
	}
	return typed.Amount(text, decimals, symbol, also...)
}

// decimal formats digits/10^decimals exactly. It keeps two decimal places, so that a comma cannot be mistaken for a
// decimal mark.
func decimal(digits string, decimals int) string {
	digits = strings.Repeat("0", max(0, decimals+1-len(digits))) + digits
	whole, fraction := digits[:len(digits)-decimals], digits[len(digits)-decimals:]
	for i := len(whole) - 3; i > 0; i -= 3 {
		whole = whole[:i] + "," + whole[i:]
	}
	return strings.TrimSuffix(whole+"."+fraction[:max(len(strings.TrimRight(fraction, "0")), min(2, decimals))], ".")
}

// number returns the value of digits that come from one of the ledger's 64-bit fields.
func number(digits string) uint64 {
	n, _ := strconv.ParseUint(digits, 10, 64)
	return n
}

func counted(digits, noun string) string {
	if digits != "1" {
		noun += "s"
	}
	return digits + " " + noun
}

const wholeBps = 10_000

func percent(bps uint64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%02d", bps/100, bps%100), "0"), ".") + "%"
}

var fraction = regexp.MustCompile(`^[0-9]?[.,][0-9]{1,4}$`)

func readPercentage(text string) (string, error) {
	if bps, err := typed.Amount(text, 4, ""); err == nil && fraction.MatchString(text) {
		return "", fmt.Errorf("%s has no unit: write a percentage, such as '%s' or '%[1]s%%'", text, percent(number(bps)))
	}
	value, hasSign := strings.CutSuffix(text, "%")
	bps, err := typed.Amount(value, 2, "%")
	if !hasSign || err != nil {
		return "", errors.New("expected a percentage with at most two decimals, such as '75%', or basis points without quotes, such as 7500")
	}
	if _, err := strconv.ParseUint(bps, 10, 64); err != nil {
		return "", errors.New("the percentage is too large")
	}
	return bps, nil
}

// readBonus reads a liquidation bonus. The ledger stores it with the principal, as 10500 for 5%, so 5% and 105% mean
// the same.
func readBonus(text string) (string, error) {
	digits, err := readPercentage(text)
	switch bps := number(digits); {
	case err != nil:
		return "", err
	case bps == wholeBps:
		return "", fmt.Errorf("%s is ambiguous: write 10000 for no bonus, or 20000 for a bonus of 100%%", typed.Shown(text))
	case bps < wholeBps:
		return strconv.FormatUint(bps+wholeBps, 10), nil
	}
	return digits, nil
}

func showBonus(digits string) string {
	if bps := number(digits); bps >= wholeBps && bps < 2*wholeBps {
		return percent(bps - wholeBps)
	}
	return digits // A percentage would be read as another value.
}

// readDollars reads an amount such as 250000, $250,000 or 250000 USD.
func readDollars(text string) (string, error) {
	value := strings.TrimSpace(strings.TrimPrefix(text, "$"))
	if value == "" || value != "0" && strings.ContainsAny(value[:1], "0,") { // A shell turns $50000 into 0000.
		return "", errors.New("expected whole dollars, such as 250000: if you wrote a $ sign, your shell may have removed it with the first digit")
	}
	if strings.Contains(value, ".000") { // It may separate thousands.
		return "", errors.New("expected whole dollars without a point, such as 250000")
	}
	digits, err := readAmount(value, 0, "USD")
	if err != nil {
		return "", fmt.Errorf("expected whole dollars, such as 250000: %w", err)
	}
	if _, err := strconv.ParseUint(digits, 10, 63); err != nil {
		return "", errors.New("the amount is too large")
	}
	return digits, nil
}

// groupedDigits matches a number as block explorers show it, such as 21,000,000.
var groupedDigits = regexp.MustCompile(`^[0-9]{1,3}([,.'\pZ][0-9]{3})+$`)

func readHeight(text string) (string, error) {
	n, err := BlockHeight(text)
	return strconv.FormatUint(n, 10), err
}

// BlockHeight reads a height as block explorers show it, or in hex, as Ethereum nodes report it.
func BlockHeight(text string) (uint64, error) {
	digits, base := strings.ReplaceAll(typed.Clean(text), "_", ""), 10
	if rest, ok := strings.CutPrefix(digits, "0x"); ok {
		digits, base = rest, 16
	} else if groupedDigits.MatchString(digits) {
		digits = strings.Join(strings.FieldsFunc(digits, func(r rune) bool { return r < '0' || r > '9' }), "")
	}
	n, err := strconv.ParseUint(digits, base, 63)
	if err != nil {
		return 0, errors.New("expected a block height, such as 250000")
	}
	return n, nil
}

// periods are the units of time, longest first.
var periods = []struct {
	name    string
	millis  uint64
	pattern *regexp.Regexp
}{
	{"day", 86_400_000, periodPattern("d|days?")},
	{"hour", 3_600_000, periodPattern("h|hrs?|hours?")},
	{"minute", 60_000, periodPattern("m|mins?|minutes?")},
	{"second", 1000, periodPattern("s|secs?|seconds?")},
	{"millisecond", 1, periodPattern("ms|milliseconds?")},
}

func periodPattern(names string) *regexp.Regexp {
	return regexp.MustCompile(`^(?i)([0-9]{1,10})\pZ*(?:` + names + `)$`)
}

// duration returns the unit of a period that the ledger counts in ticks of so many milliseconds.
func duration(tickMillis uint64) Unit {
	return Unit{
		Kind: Duration,
		format: func(digits string) string {
			ticks := number(digits)
			for _, p := range periods {
				if size := p.millis / tickMillis; ticks > 0 && ticks%size == 0 {
					return counted(strconv.FormatUint(ticks/size, 10), p.name)
				}
			}
			return digits // 0 turns the setting off, or selects its default.
		},
		parse: func(text string) (string, error) {
			for _, p := range periods {
				if m := p.pattern.FindStringSubmatch(text); m != nil {
					total := number(m[1]) * p.millis // Ten digits fit, even as milliseconds.
					if total%tickMillis != 0 {
						return "", errors.New("expected a whole number of seconds")
					}
					return strconv.FormatUint(total/tickMillis, 10), nil
				}
			}
			return "", fmt.Errorf("%s: expected a whole number with one unit of time, such as 90s, 15m, 2h or 7d", typed.Shown(text))
		},
	}
}
