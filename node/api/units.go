package api

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// unit converts between a value's spelling in the ledger and the one that people read and type.
type unit struct {
	format func(digits string) string
	parse  func(text string) (digits string, err error) // nil if only the ledger's spelling is accepted
}

func onlyDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// show adds the unit to a value of the ledger.
func (u unit) show(value string) string {
	switch {
	case value == "":
		return "none"
	case u.format == nil || !onlyDigits(value):
		return value
	}
	return u.format(value)
}

// read returns the ledger's spelling of a typed value. A bare number is in the ledger's unit already.
func (u unit) read(text string) (string, error) {
	if text = typed.Clean(text); u.parse == nil || onlyDigits(text) {
		return text, nil
	}
	return u.parse(text)
}

// unitOf returns the unit of a parameter. Switches, counts and lists have the zero unit.
func (v view) unitOf(c ledger.Change) unit {
	asset, _ := v.Asset(c.Pool)
	if c.OfChain() {
		asset, _ = v.Native(c.Pool)
	}
	switch c.Name {
	case "supply_cap", "borrow_cap", "cap_hour", "cap_day":
		return capUnit(coinUnit(asset))
	case "cap_hour_bps", "cap_day_bps":
		return capUnit(ratioUnit(0))
	case "same_asset_dust", "cap_hour_floor", "cap_day_floor", "min_supply", "min_borrow", "min_withdraw", "float":
		return coinUnit(asset)
	case "gas_window":
		return scaledUnit(0, "gas")
	case "min_coin":
		return bitcoinUnit
	case "min_rate", "max_rate", "min_tip":
		return feeUnit(c, asset)
	case "base", "opt", "s1", "s2", "rf", "ltv", "lt", "liq_fee", "escrow_ltv", "escrow_lt":
		return ratioUnit(0)
	case "bonus", "escrow_bonus":
		return ratioUnit(10_000)
	case "escrow_debt_cap", "escrow_max_loan":
		return unit{format: func(n string) string { return "$" + readableAmount(n, 0, "") }}
	case "target_hf":
		return healthUnit
	}
	switch c.Name[strings.LastIndex(c.Name, "_")+1:] {
	case "bps":
		return ratioUnit(0)
	case "seconds", "sec", "age":
		return timeUnit(1000)
	case "millis":
		return timeUnit(1)
	}
	return unit{}
}

// amountUnit returns the unit of the amount that a proposal moves or books.
func (v view) amountUnit(p client.Proposal) unit {
	switch {
	case p.Asset != "":
		asset, _ := v.Asset(p.Asset)
		return coinUnit(asset)
	case p.Address != "":
		native, _ := v.FloatAsset(p.Address)
		return coinUnit(native)
	case p.Coin != "":
		native, _ := v.Native(address.ChainOfOutpoint(p.Coin))
		return coinUnit(native)
	}
	return bitcoinUnit
}

// ratioUnit shows basis points above a base as a percentage. The command line reads percentages and
// dollars itself, as it does in a genesis, because that needs nothing from the ledger.
func ratioUnit(base uint64) unit {
	return unit{format: func(digits string) string {
		bps, _ := strconv.ParseUint(digits, 10, 64) // The ledger has checked it.
		return percent(bps - min(bps, base))
	}}
}

// scaledUnit is a named unit with so many decimals.
func scaledUnit(decimals uint8, symbol string, also ...string) unit {
	return unit{
		format: func(digits string) string { return readableAmount(digits, decimals, symbol) },
		parse: func(text string) (string, error) {
			if strings.Trim(text, "0123456789.,'’_ \u00a0\u2009\u202f") == "" { // 5.0 must not mean more than 5 does.
				return "", fmt.Errorf("%s has no unit: write an amount such as '5 %s', or base units with digits only", typed.Shown(text), symbol)
			}
			return typed.Amount(text, decimals, symbol, also...)
		},
	}
}

var bitcoinUnit = scaledUnit(8, "BTC")

// coinUnit is the unit of an asset's amounts. It is zero for an unknown asset, which the ledger reports.
func coinUnit(a ledger.AssetParam) unit {
	if a.ID == "" {
		return unit{}
	}
	return scaledUnit(a.Decimals, a.Symbol, a.ID)
}

func feeUnit(c ledger.Change, native ledger.AssetParam) unit {
	switch {
	case native.Symbol == "LTC" && ledger.IsUTXO(c.Pool):
		return scaledUnit(3, "litoshi/vB", "litoshis/vB", "lit/vB", "sat/vB", "sats/vB")
	case ledger.IsUTXO(c.Pool):
		return scaledUnit(3, "sat/vB", "sats/vB")
	case ledger.IsEVM(c.Pool):
		return scaledUnit(9, "gwei")
	case c.Name == "min_tip":
		return coinUnit(native)
	}
	return scaledUnit(0, "micro-lamports")
}

// capUnit is the unit of a limit that the value 0 removes.
func capUnit(u unit) unit {
	return unit{
		format: func(digits string) string {
			if digits == "0" {
				return "no cap"
			}
			return u.show(digits)
		},
		parse: func(text string) (string, error) {
			if strings.EqualFold(text, "none") || strings.EqualFold(text, "no cap") {
				return "0", nil
			}
			digits, err := u.read(text)
			if digits == "0" {
				return "", errors.New("a cap of zero means no cap: write none to remove the cap, or vote for a flag or a halt to allow nothing")
			}
			return digits, err
		},
	}
}

var healthUnit = unit{
	format: func(digits string) string { return readableAmount(digits, 18, "") },
	parse:  func(text string) (string, error) { return typed.Amount(text, 18, "a health factor") },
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

// timeUnit is the unit of a duration that the ledger counts in ticks of so many milliseconds.
func timeUnit(tickMillis uint64) unit {
	return unit{
		format: func(digits string) string {
			ticks, _ := strconv.ParseUint(digits, 10, 64) // The ledger has checked it.
			for _, p := range periods {
				switch size := p.millis / tickMillis; {
				case ticks == 0: // It turns the setting off, or selects its default.
				case ticks == size:
					return "1 " + p.name
				case ticks%size == 0:
					return fmt.Sprintf("%d %ss", ticks/size, p.name)
				}
			}
			return digits
		},
		parse: func(text string) (string, error) {
			for _, p := range periods {
				if m := p.pattern.FindStringSubmatch(text); m != nil {
					n, _ := strconv.ParseUint(m[1], 10, 64) // Ten digits fit, even as milliseconds.
					if n*p.millis%tickMillis != 0 {
						return "", errors.New("expected a whole number of seconds")
					}
					return strconv.FormatUint(n*p.millis/tickMillis, 10), nil
				}
			}
			return "", fmt.Errorf("%s: expected a whole number with one unit of time, such as 90s, 15m, 2h or 7d", typed.Shown(text))
		},
	}
}
