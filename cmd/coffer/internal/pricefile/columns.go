package pricefile

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/coffer-network/coffer/ledger/address/typed"
)

// columns are the positions of the cells that a series is read from.
type columns struct {
	date        int
	clock       int   // the time of day, if it has a column of its own; otherwise -1
	timeIsClose bool  // The time is the end of a candle.
	prices      []int // one price, or open, high, low and close
	divisor     float64
}

func (c columns) candles() bool { return len(c.prices) == 4 }

// Words in the headers of columns. Those of single prices are in the order of preference.
var (
	timeWords   = []string{"time", "timestamp", "date", "datetime", "unix", "unixtimestamp", "epoch", "ts", "t"}
	candleWords = [4][]string{{"open", "o"}, {"high", "h", "max"}, {"low", "l", "min"}, {"close", "c", "last", "price"}}
	priceWords  = []string{"close", "price", "last", "value", "gwei", "fee", "basefee", "gas", "rate", "mid", "usd"}
	otherWords  = []string{"volume", "vol", "cap", "change", "adj", "interest", "trades", "count", "used", "limit", "qty", "quantity", "id", "block"}
)

// words splits a header into lowercase words, also at changes of case as in "openTime".
func words(header string) []string {
	var b strings.Builder
	previous := ' '
	for _, r := range header {
		if unicode.IsUpper(r) && unicode.IsLower(previous) {
			b.WriteByte(' ')
		}
		b.WriteRune(unicode.ToLower(r))
		previous = r
	}
	return strings.FieldsFunc(b.String(), func(r rune) bool { return !unicode.IsLetter(r) })
}

func hasWord(header string, wanted ...string) bool {
	return slices.ContainsFunc(words(header), func(word string) bool { return slices.Contains(wanted, word) })
}

// findColumns finds the columns by the words of the header, or else by their order.
func findColumns(t *table) (columns, error) {
	first := t.records[0]
	names := make([]string, len(first.cells))
	if header := t.header(); header != nil {
		names = slices.Concat(header.cells, make([]string, max(0, len(first.cells)-len(header.cells))))
	}
	cols := findTime(names, first.cells)
	for _, r := range t.preamble {
		// A damaged first row must not pass for a title.
		hasTime := cols.date < len(r.cells) && looksLikeTime(r.cells[cols.date])
		endsInNumber := len(r.cells) == len(first.cells) && looksLikeNumber(r.cells[len(r.cells)-1])
		if (hasTime || endsInNumber) && !strings.HasPrefix(r.cells[0], "#") {
			return cols, fmt.Errorf("line %d: expected a time and a price, but found %s", r.line, typed.Shown(strings.Join(r.cells, " ")))
		}
	}

	// Several rows are examined, so that one damaged cell does not hide its column.
	sample := t.records[:min(len(t.records), 20)]
	var candidates []int // the columns that may hold a price
	for i, name := range names {
		numeric := slices.ContainsFunc(sample, func(r record) bool { return i < len(r.cells) && looksLikeNumber(r.cells[i]) })
		isTime := i == cols.date || i == cols.clock || hasWord(name, timeWords...)
		isRowNumber := i < cols.date && name == "" && cols.date < len(names)-1
		if numeric && !isTime && !isRowNumber && !hasWord(name, otherWords...) {
			candidates = append(candidates, i)
		}
	}
	named := func(wanted ...string) []int {
		return slices.DeleteFunc(slices.Clone(candidates), func(i int) bool { return !hasWord(names[i], wanted...) })
	}
	cols.prices = namedCandle(named)
	for _, word := range priceWords {
		if found := named(word); cols.prices == nil && len(found) == 1 {
			cols.prices = found
		}
	}
	switch {
	case cols.prices != nil:
	case len(candidates) == 1:
		cols.prices = candidates
	case len(candidates) >= 4:
		cols.prices = candleByOrder(t, candidates[:4])
	}
	if cols.prices == nil {
		return cols, fmt.Errorf("line %d has %d numbers beside the time, and it is not clear which is the price: name the columns in a header, as time,price or time,open,high,low,close", first.line, len(candidates))
	}
	if cols.divisor = 1; hasWord(names[cols.prices[0]], "wei") {
		cols.divisor = 1e9 // Gas prices are in gwei.
	}
	return cols, nil
}

// findTime finds the time in the first row. It prefers a Unix time, which has no time zone, and the
// time at which a candle opens.
func findTime(names, cells []string) columns {
	cols, best := columns{clock: -1}, -1
	for i, cell := range cells {
		rank := 0
		switch {
		case !looksLikeTime(cell):
			continue
		case !hasWord(names[i], timeWords...) && serialDay.MatchString(cell): // It may be a price.
		case !hasWord(names[i], timeWords...):
			rank = 1
		case hasWord(names[i], "close", "end", "high", "low"):
			rank = 2
		case unixTime.MatchString(cell):
			rank = 4
		default:
			rank = 3
		}
		if rank > best {
			cols.date, best = i, rank
		}
	}
	if next := cols.date + 1; next < len(cells) && clockOnly.MatchString(cells[next]) && !strings.Contains(cells[cols.date], ":") && !unixTime.MatchString(cells[cols.date]) {
		cols.clock = next
	}
	cols.timeIsClose = hasWord(names[cols.date], "close", "end")
	return cols
}

// namedCandle returns the columns of open, high, low and close, or nil if the header lacks one.
func namedCandle(named func(...string) []int) (prices []int) {
	for _, alternatives := range candleWords {
		for _, word := range alternatives {
			if found := named(word); len(found) > 0 {
				prices = append(prices, found[0])
				break
			}
		}
	}
	if len(slices.Compact(slices.Sorted(slices.Values(prices)))) != 4 {
		return nil
	}
	return prices
}

// candleByOrder reads four unnamed columns as open, high, low and close. If the values do not fit that
// order, it tries those of Coinbase (low, high, open, close) and Bitfinex (open, close, high, low).
func candleByOrder(t *table, c []int) []int {
	decimal, _ := decimalMark(t, c) // readPrices reports the error.
	orders := [][]int{c, {c[2], c[1], c[0], c[3]}, {c[0], c[2], c[3], c[1]}}
	for _, order := range orders {
		misfit := func(r record) bool {
			var v [4]float64
			for n, column := range order {
				if column < len(r.cells) {
					v[n], _ = parseNumber(r.cells[column], decimal)
				}
			}
			return v[2] > min(v[0], v[3]) || v[1] < max(v[0], v[3])
		}
		if !slices.ContainsFunc(t.records, misfit) {
			return order
		}
	}
	return c
}
